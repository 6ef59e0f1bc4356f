package deploy

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// SyncRequest describes a rollout whose plans come from the desired state.
type SyncRequest struct {
	*planset.Set

	ID          string
	RequestedAt time.Time
	DryRun      bool
	// HasStrictPreflight is true if a denial counts although an earlier step might lift it. A step that only waits for
	// an earlier object to exist is still inconclusive.
	HasStrictPreflight bool
	// Interrupted has the attempt that the sync repeats in each member.
	Interrupted map[string]capture.Attempt
	// OnRecorded is called once the rollout is in the journal.
	OnRecorded func()
	// Admit is called before each member is changed, and may be nil. A problem skips the member.
	Admit func(ctx context.Context, member string) rollout.Problem
}

// SyncOutcome is the result of a SyncRequest.
type SyncOutcome struct {
	rollout.State

	ErrorMessage string
	// FailedObjectByMember maps each failed member to the key of the object whose step failed.
	FailedObjectByMember map[string]string
}

// RunSync rolls out the plans of a sync, or only dry-runs them.
func (d *Deployer) RunSync(ctx context.Context, s SyncRequest) (SyncOutcome, error) {
	req := rolloutRequest{Set: s.Set, id: s.ID, verb: history.SyncVerb, requestedAt: s.RequestedAt, isSync: true,
		commandID: []byte(history.SyncVerb), onRecorded: s.OnRecorded, admitChange: s.Admit,
		interruptedSyncs: s.Interrupted, hasStrictPreflight: s.HasStrictPreflight}
	req.setTarget(ctx)
	c := d.newCoordinator(ctx, req)
	run := c.start
	if s.DryRun {
		run = c.predictSync
	}
	res, err := run(ctx)
	return SyncOutcome{State: res.state, ErrorMessage: res.errorMessage,
		FailedObjectByMember: c.tracker.failedObjectByMember}, err
}
