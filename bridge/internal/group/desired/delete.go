package desired

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// FindDeletedContents returns the keys of the objects that the rollout deletes only by deleting their Namespace or CRD.
func (u *Update) FindDeletedContents(ctx context.Context) ([]string, error) {
	deleted := newDeletedContainers(u.Detail.DeletedObjects)
	if len(deleted.namespaces)+len(deleted.kinds) == 0 {
		return nil, nil
	}

	record, recordErr := u.State.LoadDeliveries(ctx, u.Spec.Name)
	rows, err := u.State.GroupObjects(ctx, u.Spec.Name, store.MaxGroupObjects)
	liveNamespaces := map[string]*string{}
	for _, row := range rows {
		if o, _ := u.State.Decode(ctx, u.Spec, row); o != nil {
			liveNamespaces[o.Key] = o.release.LiveNamespace
			deleted.addKindOf(o)
		}
	}

	// The record also has the objects whose earlier delete a member has missed.
	keys := slices.DeleteFunc(record.Keys(), func(key string) bool {
		return !u.deletesIndirectly(key, liveNamespaces[key], deleted)
	})
	return keys, cmp.Or(recordErr, err)
}

// deletedContainers has the Namespaces and CRDs that a rollout deletes.
type deletedContainers struct {
	namespaces map[string]bool
	// kinds has the names of the CRDs, and the kinds of those that the group has deployed.
	kinds map[string]bool
}

func newDeletedContainers(deletedObjects map[string]bool) deletedContainers {
	d := deletedContainers{namespaces: map[string]bool{}, kinds: map[string]bool{}}
	for key := range deletedObjects {
		ref := history.RefOf(key)
		if ref.HasKind("namespace") {
			d.namespaces[ref.Name] = true
		} else if ref.HasKind("customResourceDefinition") {
			d.kinds[ref.Name] = true
		}
	}
	return d
}

// addKindOf adds the kind that a stored object defines, if that object is one of the deleted CRDs.
func (d deletedContainers) addKindOf(o *Object) {
	if !d.kinds[o.Step.Ref.Name] {
		return
	}
	spec := o.Step.Manifest.NestedObject("spec")
	kind := spec.NestedObject("names").StringField("kind")
	d.kinds[strings.ToLower(kind)+"."+spec.StringField("group")] = true
}

func (d deletedContainers) hasKind(kind string) bool {
	name, group, _ := strings.Cut(strings.ToLower(kind), ".")
	return d.kinds[name+"."+group] || d.kinds[plan.Plural(name)+"."+group]
}

// deletesIndirectly reports whether the rollout deletes an object without naming its key. liveNamespace can be nil.
func (u *Update) deletesIndirectly(key string, liveNamespace *string, deleted deletedContainers) bool {
	ref := history.RefOf(key)
	existed, isNamed := u.Detail.DeletedObjects[key]

	kind := plan.ParseKindName(ref.Kind)
	isClusterScoped := kind.IsBuiltin() && !kind.IsNamespacedBuiltin()
	if isClusterScoped { // Clusters ignore the namespace in such a manifest.
		return !isNamed && u.Detail.DeletedObjects[plan.Ref{Kind: ref.Kind, Name: ref.Name}.Key()]
	}

	if existed {
		return false // The rollout has deleted it by name.
	}
	namespace := ref.Namespace
	if liveNamespace != nil {
		namespace = *liveNamespace
	}
	return deleted.namespaces[namespace] || deleted.hasKind(ref.Kind)
}

// storeDeletes removes the deleted objects, and records which members still have them.
func (c commit) storeDeletes(tx transaction) {
	for _, key := range c.keys() {
		existed, isDeleted := c.Detail.DeletedObjects[key]
		if !isDeleted && !c.Detail.DeletedObjects[tx.resolveKey(key)] {
			continue
		}
		variants, isCommon := c.findSteps(tx, key)
		if len(variants) > 0 && !isCommon {
			continue // Some members keep the object, so it stays outdated.
		}

		if tx.tracksDelete(key, existed) {
			tx.record.RecordDelete(c.delivery, key, time.UnixMilli(tx.UpdatedAt))
		}
		tx.remove(key)
	}
}

// tracksDelete reports whether the record must show which members have missed the delete of an object.
func (tx transaction) tracksDelete(key string, existed bool) bool {
	hasEntry := func(key string) bool { return tx.record.Entries[key] != nil }
	if hasEntry(key) {
		return true
	}
	if !existed || history.RefOf(key).IsJobOrPod() {
		return false
	}
	// The group has not deployed the object, unless it did so under another key, which then gets the delete.
	return !slices.ContainsFunc(history.EquivalentKeys(key), hasEntry)
}
