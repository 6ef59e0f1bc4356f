package group

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
)

// syncRequest describes a rollout whose plans come from the desired state.
type syncRequest struct {
	*planSet

	id          string
	requestedAt time.Time
	dryRun      bool
	// onRecorded is called once the rollout is in the journal.
	onRecorded func()
}

// syncOutcome is the result of a syncRequest.
type syncOutcome struct {
	members      []rollout.Member
	errorMessage string
	// failedObjectByMember maps each failed member to the key of the object whose step failed.
	failedObjectByMember map[string]string
}

// runSync rolls out the plans of a sync, or only dry-runs them.
func (d *Deployer) runSync(ctx context.Context, s syncRequest) (syncOutcome, error) {
	req := rolloutRequest{planSet: s.planSet, id: s.id, verb: syncVerb, requestedAt: s.requestedAt, isSync: true,
		commandID: []byte(syncVerb), onRecorded: s.onRecorded}
	req.setTarget(ctx)
	c := d.newCoordinator(ctx, req)
	if s.dryRun {
		return syncOutcome{members: c.preflight.dryRunAll(ctx), failedObjectByMember: c.failedObjectByMember}, nil
	}
	res, err := c.start(ctx)
	return syncOutcome{members: res.state.Members, errorMessage: res.errorMessage,
		failedObjectByMember: c.failedObjectByMember}, err
}

// dryRunAll dry-runs the plan of every member, without starting a rollout.
func (pf *preflight) dryRunAll(ctx context.Context) []rollout.Member {
	members := make([]rollout.Member, len(pf.members))
	forEachMember(pf.members, func(i int, name string) {
		members[i] = rollout.Member{Name: name, Phase: rollout.Applied}
		if r := pf.dryRun(ctx, name); r.Code != rollout.Success {
			members[i].Phase, members[i].Problem = rollout.Failed, r.Problem
		}
	})
	return members
}
