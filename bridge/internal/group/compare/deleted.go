package compare

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
)

// This file checks the objects that a group has deleted, in the members that missed the delete.

// NewDeletedObject returns an object that is unchanged if it does not exist.
func NewDeletedObject(key string) *DeployedObject {
	return &DeployedObject{Object: &desired.Object{Key: key, Step: plan.Step{Ref: desired.RefOf(key)}}, isDeleted: true}
}

// findMissedDeletes returns the objects whose delete a member has missed, by member.
func (cr *Comparer) findMissedDeletes(ctx context.Context, spec *groupspec.Spec) (map[string][]*DeployedObject, error) {
	record, err := cr.DesiredState.LoadDeliveries(ctx, spec.Name)
	if err != nil {
		return nil, err
	}
	objects := map[string][]*DeployedObject{}
	for _, cluster := range cr.DesiredState.ClustersOf(spec) {
		for _, gap := range record.Gaps(cluster, nil) {
			if gap.Kind == delivery.MissedDelete {
				objects[cluster.Name] = append(objects[cluster.Name], NewDeletedObject(gap.Key))
			}
		}
	}
	return objects, nil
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
