package group

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file waits for the result of a rollback, and runs the rollback if it has no owner.

// rollBackAutomatically returns the result of the automatic rollback of a rollout that has stopped.
func (rs *Restorer) rollBackAutomatically(ctx context.Context, rolloutID string,
	progress Progress) (*rollback.Report, error) {
	return rs.awaitRollback(ctx,
		rollbackRequest{RollbackOptions: RollbackOptions{RolloutID: rolloutID}, progress: progress})
}

// awaitRollback returns the result of a rollout's rollback. It starts the rollback, takes it over if its owner has
// stopped, or waits for its owner.
func (rs *Restorer) awaitRollback(ctx context.Context, req rollbackRequest) (*rollback.Report, error) {
	for lastSuccess := time.Now(); ; {
		report, err := rs.advanceRollback(ctx, &req)
		switch {
		case report != nil && err == nil:
			return report, nil
		case err == nil || errors.Is(err, errTakenOver):
			lastSuccess = time.Now()
		case errors.Is(err, ErrCannotRollBack) || req.DryRun || time.Since(lastSuccess) > rollbackRetryTimeout:
			return nil, err
		}
		if err := backoff.Sleep(ctx, retryInterval); err != nil {
			return nil, err
		}
	}
}

// advanceRollback runs a rollback to its end. It returns no report if another owner is running the rollback.
func (rs *Restorer) advanceRollback(ctx context.Context, req *rollbackRequest) (*rollback.Report, error) {
	existing, err := rs.Journal.findRecord(ctx, rollbackID(req.RolloutID))
	switch {
	case err != nil:
		return nil, err
	case existing == nil:
	case existing.summary.Rollback == nil:
		return nil, fmt.Errorf("the journal has no valid rollback of rollout %s; %w", req.RolloutID, ErrCannotRollBack)
	case !existing.isUnfinished():
		if report := existing.summary.Rollback; !req.isManual ||
			report.CountMembers(rollback.MemberRestored) == len(report.Members) {
			return report, nil
		}
	case req.DryRun:
		return existing.summary.Rollback, nil
	case existing.row.State != stateInterrupted && existing.row.HeartbeatAge < abandonedRollbackTimeout:
		req.isManual = false // Return the result of the running rollback instead of starting it again.
		req.reportRecorded()
		req.reportProgress(existing.summary.Rollback.Summary())
		return nil, nil
	}
	target, err := rs.Journal.findRecord(ctx, req.RolloutID)
	switch {
	case err != nil:
		return nil, err
	case target == nil:
		return nil, fmt.Errorf("rollout %s is no longer in the journal; %w", req.RolloutID, ErrCannotRollBack)
	case target.isRunning():
		return nil, errors.New("the end of the rollout is not recorded in the database")
	}
	run := rs.newRollbackRun(ctx, req, target, existing)
	ctx = call.WithCaller(ctx, run.detail.Caller)
	if err := run.loadPreviousStates(ctx); err != nil {
		return nil, err
	}
	if target.isUnfinished() && !req.DryRun {
		// Start over after ending the rollout, because its owner may have changed more members just before it stopped.
		return nil, rs.Supervisor.endAbandonedRollout(ctx, target)
	}
	return run.execute(ctx)
}

func (r *rollbackRequest) reportProgress(line string) {
	if r.progress.IsDue() {
		r.progress.Report(line)
	}
}
