package syncer

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// compareWithDesired records in state how a member's live object, which may be nil, relates to the desired object.
func (s *planner) compareWithDesired(ctx context.Context, o *syncObject, member string, live plan.Object,
	state *memberObjectState) {
	step, err := s.syncer.DesiredState.StepFor(ctx, s.spec, o.Object, member)
	if state.step, state.hasDesiredManifest = step, o.WasAppliedTo(live, step.Manifest); state.hasDesiredManifest {
		state.appliedOp = step.Op
		return
	}
	state.appliedOp = o.WithEarlierValues(live)
	// A sync never changes an existing version, because running pods may use it.
	versionHasOtherValues := state.appliedOp != nil && o.Step.Manifest.IsVersioned()
	switch {
	case (err != nil || versionHasOtherValues) && isSupersededVersion(o, s.objects):
		state.hasDesiredManifest = true // An old version keeps its old values, so there is nothing to sync.
	case err != nil:
		state.problem = rollout.Problemf(reasoncode.SubstitutionFailed, "%s", err)
	case versionHasOtherValues:
		state.problem = rollout.Problemf(reasoncode.VersionConflict,
			"the values have changed since this version was deployed; deploy again to create a new version")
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
	return o.Step.Manifest.IsVersioned() &&
		slices.ContainsFunc(objects[slices.Index(objects, o)+1:], func(later *syncObject) bool {
			return later.Step.Manifest.IsVersioned() && baseKey(later.Step) == baseKey(o.Step)
		})
}
