package restore

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/rolloutstatus"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
)

// This file passes a requested rollback to Run, so that the rollback outlives its request.

// rollbackStartTimeout limits how long a caller waits until its rollback is in the journal.
const rollbackStartTimeout = 45 * time.Second

func (r *rollbackRequest) reportRecorded() {
	if r.onRecorded != nil {
		r.onRecorded()
	}
}

// startRollback returns when the rollback of target is in the journal, has ended or was rejected.
func (rs *Restorer) startRollback(ctx context.Context, target *journal.Record,
	opts RollbackOptions) (rolloutstatus.Status, error) {
	// The rollback continues if the caller disconnects, so the audit log must not record that as a failure.
	ctx = context.WithoutCancel(ctx)
	waitCtx, cancel := context.WithTimeout(ctx, rollbackStartTimeout)
	defer cancel()
	recorded, result, caller := make(chan struct{}), make(chan error, 1), call.CallerOf(ctx)
	req := rollbackRequest{RollbackOptions: opts, isManual: true, onRecorded: sync.OnceFunc(func() { close(recorded) })}
	err := rs.jobs.Submit(waitCtx, func(ctx context.Context) {
		_, err := rs.awaitRollback(call.WithCaller(ctx, caller), req)
		if err != nil && ctx.Err() == nil && !errors.Is(err, ErrCannotRollBack) {
			rs.Log.Warn("cannot run a rollback", "rollout", opts.RolloutID, "error", err.Error())
		}
		result <- err
	})
	switch {
	case errors.Is(err, job.ErrTooManyJobs):
		return rolloutstatus.Status{}, fmt.Errorf("the bridge is already running %d rollbacks; try again later; %w",
			job.MaxJobs, ErrCannotRollBack)
	case err != nil:
		return rolloutstatus.Status{}, fmt.Errorf("the rollback was not started: %w", err)
	}
	select {
	case <-recorded:
	case err := <-result:
		if err != nil {
			return rolloutstatus.Status{}, err
		}
	case <-waitCtx.Done():
		return rolloutstatus.Status{}, fmt.Errorf("the rollback has not started yet, but may still start: %w", waitCtx.Err())
	}
	list, err := rs.Statuses.Rollouts(ctx, target.Row.Group, target.Row.ID, 1)
	if err == nil && len(list) == 0 {
		err = journal.ErrNotRecorded
	}
	if err != nil {
		return rolloutstatus.Status{}, fmt.Errorf("the rollback has started, but its progress cannot be read: %w", err)
	}
	return list[0], nil
}
