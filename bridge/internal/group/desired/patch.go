package desired

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// This file applies scales and patches to stored objects. An undo restores a pod template without its manifest, so
// it leaves the object outdated.

// storeChange stores what a rollout without manifests has done to a stored object.
func (c commit) storeChange(tx transaction, key string) error {
	variants, isCommon := c.findSteps(tx, key)
	if len(variants) == 0 {
		return nil
	}

	op := variants[0][0].Op
	if op.GetScale() != nil {
		tx.record.RecordVersionScale(c.delivery, key)
	}
	switch {
	case op.GetScale() != nil && isCommon:
		tx.edit(key, func(row *store.GroupObject) { row.Replicas = new(op.GetScale().GetReplicas()) })
		tx.record.RecordScale(c.delivery, key)
	case op.GetScale() != nil:
		tx.markOutdated(key)
	case op.GetPatch() != nil || op.GetRolloutUndo() != nil:
		return c.storePatch(tx, key, variants, isCommon)
	}
	return nil
}

// storePatch applies a patch to a stored manifest if a sync can repeat the result. Otherwise, the object stays
// outdated. variants and isCommon are the results of findSteps.
func (c commit) storePatch(tx transaction, key string, variants [][]plan.Step, isCommon bool) error {
	row := tx.Objects[key]
	if row.UntrackedChangeCount == 0 {
		return nil // Commit can run twice, and has already stored the patch.
	}

	r := tx.releaseOf(key)
	before := r.manifest()
	if c.Action == history.Enable && before.IsVersioned() { // A sync applies the newest version.
		row.AppliedAt = tx.UpdatedAt
		r.PatchCount = 0
		tx.set(row)
	}
	if r.Unpatched == nil {
		r.Unpatched = kube.Manifests(r.op)
	}

	steps := variants[0]
	after := applyPatches(before, steps)
	replicas := serverSideReplicas(r, before, after, steps)
	if replicas != nil {
		after = after.With(nil, "spec", "replicas")
	}
	wasOutdated := row.UntrackedChangeCount > 1 // One untracked change is this rollout.
	canStore := isCommon && !wasOutdated && c.isFaithfulResult(r, before, after, variants)
	if canStore {
		r, canStore = c.withPatchValues(r, steps)
	}
	if !canStore {
		c.recordUnstoredChange(tx, key)
		return c.storeWrittenPaths(tx, row, steps)
	}

	row.UntrackedChangeCount = 0
	if setsReplicas(before, steps) { // The replicas of a patch replace those of an earlier scale.
		row.Replicas = replicas
	}
	// A patch makes a new version, but the other fields are no newer than before, compared with changes by others.
	if !diff.Compare(before, after).IsEmpty() {
		row.AppliedAt++
		r.PatchCount++
	}

	var err error
	r.op, err = plan.WithManifest(r.op, after)
	err = cmp.Or(err, tx.putRelease(row, r))
	tx.record.RecordStoredPatch(c.delivery, key, tx.UpdatedAt)
	return err
}

func (c commit) recordUnstoredChange(tx transaction, key string) {
	if c.Action == history.Undo {
		tx.record.RecordUndo(c.delivery, key)
		return
	}
	tx.record.RecordPatch(c.delivery, key)
}

// serverSideReplicas returns the replicas that a patch adds to the manifest of a server-side apply, or nil. They are
// stored as a scale, because a sync that applied them would own them.
func serverSideReplicas(r release, before, after kube.Object, steps []plan.Step) *int32 {
	replicas, found := after.NestedObject("spec").LookupInt("replicas")
	if !r.op.GetApply().GetServerSide() || !found || !setsReplicas(before, steps) {
		return nil
	}
	if r.unpatched().NestedObject("spec")["replicas"] != nil {
		return nil // The deploy owns them already.
	}
	if !before.Ref().IsController() {
		return nil // Another kind may have no scale subresource.
	}
	return new(int32(replicas))
}

// storeWrittenPaths records the fields of a patch that cannot be stored, because later deploys keep them too.
func (c commit) storeWrittenPaths(tx transaction, row store.GroupObject, steps []plan.Step) error {
	r := tx.releaseOf(row.Object)
	paths := findWrittenPaths(r.manifest(), steps)
	for _, changes := range c.results {
		paths = append(paths, findWrittenPaths(changes[steps[0].Ref.Key()].Before, steps)...)
	}
	if len(paths) == 0 || r.manifest() == nil {
		return nil
	}
	r.UnstoredPaths = sortedPaths(append(paths, r.UnstoredPaths...))
	return tx.putRelease(row, r)
}

// findWrittenPaths returns the fields that patches write in an object, which can be nil. Unlike the result in a
// cluster, they include no defaults, which a later manifest would have to set.
func findWrittenPaths(o kube.Object, steps []plan.Step) []string {
	return diff.WrittenPaths(o, applyPatches(o, steps))
}

// isFaithfulResult reports whether a patched manifest describes what the patch has done in every member. after is nil
// if the patch cannot be applied to the manifest.
func (c commit) isFaithfulResult(r release, before, after kube.Object, variants [][]plan.Step) bool {
	if after == nil || !c.canRepeat(r, after) {
		return false
	}
	for _, steps := range variants[1:] {
		if !reflect.DeepEqual(applyPatches(before, steps), after) {
			return false
		}
	}
	return c.matchesLiveObject(before, after, variants[0])
}

func setsReplicas(manifest kube.Object, steps []plan.Step) bool {
	return applyPatches(manifest.WithReplicas(-1), steps).NestedObject("spec").IntField("replicas") >= 0
}

// findSteps returns the steps for a stored object in each distinct plan, without values. isCommon is false if a member
// that has the object changed only others, because a dynamic target can be another version in each member.
func (c commit) findSteps(tx transaction, key string) (variants [][]plan.Step, isCommon bool) {
	isCommon = true
	keys := []string{key, tx.resolveKey(key)}
	isAdded := map[*plan.Plan]bool{}
	for _, m := range c.Rollout.Members {
		p := c.Plans[m.Name].Unsubstituted()
		if p == nil || !m.HasSucceeded() || isAdded[p] {
			continue
		}

		steps := slices.DeleteFunc(slices.Clone(p.Steps), func(step plan.Step) bool {
			live, _ := c.Detail.Members[m.Name].FindObject(step.Ref.Key())
			return !slices.Contains(keys, step.Ref.Key()) && !slices.Contains(keys, live.Ref.Key())
		})
		if len(steps) > 0 {
			isAdded[p] = true
			variants = append(variants, steps)
		} else if tx.record.IsCurrent(delivery.Cluster{Name: m.Name}, key) {
			isCommon = false
		}
	}
	return variants, isCommon
}

// applyPatches returns nil if a step is no patch, or reads or removes a field that only the live object has.
func applyPatches(manifest kube.Object, steps []plan.Step) kube.Object {
	for _, step := range steps {
		patched := diff.Predict(manifest, step.Op)
		if patched == nil {
			patched = diff.Predict(diff.WithPatchTargets(manifest, step.Op.GetPatch()), step.Op)
		}
		manifest = patched
	}
	return manifest
}

func (c commit) isJSONPatch() bool {
	return c.Action == history.Modify && len(c.plan.Steps) > 0 && c.plan.Steps[0].Op.GetPatch().GetType() == "json"
}

// matchesLiveObject reports whether patching both a manifest and its live object adds no drift. A JSON patch selects
// list items by index, and a webhook may have inserted some.
func (c commit) matchesLiveObject(before, after kube.Object, steps []plan.Step) bool {
	if !c.isJSONPatch() {
		return true
	}
	first := slices.IndexFunc(c.Rollout.Members, rollout.Member.HasSucceeded)
	liveBefore := c.results[c.Rollout.Members[first].Name][steps[0].Ref.Key()].Before
	live := applyPatches(liveBefore, steps)
	if live == nil {
		return false
	}
	known := diff.Drift(before, nil, liveBefore).Changes(diff.Public)
	return !slices.ContainsFunc(diff.Drift(after, nil, live).Changes(diff.Public),
		func(c diff.Change) bool { return !hasPath(known, c.Path) })
}

// canRepeat reports whether a sync of the patched manifest leaves a member as the patch would have.
func (c commit) canRepeat(r release, after kube.Object) bool {
	sinceDeploy := diff.Compare(r.unpatched(), after).Changes(diff.Public)
	addsField := slices.ContainsFunc(sinceDeploy, func(c diff.Change) bool { return c.Type == diff.FieldAdded })
	if r.op.GetApply().GetServerSide() && addsField {
		return false // The next server-side apply would remove an added field only from the synced members.
	}

	isMissed := slices.ContainsFunc(c.Rollout.Members, func(m rollout.Member) bool { return !m.HasSucceeded() })
	if !isMissed {
		return true // No sync has to repeat the patch in an existing object.
	}
	if c.Action != history.Modify || after.IsVersioned() {
		return false // In an existing object, a sync does not change a version and its pods.
	}
	// It also does not remove a field that an earlier patch added.
	return !slices.ContainsFunc(diff.Compare(r.manifest(), after).Changes(diff.Public), func(c diff.Change) bool {
		return c.Type == diff.FieldRemoved && !hasPath(sinceDeploy, c.Path)
	})
}

// withPatchValues returns a release with the values of a patch, and reports whether the patched manifest suits every
// member.
func (c commit) withPatchValues(r release, steps []plan.Step) (release, bool) {
	if slices.ContainsFunc(steps, substitution.StepHasPlaceholder) {
		s, err := c.stageOf(&plan.Plan{Steps: steps})
		if err != nil || !s.HasPlaceholders {
			return r, false
		}
		if !r.isTemplate && substitution.HasPlaceholder(kube.Manifests(r.op)) {
			return r, false // One manifest cannot have both placeholders and literal text that looks like them.
		}

		if r.HasPlaceholders || r.isTemplate { // The same name may have had another value in the deploy.
			s.Values = nil
		}
		r.isTemplate = true
		r.HasPlaceholders = true
		r.Values = s.Values
	}

	if r.isTemplate && steps[0].Ref.HasKind("secret") {
		return r, false // Encoding stringData would hide its placeholders.
	}
	if c.Action == history.Enable && c.Values != nil {
		return r, false // An enable copies the selector of a live Service, which can have the values of one member.
	}
	return r, true
}

// hasPath reports whether one of the changes covers a field.
func hasPath(changes []diff.Change, path string) bool {
	return slices.ContainsFunc(changes, func(c diff.Change) bool { return covers(c.Path, path) })
}

// covers reports whether a field is another field, or contains it.
func covers(parent, path string) bool {
	return strings.HasPrefix(path+".", parent+".") || strings.HasPrefix(path, parent+"[")
}
