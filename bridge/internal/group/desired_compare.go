package group

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
)

// This file compares a member's live object with the desired state, for a sync or a drift check.

// compareWithDesired records in state how a member's live object, which may be nil, relates to the desired object.
func (s *syncPlanner) compareWithDesired(ctx context.Context, o *syncObject, member string, live plan.Object,
	state *memberObjectState) {
	step, err := s.syncer.DesiredState.desiredStepFor(ctx, s.spec, o.desiredObject, member)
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

// isSupersededVersion reports whether another version of a versioned object was deployed after it. objects must be in
// the order of their last deploy.
func isSupersededVersion(o *syncObject, objects []*syncObject) bool {
	baseKey := func(step plan.Step) string {
		step.Ref.Name, _, _ = step.Manifest.Version()
		return step.Ref.Key()
	}
	return o.step.Manifest.IsVersioned() &&
		slices.ContainsFunc(objects[slices.Index(objects, o)+1:], func(later *syncObject) bool {
			return later.step.Manifest.IsVersioned() && baseKey(later.step) == baseKey(o.step)
		})
}
