package group

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file compares a member's live object with the desired state, for a sync or a drift check.

// compareWithDesired records in state how a member's live object, which may be nil, relates to the desired object.
func (s *syncPlanner) compareWithDesired(ctx context.Context, o *desiredObject, member string, live plan.Object,
	state *memberObjectState) {
	step, err := s.groups.desiredStepFor(ctx, s.spec, o, member)
	if state.step, state.hasDesiredManifest = step, o.wasAppliedTo(live, step.Manifest); state.hasDesiredManifest {
		state.appliedOp = step.Op
		return
	}
	state.appliedOp = o.withEarlierValues(live)
	// A sync never changes an existing version, because running pods may use it.
	versionHasOtherValues := state.appliedOp != nil && o.step.Manifest.IsVersioned()
	switch {
	case (err != nil || versionHasOtherValues) && isSupersededVersion(o, s.objects):
		state.hasDesiredManifest = true // An old version keeps its old values, so there is nothing to sync.
	case err != nil:
		state.problem = err.Error()
	case versionHasOtherValues:
		state.problem = "the values have changed since this version was deployed; deploy again to create a new version"
		state.skipped = true
	}
}

// wasAppliedTo reports whether manifest is the last one that was applied to a live object. manifest is the desired
// manifest with some member's values, or nil.
func (o *desiredObject) wasAppliedTo(live, manifest plan.Object) bool {
	return live != nil && manifest != nil &&
		(live.WasAppliedFrom(manifest) || usesSourceCapacity(o.step) && live.HasContent(manifest))
}

// withEarlierValues returns the operation that a live object was applied from, if that was the object's template with
// other values. Otherwise, it returns nil.
func (o *desiredObject) withEarlierValues(live plan.Object) *linkv1.Operation {
	if o.template == nil || live == nil {
		return nil
	}
	applied := live.LastApplied()
	if applied == nil {
		applied = live
	}
	manifest := o.template.WithValuesOf(applied)
	if !o.wasAppliedTo(live, manifest) {
		return nil
	}
	op, _ := plan.WithManifest(o.step.Op, manifest) // A decoded manifest can always be encoded.
	return op
}

// isSupersededVersion reports whether another version of a versioned object was deployed after it. objects must be in
// the order of their last deploy.
func isSupersededVersion(o *desiredObject, objects []*desiredObject) bool {
	baseKey := func(step plan.Step) string {
		step.Ref.Name, _, _ = step.Manifest.Version()
		return step.Ref.Key()
	}
	return o.step.Manifest.IsVersioned() &&
		slices.ContainsFunc(objects[slices.Index(objects, o)+1:], func(later *desiredObject) bool {
			return later.step.Manifest.IsVersioned() && baseKey(later.step) == baseKey(o.step)
		})
}
