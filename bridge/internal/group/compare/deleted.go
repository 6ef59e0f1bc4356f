package compare

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file checks the objects that a group has deleted, in the members that missed the delete.

// NewDeletedObject returns an object that is unchanged if it does not exist.
func NewDeletedObject(key string) *DeployedObject {
	return &DeployedObject{Object: &desired.Object{Key: key, Step: plan.Step{Ref: desired.RefOf(key)}}, isDeleted: true}
}

// findMissed returns the objects whose delete a member has missed, by member, and the set of keys whose deploy any
// member has missed.
func (cr *Comparer) findMissed(ctx context.Context, spec *groupspec.Spec) (deletes map[string][]*DeployedObject,
	deploys map[string]bool, err error) {
	record, err := cr.DesiredState.LoadDeliveries(ctx, spec.Name)
	if err != nil {
		return nil, nil, err
	}
	deletes, deploys = map[string][]*DeployedObject{}, map[string]bool{}
	for _, cluster := range cr.DesiredState.ClustersOf(spec) {
		for _, gap := range record.Gaps(cluster, nil) {
			deploys[gap.Key] = deploys[gap.Key] || gap.Kind == delivery.Missed
			if gap.Kind == delivery.MissedDelete {
				deletes[cluster.Name] = append(deletes[cluster.Name], NewDeletedObject(gap.Key))
			}
		}
	}
	return deletes, deploys, nil
}

func (c *memberComparison) checkDeleted(o *DeployedObject) diff.Result {
	switch live, a := c.client.GetObject(c.ctx, c.member, member.NewGet(o.Step.Ref)); {
	case !a.OK():
		return c.recordFailure(a, false)
	case live == nil:
		return diff.Result{Action: diff.Unchanged}
	}
	return diff.Result{Action: diff.Updated, Note: "missed its deletion, which no sync repeats"}
}
