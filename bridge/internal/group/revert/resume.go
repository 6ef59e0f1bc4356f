package revert

import (
	"context"
	"errors"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file runs the rollbacks that no caller waits for, because the caller or its bridge has stopped.

// rollbackPollInterval is how often a bridge looks for such rollbacks.
const rollbackPollInterval = 3 * time.Second

// Run starts the automatic rollbacks of stopped and abandoned rollouts, resumes the rollbacks whose owner has
// stopped or that wait for a member, and runs the rollbacks that were requested with NoWait, until ctx is done.
func (rv *Reverter) Run(ctx context.Context) error {
	var workers errgroup.Group
	workers.Go(func() error { return rv.jobs.Run(ctx) })
	workers.Go(func() error { return rv.watchUnresolved(ctx) })

	var active sync.Map // The keys are the IDs of the rollouts that have a worker.
	for range wake.Every(ctx, rollbackPollInterval) {
		ids, err := rv.findAbandonedRollbacks(ctx)
		if err != nil && ctx.Err() == nil {
			rv.Log.Debug("failed to look for rollbacks to resume", "error", err.Error())
		}
		for _, id := range ids {
			_, hasWorker := active.LoadOrStore(id, true)
			if hasWorker {
				continue
			}
			err := rv.jobs.Submit(ctx, func(ctx context.Context) {
				defer active.Delete(id)
				rv.runAbandonedRollback(ctx, id)
			})
			if err != nil { // The next poll finds the rollback again.
				active.Delete(id)
			}
		}
	}
	return workers.Wait()
}

// findAbandonedRollbacks returns the IDs of the rollouts whose rollback has no owner.
func (rv *Reverter) findAbandonedRollbacks(ctx context.Context) (ids []string, err error) {
	if !rv.Directory.Accounts.IsComplete() {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	abandoned, err := rv.Journal.AbandonedRollbacks(ctx, abandonedRollbackTimeout)
	if err != nil {
		return nil, err
	}
	for _, row := range abandoned {
		if report := journal.DecodeRollback(row); report != nil {
			ids = append(ids, report.RolloutID)
		}
	}
	pending, err := rv.Journal.PendingRollbacks(ctx, journal.StageWaitTTL)
	for _, row := range pending {
		if journal.NeedsRollback(row) {
			ids = append(ids, row.ID)
		} else {
			err = errors.Join(err, rv.Journal.ClearPendingRollback(ctx, row.ID))
		}
	}
	return ids, err
}

// runAbandonedRollback runs the rollback of a rollout. After an error, a later poll finds the rollback again.
func (rv *Reverter) runAbandonedRollback(ctx context.Context, id string) {
	target, err := rv.Journal.FindRecord(ctx, id)
	if err == nil && hasChangesToRollBack(target) {
		_, err = rv.RollBackAutomatically(ctx, id, job.Progress{})
	}
	if err == nil || errors.Is(err, ErrDatabaseRestored) {
		timeoutCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
		defer cancel()
		err = rv.Journal.ClearPendingRollback(timeoutCtx, id)
	}
	if err != nil && ctx.Err() == nil {
		rv.Log.Warn("cannot run a rollback", "rollout", id, "error", err.Error())
		_ = backoff.Sleep(ctx, rollbackRetryTimeout) // Delay the next attempt, in case the error is permanent.
	}
}

// hasChangesToRollBack reports whether an automatic rollback applies to a rollout, which is nil if it has expired.
func hasChangesToRollBack(target *journal.Record) bool {
	if target == nil {
		return false
	}
	if journal.IsInterruptedSync(target.Row) {
		return false // Such a sync is repeated instead.
	}
	return len(target.ChangedMembers()) > 0
}
