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
	// idleSweepInterval replaces sweepInterval for an account that was not polled within remainingPollsTimeout.
	idleSweepInterval = time.Minute
	// remainingPollsTimeout is how long after an account's first poll its other caching agents have to finish. What
	// they have not polled by then is a namespace or kind that the built-in account does not cache.
	remainingPollsTimeout = 10 * time.Minute
	// firstPollTimeout is how long the rows of an account are kept if Clouddriver writes none.
	firstPollTimeout = 24 * time.Hour
)

// sweepRows deletes the rows of an account that has left the registry.
func (r *Registry) sweepRows(ctx context.Context, ret store.AccountReturn) error {
	if ret.Outcome == store.ReturnWithoutBuiltIn {
		if err := r.deleteAllRows(ctx, ret.Account); err != nil {
			return err
		}
		return r.advanceReturn(ctx, ret, store.PhaseDone)
	}

	start := time.UnixMilli(ret.Since)
	deadline := start.Add(firstPollTimeout)
	var state cache.RetainedSweep
	for {
		wasPolled := state.PolledRows > 0
		err := r.runCacheTask(ctx, func(ctx context.Context) (err error) {
			state, err = r.sweepOnce(ctx, ret.Account, state, deadline)
			return err
		})
		if err != nil {
			return err
		}
		if state.IsComplete {
			return r.advanceReturn(ctx, ret, store.PhaseDone)
		}

		isPolled := state.PolledRows > 0
		if isPolled && !wasPolled {
			deadline = time.Now().Add(remainingPollsTimeout)
		}
		interval := sweepInterval
		if !isPolled && time.Since(start) > remainingPollsTimeout {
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
	fence, isVacant, err := r.opts.Store.VacantFence(ctx, name)
	if err != nil {
		return previous, err
	}
	if !isVacant { // An agent has the account again, and resyncs its rows.
		return cache.RetainedSweep{IsComplete: true}, nil
	}
	if time.Now().After(deadline) {
		return cache.RetainedSweep{IsComplete: true}, r.opts.Cache.DeleteRetainedRows(ctx, fence)
	}
	return r.opts.Cache.SweepRetainedRows(ctx, fence, previous)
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
