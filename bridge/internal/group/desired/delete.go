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
	// kinds has the names of the deleted CRDs, and the kinds of those that the group has deployed.
	namespaces, kinds := map[string]bool{}, map[string]bool{}
	for key := range u.Detail.DeletedObjects {
		if ref := history.RefOf(key); ref.HasKind("namespace") {
			namespaces[ref.Name] = true
		} else if ref.HasKind("customResourceDefinition") {
			kinds[ref.Name] = true
		}
	}
	if len(namespaces)+len(kinds) == 0 {
		return nil, nil
	}
	record, recordErr := u.State.LoadDeliveries(ctx, u.Spec.Name)
	rows, err := u.State.GroupObjects(ctx, u.Spec.Name, store.MaxGroupObjects)
	liveNamespaces := map[string]*string{}
	for _, row := range rows {
		if o, _ := u.State.Decode(ctx, u.Spec, row); o != nil {
			liveNamespaces[o.Key] = o.release.LiveNamespace
			if spec := o.Step.Manifest.NestedObject("spec"); kinds[o.Step.Ref.Name] {
				kind := spec.NestedObject("names").StringField("kind")
				kinds[strings.ToLower(kind)+"."+spec.StringField("group")] = true
			}
		}
	}
	// The record also has the objects whose earlier delete a member has missed.
	return slices.DeleteFunc(record.Keys(), func(key string) bool {
		ref := history.RefOf(key)
		if kind := plan.ParseKindName(ref.Kind); kind.IsBuiltin() && !kind.IsNamespacedBuiltin() {
			_, isNamed := u.Detail.DeletedObjects[key] // Clusters ignore the namespace in such a manifest.
			return isNamed || !u.Detail.DeletedObjects[plan.Ref{Kind: ref.Kind, Name: ref.Name}.Key()]
		}
		name, group, _ := strings.Cut(strings.ToLower(ref.Kind), ".")
		return u.Detail.DeletedObjects[key] || !namespaces[*cmp.Or(liveNamespaces[key], &ref.Namespace)] &&
			!kinds[name+"."+group] && !kinds[plan.Plural(name)+"."+group]
	}), cmp.Or(recordErr, err)
}

// storeDeletes removes the deleted objects, and records which members still have them.
func (c commit) storeDeletes(tx transaction) {
	for _, key := range c.keys() {
		existed, isDeleted := c.Detail.DeletedObjects[key]
		hasEntry := func(key string) bool { return tx.record.Entries[key] != nil }
		if !isDeleted && !c.Detail.DeletedObjects[tx.resolveKey(key)] {
			continue
		}
		if variants, isCommon := c.findSteps(tx, key); len(variants) > 0 && !isCommon {
			continue // Some members keep the object, so it stays outdated.
		}
		if hasEntry(key) || existed && !history.RefOf(key).IsJobOrPod() &&
			!slices.ContainsFunc(history.EquivalentKeys(key), hasEntry) {
			tx.record.RecordDelete(c.delivery, key, time.UnixMilli(tx.UpdatedAt))
		}
		tx.remove(key)
	}
}
