package accounts

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// sweepInterval is the time between two sweeps. A poll that has written no row for this long has finished.
	sweepInterval = 5 * time.Second
	// idleSweepInterval replaces sweepInterval after remainingPollsTimeout.
	idleSweepInterval = time.Minute
	// remainingPollsTimeout is how long after an account's first poll its other caching agents have to finish. What
	// they have not polled by then is a namespace or kind that the built-in account does not cache.
	remainingPollsTimeout = 10 * time.Minute
	// firstPollTimeout is how long the rows of an account are kept if Clouddriver writes none.
	firstPollTimeout = 24 * time.Hour
)

// sweepRows deletes the rows of an account that has left the registry, and records Clouddriver's first poll.
func (r *Registry) sweepRows(ctx context.Context, ret store.AccountReturn) error {
	if ret.Outcome == store.ReturnWithoutBuiltIn {
		if err := r.deleteAllRows(ctx, ret.Account); err != nil {
			return err
		}
		return r.advanceReturn(ctx, ret, store.PhaseDone)
	}

	start := time.UnixMilli(ret.Since)
	deadline := start.Add(firstPollTimeout)
	var rows cache.RetainedSweep
	for {
		reported, err := r.builtIn.PollStatus(ctx, ret.Account)
		if err != nil {
			return err
		}
		hadPolledRows := rows.PolledRows > 0
		if rows, err = r.sweepOnce(ctx, ret.Account, rows, deadline); err != nil {
			return err
		}

		isAbandoned := r.Has(ret.Account) || time.Now().After(deadline)
		outcome := judgeFirstPoll(ret.Outcome, reported, rows, time.Since(start))
		if outcome != ret.Outcome && !isAbandoned {
			return r.opts.Store.RecordFirstPoll(ctx, ret, outcome) // The phase then runs again.
		}
		expectsPoll := outcome == store.ReturnConfirmed || outcome == store.ReturnPollFailed
		canEnd := isAbandoned || !expectsPoll
		if rows.IsComplete && canEnd {
			return r.advanceReturn(ctx, ret, store.PhaseDone)
		}

		hasPolledRows := rows.PolledRows > 0
		if hasPolledRows && !hadPolledRows && !expectsPoll {
			deadline = time.Now().Add(remainingPollsTimeout)
		}
		interval := sweepInterval
		if time.Since(start) > remainingPollsTimeout {
			interval = idleSweepInterval
		}
		if err := backoff.Sleep(ctx, interval); err != nil {
			return err
		}
	}
}

// sweepOnce deletes the agent's rows that polls have replaced. After the deadline, it deletes the others too.
func (r *Registry) sweepOnce(ctx context.Context, name string, previous cache.RetainedSweep,
	deadline time.Time) (cache.RetainedSweep, error) {
	result := cache.RetainedSweep{IsComplete: true}
	err := r.runCacheTask(ctx, func(ctx context.Context) error {
		fence, isVacant, err := r.opts.Store.VacantFence(ctx, name)
		if err != nil || !isVacant { // An agent that has the account again resyncs its rows.
			return err
		}
		if time.Now().After(deadline) {
			return r.opts.Cache.DeleteRetainedRows(ctx, fence)
		}
		result, err = r.opts.Cache.SweepRetainedRows(ctx, fence, previous)
		return err
	})
	return result, err
}

// deleteAllRows deletes the rows of an account whose name nobody has taken.
func (r *Registry) deleteAllRows(ctx context.Context, name string) error {
	return r.runCacheTask(ctx, func(ctx context.Context) error {
		fence, isVacant, err := r.opts.Store.VacantFence(ctx, name)
		if err != nil || !isVacant {
			return err
		}
		return r.opts.Cache.DeleteAllRows(ctx, fence)
	})
}
