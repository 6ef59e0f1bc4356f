package group

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/call"
)

// This file passes a requested rollback to RunRollbacks, so that the rollback outlives its request.

// rollbackStartTimeout limits how long a caller waits until its rollback is in the journal.
const rollbackStartTimeout = 45 * time.Second

var errTooManyRollbacks = fmt.Errorf("the bridge is already running %d rollbacks; try again later; %w",
	maxBackgroundRollbacks, ErrCannotRollBack)

// rollbackJob is a rollback that RunRollbacks runs on behalf of a user.
type rollbackJob struct {
	rollbackRequest

	caller call.Caller
	// result receives one value, and has room for it.
	result chan error
}

func (r *rollbackRequest) reportRecorded() {
	if r.onRecorded != nil {
		r.onRecorded()
	}
}

// startRollback returns when the rollback of target is in the journal, has ended or was rejected.
func (g *Groups) startRollback(ctx context.Context, target *journalRecord,
	opts RollbackOptions) (RolloutStatus, error) {
	// The rollback continues if the caller disconnects, so the audit log must not record that as a failure.
	ctx = context.WithoutCancel(ctx)
	waitCtx, cancel := context.WithTimeout(ctx, rollbackStartTimeout)
	defer cancel()
	recorded := make(chan struct{})
	job := rollbackJob{caller: call.CallerOf(ctx), result: make(chan error, 1), rollbackRequest: rollbackRequest{
		RollbackOptions: opts, isManual: true, onRecorded: sync.OnceFunc(func() { close(recorded) }),
	}}
	select {
	case g.rollbackJobs <- job:
	case <-waitCtx.Done():
		return RolloutStatus{}, fmt.Errorf("the rollback was not started: %w", waitCtx.Err())
	}
	select {
	case <-recorded:
	case err := <-job.result:
		if err != nil {
			return RolloutStatus{}, err
		}
	case <-waitCtx.Done():
		return RolloutStatus{}, fmt.Errorf("the rollback has not started yet, but may still start: %w", waitCtx.Err())
	}
	list, err := g.Rollouts(ctx, target.row.Group, target.row.ID, 1)
	if err == nil && len(list) == 0 {
		err = errNotInJournal
	}
	if err != nil {
		return RolloutStatus{}, fmt.Errorf("the rollback has started, but its progress cannot be read: %w", err)
	}
	return list[0], nil
}

// runRollbackJob runs a rollback to its end. If ctx ends first, any bridge resumes the rollback.
func (g *Groups) runRollbackJob(ctx context.Context, job rollbackJob) error {
	_, err := g.awaitRollback(call.WithCaller(ctx, job.caller), job.rollbackRequest)
	if err != nil && ctx.Err() == nil && !errors.Is(err, ErrCannotRollBack) {
		g.Log.Warn("cannot run a rollback", "rollout", job.RolloutID, "error", err.Error())
	}
	return err
}
