package compare

import (
	"context"
	"fmt"

	"github.com/fairlead/fairlead/bridge/internal/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
)

// Difference is the result of a drift check for one object in one member, with what a sync needs to repair it.
type Difference struct {
	diff.Result

	Object *DeployedObject
	// Step deploys the object with the member's values. Replicas is the scale that must follow it, or nil.
	Step          plan.Step
	Replicas      *int32
	IsTerminating bool

	// The other fields are set only if the action is diff.Updated.

	// Manifest replaces the step's manifest if the object must keep other replicas. It is nil otherwise.
	Manifest    plan.Object
	LiveRef     plan.Ref
	Fingerprint plan.Fingerprint
	Writes      []diff.Write
	// HasEarlierValues is true if the object was applied from the stored template with other values.
	HasEarlierValues bool
	// Unrepaired has the differences that remain after the step, according to its dry run.
	Unrepaired []diff.Change
}

// Differences runs the checks of Drift, and returns the objects of each member that are not known to be unchanged. The
// list of a member that cannot be reached ends with that failure.
func (cr *Comparer) Differences(ctx context.Context, spec *groupspec.Spec, members []string,
	objectsOf func(memberIndex int) []*DeployedObject) ([][]Difference, error) {
	run, done, err := cr.startComparison(ctx, spec.Name, members)
	if err != nil {
		return nil, fmt.Errorf("group %q: %w", spec.Name, err)
	}
	defer done()
	differences := make([][]Difference, len(members))
	member.ForEach(members, func(i int, _ string) {
		c := run.states[i]
		for _, o := range objectsOf(i) {
			d := c.checkObject(spec, o)
			if d.Changes = nil; d.Action != diff.Unchanged { // The changes have confidential values.
				differences[i] = append(differences[i], d)
			}
			if c.problem.ReasonCode != "" {
				return
			}
		}
	})
	return differences, ctx.Err()
}
