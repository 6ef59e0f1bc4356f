package desired

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// FindDeletedContents returns the keys of the objects that the rollout deletes only by deleting their Namespace or CRD.
func (u *Update) FindDeletedContents(ctx context.Context) ([]string, error) {
	deleted := newDeletedContainers(u.Detail.DeletedObjects)
	if len(deleted) == 0 {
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

// deletedContainers is the set of Namespaces and CRDs that a rollout deletes, by their keys without a namespace.
type deletedContainers map[string]bool

func newDeletedContainers(deletedObjects map[string]bool) deletedContainers {
	d := deletedContainers{}
	for key := range deletedObjects {
		if ref := history.RefOf(key); ref.HasKind("namespace", "customResourceDefinition") {
			d[containerKey(ref)] = true
		}
	}
	return d
}

func containerKey(ref kube.Ref) string { return kube.Ref{Kind: ref.Kind, Name: ref.Name}.Key() }

// addKindOf adds the conventional name of a stored object, if that object is one of the deleted CRDs.
func (d deletedContainers) addKindOf(o *Object) {
	ref := o.Step.Ref
	if !ref.HasKind("customResourceDefinition") || !d[containerKey(ref)] {
		return
	}
	spec := o.Step.Manifest.NestedObject("spec")
	ref.Name = kube.Plural(spec.NestedObject("names").StringField("kind")) + "." + spec.StringField("group")
	d[containerKey(ref)] = true
}

// deletesIndirectly reports whether the rollout deletes an object without naming its key. liveNamespace can be nil.
func (u *Update) deletesIndirectly(key string, liveNamespace *string, deleted deletedContainers) bool {
	ref := history.RefOf(key)
	existed, isNamed := u.Detail.DeletedObjects[key]

	kind := kube.ParseKindName(ref.Kind)
	isClusterScoped := kind.IsBuiltin() && !kind.IsNamespacedBuiltin()
	if isClusterScoped { // Clusters ignore the namespace in such a manifest.
		return !isNamed && u.Detail.DeletedObjects[kube.Ref{Kind: ref.Kind, Name: ref.Name}.Key()]
	}

	if existed {
		return false // The rollout has deleted it by name.
	}
	if liveNamespace != nil {
		ref.Namespace = *liveNamespace
	}
	return slices.ContainsFunc(history.Object{Ref: ref}.Containers(), func(container kube.Ref) bool {
		return deleted[containerKey(container)]
	})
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
