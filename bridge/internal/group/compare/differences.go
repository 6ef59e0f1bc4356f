package compare

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// Difference is the result of a drift check for one object in one member, with what a sync needs to repair it.
type Difference struct {
	diff.Result

	Object *DeployedObject
	// Step deploys the object with the member's values. Replicas is the scale that must follow it, or nil.
	Step          plan.Step
	Replicas      *int32
	IsTerminating bool
	// Manifest replaces the step's manifest if the object must keep other replicas. It is nil otherwise.
	Manifest plan.Object

	// HasAdditions is true if someone has added a field to the object since the deploy, which is not drift.
	HasAdditions bool
	// HasNoReadyPod is true if the object is a workload that should have pods, and none is ready.
	HasNoReadyPod bool

	// The other fields are set only if the action is diff.Updated.

	LiveRef     plan.Ref
	Fingerprint plan.Fingerprint
	Writes      []diff.Write
	// HasEarlierValues is true if the object was applied from the stored template with other values.
	// MayHaveDeployedValues is true if those may be the values of the deploy.
	HasEarlierValues, MayHaveDeployedValues bool
	// IsOtherVersion is true if the object is versioned and was deployed from another manifest.
	IsOtherVersion bool
	// Unrepaired has the differences that remain after the step, according to its dry run.
	Unrepaired []diff.Change
}

// CheckEach runs the checks of Drift, and calls visit for each result in the order of the member's objects. The calls
// for different members are concurrent. The results of a member that cannot be reached end with that failure. The
// changes in a result have confidential values.
func (cr *Comparer) CheckEach(ctx context.Context, spec *groupspec.Spec, members []string,
	objectsOf func(memberIndex int) []*DeployedObject, visit func(memberIndex int, d Difference)) error {
	run, done, err := cr.startComparison(ctx, spec.Name, members)
	if err != nil {
		return fmt.Errorf("group %q: %w", spec.Name, err)
	}
	defer done()
	member.ForEach(members, func(i int, _ string) {
		c := run.states[i]
		for _, o := range objectsOf(i) {
			if visit(i, c.checkObject(spec, o)); c.problem.ReasonCode != "" {
				return
			}
		}
	})
	return ctx.Err()
}
