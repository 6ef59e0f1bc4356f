package accounts

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

// This file runs the phases of returns. Every bridge runs every phase, so a return needs no owner and survives the loss
// of any bridge. A phase is idempotent, and only one bridge can end it.

const (
	// defaultDrainPeriod is how long an account must have no operation before its agents stop serving it. A busy
	// Clouddriver can take many seconds to send the next command of a task.
	defaultDrainPeriod = 15 * time.Second
	// drainTimeout is Clouddriver's default timeout for a command.
	drainTimeout = 10 * time.Minute
	// cleanupTimeout is how long a return waits for Clouddriver's cache cleanup, which normally takes seconds.
	cleanupTimeout = time.Minute
	// confirmationTimeout limits one wait for Clouddriver. The built-in account may be deleted in the meantime.
	confirmationTimeout = 20 * time.Second
	// phaseRetryDelay is the delay before a phase checks its condition again.
	phaseRetryDelay = time.Second
	// returnRetention is how long callers on every bridge can read the outcome of a return.
	returnRetention = 5 * time.Minute
	// maxCacheTasks limits the returns that scan or change Clouddriver's tables at a time.
	maxCacheTasks    = 4
	cacheTaskTimeout = 10 * time.Minute
)

// runReturns runs the current phase of each return in its own goroutine, until ctx is done.
func (r *Registry) runReturns(ctx context.Context) error {
	var phases sync.WaitGroup
	defer phases.Wait()
	running := map[store.AccountReturn]context.CancelFunc{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.returnsChanged:
		}

		returns := r.copyReturns()
		for ret, cancel := range running {
			if returns[ret.Account] != ret {
				cancel()
				delete(running, ret)
			}
		}
		for _, ret := range returns {
			if running[ret] == nil {
				phaseCtx, cancel := context.WithCancel(ctx)
				running[ret] = cancel
				phases.Go(func() { r.retryPhase(phaseCtx, ret) })
			}
		}
	}
}

// retryPhase runs a phase until ctx is done, which happens once a poll has seen the end of the phase.
func (r *Registry) retryPhase(ctx context.Context, ret store.AccountReturn) {
	lastError := ""
	for {
		err := r.runPhase(ctx, ret)
		if err == nil {
			err = r.pollAfter(ctx, time.Now())
		}
		if backoff.Sleep(ctx, phaseRetryDelay) != nil {
			return
		}
		if err != nil && err.Error() != lastError {
			lastError = err.Error()
			r.opts.Log.Warn("moving an account back is delayed; retrying", "account", ret.Account,
				"phase", ret.Phase, "error", err)
		}
	}
}

func (r *Registry) runPhase(ctx context.Context, ret store.AccountReturn) error {
	switch ret.Phase {
	case store.PhasePreparing:
		return r.prepareSwitch(ctx, ret)
	case store.PhaseSwitching:
		return r.confirmSwitch(ctx, ret)
	case store.PhaseDraining:
		return r.drainOperations(ctx, ret)
	case store.PhaseSweeping:
		return r.sweepRows(ctx, ret)
	case store.PhaseDone:
		return r.expireReturn(ctx, ret)
	}
	return nil // A newer bridge runs the phase.
}

func (r *Registry) advanceReturn(ctx context.Context, ret store.AccountReturn, next store.ReturnPhase) error {
	advanced, err := r.opts.Store.AdvanceReturn(ctx, ret, next)
	if advanced {
		r.opts.Log.Info("account is leaving its agent", "account", ret.Account, "cause", ret.Cause, "phase", next,
			"built_in", ret.Outcome)
	}
	return err
}

// runCacheTask runs task as one of maxCacheTasks.
func (r *Registry) runCacheTask(ctx context.Context, task func(context.Context) error) error {
	select {
	case r.cacheTaskSlots <- struct{}{}:
		defer func() { <-r.cacheTaskSlots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	ctx, cancel := context.WithTimeout(ctx, cacheTaskTimeout)
	defer cancel()
	return task(ctx)
}

// waitWhile waits until isBusy reports false, or until timeout has elapsed.
func waitWhile(ctx context.Context, timeout time.Duration, isBusy func(context.Context) (bool, error)) error {
	for start := time.Now(); time.Since(start) < timeout; {
		if busy, err := isBusy(ctx); err != nil || !busy {
			return err
		}
		if err := backoff.Sleep(ctx, phaseRetryDelay); err != nil {
			return err
		}
	}
	return nil
}

// skipSwitch continues a return in which no built-in account takes the name.
func (r *Registry) skipSwitch(ctx context.Context, ret store.AccountReturn) error {
	ret.Outcome = store.ReturnWithoutBuiltIn
	return r.advanceReturn(ctx, ret, store.PhaseDraining)
}

func (r *Registry) prepareSwitch(ctx context.Context, ret store.AccountReturn) error {
	hasBuiltIn, err := r.ReturnsToBuiltIn(ctx, ret.Account)
	if err != nil {
		return err
	}
	if !hasBuiltIn {
		return r.skipSwitch(ctx, ret)
	}

	// A running cleanup does not know the built-in account's caching agents, and would delete their rows.
	if err := waitWhile(ctx, cleanupTimeout, r.opts.Store.IsCleanupRunning); err != nil {
		return err
	}
	err = r.runCacheTask(ctx, func(ctx context.Context) error { return r.opts.Cache.RetainRows(ctx, ret.Account) })
	if err != nil {
		return err
	}
	return r.advanceReturn(ctx, ret, store.PhaseSwitching)
}

func (r *Registry) confirmSwitch(ctx context.Context, ret store.AccountReturn) error {
	hasBuiltIn, err := r.ReturnsToBuiltIn(ctx, ret.Account)
	if err != nil {
		return err
	}
	// An older bridge may have removed the account and its reservation, which says nothing about the built-in account.
	if !hasBuiltIn && r.Has(ret.Account) {
		return r.skipSwitch(ctx, ret)
	}

	waitCtx, cancel := context.WithTimeout(ctx, confirmationTimeout)
	defer cancel()
	switch err := r.waitForOwner(waitCtx, ret.Account, builtin.OwnerBuiltIn); {
	case err == nil:
		ret.Outcome = store.ReturnConfirmed
	case errors.Is(err, builtin.ErrCannotConfirm), !hasBuiltIn:
		ret.Outcome = store.ReturnUnconfirmed
	default:
		return err
	}
	return r.advanceReturn(ctx, ret, store.PhaseDraining)
}

// drainOperations waits for the tasks that still have the agent account's credentials, and then removes the account.
func (r *Registry) drainOperations(ctx context.Context, ret store.AccountReturn) error {
	// A restarted bridge waits for the whole period again, because tasks could not send commands while it was down.
	period := cmp.Or(r.opts.DrainPeriod, defaultDrainPeriod)
	if err := backoff.Sleep(ctx, period); err != nil {
		return err
	}
	if ret.Outcome != store.ReturnWithoutBuiltIn {
		err := waitWhile(ctx, drainTimeout, func(ctx context.Context) (bool, error) {
			return r.opts.Store.HasRecentOperation(ctx, ret.Account, period)
		})
		if err != nil {
			return err
		}
	}

	if ret.Cause == store.CauseDynamicRemoval && r.isInAgentConfiguration(ret.Account) {
		_, err := r.opts.Store.DeleteReturn(ctx, ret)
		return err
	}
	if ret.Cause == store.CauseExplicitReturn {
		if err := r.builtIn.RetainReservation(ctx, ret.Account); err != nil {
			return err
		}
	}
	return r.advanceReturn(ctx, ret, store.PhaseSweeping)
}

// expireReturn deletes the account's tombstone, and later the return.
func (r *Registry) expireReturn(ctx context.Context, ret store.AccountReturn) error {
	if err := backoff.Sleep(ctx, tombstoneTTL); err != nil {
		return err
	}
	if err := r.opts.Store.DeleteAccount(ctx, ret.Account); err != nil {
		return err
	}

	if err := backoff.Sleep(ctx, returnRetention); err != nil {
		return err
	}
	_, err := r.opts.Store.DeleteReturn(ctx, ret)
	return err
}
