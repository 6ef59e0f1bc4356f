package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file waits for the result of a rollback, and runs the rollback if it has no owner.

// ErrPredatesRestore means that no automatic rollback starts. A rollout that was running during a backup looks
// unfinished after the restore, even if it succeeded.
var ErrPredatesRestore = errors.New("not rolled back, because the database was restored after the rollout started; " +
	"roll back, or deploy the version that you want")

// RollBackAutomatically returns the result of the automatic rollback of a rollout that has stopped.
func (rs *Restorer) RollBackAutomatically(ctx context.Context, rolloutID string,
	progress job.Progress) (*rollback.Report, error) {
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
		case err == nil || errors.Is(err, journal.ErrTakenOver):
			lastSuccess = time.Now()
		case errors.Is(err, ErrCannotRollBack), errors.Is(err, ErrPredatesRestore), req.DryRun,
			time.Since(lastSuccess) > rollbackRetryTimeout:
			return nil, err
		}
		if err := backoff.Sleep(ctx, member.RetryInterval); err != nil {
			return nil, err
		}
	}
}

// advanceRollback runs a rollback to its end. It returns no report if another owner is running the rollback.
func (rs *Restorer) advanceRollback(ctx context.Context, req *rollbackRequest) (*rollback.Report, error) {
	existing, err := rs.Journal.FindRecord(ctx, journal.RollbackID(req.RolloutID))
	switch {
	case err != nil:
		return nil, err
	case existing == nil:
	case existing.Summary.Rollback == nil:
		return nil, fmt.Errorf("the journal has no valid rollback of rollout %s; %w", req.RolloutID, ErrCannotRollBack)
	case !existing.IsUnfinished():
		if report := existing.Summary.Rollback; !req.isManual ||
			report.CountMembers(rollback.MemberRestored) == len(report.Members) {
			return report, nil
		}
	case req.DryRun:
		return existing.Summary.Rollback, nil
	case existing.Row.State != journal.StateInterrupted && existing.Row.HeartbeatAge < abandonedRollbackTimeout:
		req.isManual = false // Return the result of the running rollback instead of starting it again.
		req.reportRecorded()
		req.reportProgress(existing.Summary.Rollback.Summary())
		return nil, nil
	}
	target, err := rs.Journal.FindRecord(ctx, req.RolloutID)
	switch {
	case err != nil:
		return nil, err
	case target == nil:
		return nil, fmt.Errorf("rollout %s is no longer in the journal; %w", req.RolloutID, ErrCannotRollBack)
	case target.IsRunning():
		return nil, errors.New("the end of the rollout is not recorded in the database")
	case existing == nil && !req.isManual:
		if at, err := rs.DesiredState.RestoredAt(ctx); err != nil || at >= target.Row.StartedAt {
			return nil, cmp.Or(err, ErrPredatesRestore)
		}
	}
	run := rs.newRollbackRun(ctx, req, target, existing)
	ctx = call.WithCaller(ctx, run.detail.Caller)
	if err := run.loadPreviousStates(ctx); err != nil {
		return nil, err
	}
	if target.IsUnfinished() && !req.DryRun {
		// Start over after ending the rollout, because its owner may have changed more members just before it stopped.
		return nil, rs.Supervisor.EndAbandonedRollout(ctx, target)
	}
	return run.execute(ctx)
}

func (r *rollbackRequest) reportProgress(line string) {
	if r.progress.IsDue() {
		r.progress.Report(line)
	}
}
