package desired

import (
	"cmp"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file decides what a deploy keeps of earlier patches and scales. An apply leaves the fields that its manifest
// does not set, so a sync must give them to the other members too.

// kept is what the members still have of an object's patches and scales after a deploy.
type kept struct {
	applied diff.AppliedManifest
	// replicas is the scale that follows the manifest, or nil.
	replicas *int32
	// unstoredPaths is the value of release.UnstoredPaths.
	unstoredPaths []string
}

// evidence has the live objects that a deploy has left.
type evidence struct {
	byMember map[string]kube.Object
	// isConclusive is true if those are all members, or one of them had received every patch. A field that none of them
	// has is then gone, such as after an undo or a delete in the clusters.
	isConclusive bool
}

func (c commit) findEvidence(tx transaction, key string) evidence {
	e := evidence{byMember: map[string]kube.Object{}}
	for name, changes := range c.results {
		live := changes[key].After
		if live == nil {
			continue
		}
		e.byMember[name] = live
		if tx.record.IsCurrent(delivery.Cluster{Name: name}, key) {
			e.isConclusive = true
		}
	}
	if len(e.byMember) == len(c.Rollout.Members) {
		e.isConclusive = true
	}
	return e
}

func (e evidence) objects() []kube.Object { return slices.Collect(maps.Values(e.byMember)) }

// mayHave reports whether any member may have an object with a property.
func (e evidence) mayHave(property func(live kube.Object) bool) bool {
	return !e.isConclusive || slices.ContainsFunc(e.objects(), property)
}

// findKept returns what the deploy of a step keeps. The transaction must still have the previous release.
func (c commit) findKept(tx transaction, step plan.Step, isTemplate bool, e evidence) kept {
	if !keepsOtherFields(step) {
		return kept{}
	}
	key := step.Ref.Key()
	previous := tx.releaseOf(key)
	k := kept{replicas: keptReplicas(cmp.Or(tx.Objects[key].Replicas, previous.patchedReplicas()), step.Manifest, e)}

	paths := previous.UnstoredPaths
	if previous.Unpatched != nil {
		applied, ok := predictApply(previous, step.Manifest, e)
		if ok && c.canStoreKept(previous, step, isTemplate, applied) {
			k.applied = applied
		} else {
			paths = slices.Concat(paths, diff.WrittenPaths(previous.unpatched(), previous.manifest()))
		}
	}
	k.unstoredPaths = keptPaths(paths, step.Manifest, e)
	return k
}

// keepsOtherFields reports whether a step leaves the fields that its manifest does not set. The replace and recreate
// strategies do not.
func keepsOtherFields(step plan.Step) bool { return step.Op.GetApply() != nil && !step.IsRecreate }

// predictApply returns a manifest with the patched fields of the previous release that the members still have.
func predictApply(previous release, manifest kube.Object, e evidence) (diff.AppliedManifest, bool) {
	// keptReplicas decides about the replicas, because an autoscaler can own them.
	patched := previous.manifest()
	if previous.patchedReplicas() != nil {
		patched = patched.With(nil, "spec", "replicas")
	}

	applied, ok := diff.PredictApply(previous.unpatched(), patched, manifest)
	if ok && e.isConclusive {
		applied = applied.WithoutLostFields(manifest, e.objects())
	}
	return applied, ok
}

// canStoreKept reports whether a sync of a manifest with its kept fields leaves a member like the others.
func (c commit) canStoreKept(previous release, step plan.Step, isTemplate bool, applied diff.AppliedManifest) bool {
	if step.Op.GetApply().GetServerSide() {
		return false // The sync would own the fields, so the next deploy would remove them only from that member.
	}
	if isTemplate && step.Ref.HasKind("secret") {
		return false // Encoding stringData would hide its placeholders.
	}
	if applied.KeepsPlaceholder() {
		return previous.isTemplate && c.Spec.Substitute // Otherwise, the text only looks like a placeholder.
	}
	return true
}

// keptReplicas returns the replicas of an earlier scale or patch, unless the deploy has set or reset them.
func keptReplicas(replicas *int32, manifest kube.Object, e evidence) *int32 {
	const defaultReplicas = 1
	if replicas == nil || *replicas == defaultReplicas || manifest.NestedObject("spec")["replicas"] != nil {
		return nil
	}
	if !e.mayHave(func(live kube.Object) bool { return hasReplicas(live, *replicas) }) {
		return nil
	}
	return replicas
}

func hasReplicas(live kube.Object, replicas int32) bool {
	own, found := live.NestedObject("spec").LookupInt("replicas")
	return found && own == int64(replicas)
}

// keptPaths returns the paths that a manifest does not set, and that a member may still have.
func keptPaths(paths []string, manifest kube.Object, e evidence) []string {
	if len(paths) == 0 || !e.isConclusive {
		return sortedPaths(paths)
	}
	var unstated []string
	for _, live := range e.byMember {
		unstated = append(unstated, diff.UnstatedPaths(manifest, live)...)
	}
	return sortedPaths(slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		return !slices.ContainsFunc(unstated, func(parent string) bool { return covers(parent, path) })
	}))
}

func sortedPaths(paths []string) []string { return slices.Compact(slices.Sorted(slices.Values(paths))) }

// addTo returns the release of a deploy with the kept fields. The deployed manifest stays the last applied one.
func (k kept) addTo(r release) (_ release, err error) {
	r.UnstoredPaths = k.unstoredPaths
	if !k.applied.KeepsFields() {
		return r, nil
	}
	if k.applied.KeepsPlaceholder() { // The same name may have had another value in the patch.
		r.isTemplate = true
		r.HasPlaceholders = true
		r.Values = nil
	}
	r.Unpatched = kube.Manifests(r.op)
	r.op, err = plan.WithManifest(r.op, k.applied.Object)
	return r, err
}

// forRecord returns what the record of deliveries must know about the kept fields.
func (k kept) forRecord(e evidence) delivery.Kept {
	result := delivery.Kept{HasPatch: k.applied.KeepsFields(), HasScale: k.replicas != nil, Holders: map[string]bool{}}
	for name, live := range e.byMember {
		hasScale := k.replicas == nil || hasReplicas(live, *k.replicas)
		result.Holders[name] = hasScale && k.applied.IsKeptIn(live)
	}
	return result
}
