package accounts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file starts, cancels and observes returns. return_phases.go runs them.

const (
	// returnTimeout limits how long a caller waits for a return. The return continues afterward.
	returnTimeout = 5 * time.Minute
	// returnWatchInterval is how often a caller checks the in-memory state of a return.
	returnWatchInterval = 100 * time.Millisecond
)

// ErrReturnCanceled means that an agent kept an account that was about to leave the registry.
var ErrReturnCanceled = errors.New("the account was resumed in the meantime, and its agent still serves it")

// ErrReturnPending means that a caller has stopped waiting for a return.
var ErrReturnPending = errors.New("the return continues, so run the command again to wait for it")

// ReturnsToBuiltIn reports whether a built-in account would take the name of an account that is removed or explicitly
// returned.
func (r *Registry) ReturnsToBuiltIn(ctx context.Context, name string) (bool, error) {
	isReplacement, err := r.builtIn.IsReplacement(ctx, name)
	if err != nil || !isReplacement {
		return false, err
	}
	if r.opts.IsSealed == nil {
		return true, nil
	}
	isSealed, err := r.opts.IsSealed(ctx, name)
	return !isSealed, err
}

// ReturnOutcome returns the outcome of the switch for an account that has just left the registry. It returns "" for an
// account that an agent has kept, or that left without a return.
func (r *Registry) ReturnOutcome(name string) store.ReturnOutcome {
	ret := r.returnOf(name)
	isDeclaredAgain := r.Has(name) && !ret.IsPending()
	if isDeclaredAgain {
		return ""
	}
	if ret.Outcome.IsConfirmed() {
		return store.ReturnConfirmed
	}
	return ret.Outcome
}

// HasSwitched reports whether Clouddriver has stopped using the agent's account with this name.
func (r *Registry) HasSwitched(name string) bool {
	return !r.Has(name) || r.returnOf(name).Phase == store.PhaseDraining
}

// IsUnlisted reports whether Clouddriver must stop using an account whose agents still run operations.
func (r *Registry) IsUnlisted(name string) bool { return r.returnOf(name).IsUnlisted() }

// ReturnedOrUnlistedAccounts returns the accounts whose built-in definitions must not be hidden from Clouddriver.
func (r *Registry) ReturnedOrUnlistedAccounts() map[string]time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	names := maps.Clone(r.returnedAt)
	for name, ret := range r.returns {
		if ret.IsUnlisted() {
			names[name] = time.UnixMilli(ret.Since)
		}
	}
	return names
}

// Returning returns the returns that are not complete, by account. An account in PhaseSweeping has left the registry,
// and waits for Clouddriver's first poll. Since is the start of the phase. Returning reads only memory.
func (r *Registry) Returning() map[string]store.AccountReturn {
	r.mu.Lock()
	defer r.mu.Unlock()
	returning := map[string]store.AccountReturn{}
	for name, ret := range r.returns {
		isWaitingForPoll := ret.AwaitsFirstPoll() && r.accounts[name] == nil // An agent may have the account again.
		if ret.IsPending() || isWaitingForPoll {
			returning[name] = ret
		}
	}
	return returning
}

func (r *Registry) returnOf(name string) store.AccountReturn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.returns[name]
}

func (r *Registry) copyReturns() map[string]store.AccountReturn {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.returns)
}

// setReturns replaces the in-memory returns. The caller must hold r.mu.
func (r *Registry) setReturns(returns map[string]store.AccountReturn) {
	if maps.Equal(r.returns, returns) {
		return
	}
	r.returns = returns
	r.notifyChangedLocked()
	wake.Notify(r.returnsChanged)
}

// needsReturn reports whether an account cannot leave the registry immediately.
func (r *Registry) needsReturn(ctx context.Context, name string) (bool, error) {
	if err := r.pollAfter(ctx, time.Now()); err != nil || !r.Has(name) {
		return false, err
	}
	if r.returnOf(name).IsPending() {
		return true, nil
	}
	return r.ReturnsToBuiltIn(ctx, name)
}

// returnUntilPolled is like returnAccount, but also waits for Clouddriver's first poll.
func (r *Registry) returnUntilPolled(ctx context.Context, name string, cause store.ReturnCause) error {
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	if err := r.returnAccount(ctx, name, cause); err != nil {
		return err
	}
	return r.AwaitFirstPoll(ctx, name)
}

// returnAccount starts or joins the return of an account, and waits until the account has left the registry.
func (r *Registry) returnAccount(ctx context.Context, name string, cause store.ReturnCause) error {
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	if err := r.opts.Store.BeginReturn(ctx, name, cause); err != nil {
		return err
	}
	if err := r.pollAfter(ctx, time.Now()); err != nil {
		return err
	}

	for range wake.NowAndEvery(ctx, returnWatchInterval) {
		ret := r.returnOf(name)
		if ret.Phase == "" && r.Has(name) {
			return fmt.Errorf("account %q: %w", name, ErrReturnCanceled)
		}
		isDeletingRows := ret.Phase == store.PhaseSweeping && ret.Outcome == store.ReturnWithoutBuiltIn
		if !ret.IsPending() && !isDeletingRows {
			return r.builtIn.Refresh(ctx)
		}
	}
	return fmt.Errorf("account %q has not moved back to the built-in provider yet, because %s; %w", name,
		describeWait(r.returnOf(name).Phase), ErrReturnPending)
}

func describeWait(phase store.ReturnPhase) string {
	switch phase {
	case store.PhaseSwitching:
		return `Clouddriver has not confirmed the switch (run "fairlead doctor", and check Clouddriver's log)`
	case store.PhaseDraining:
		return "its agent still runs operations"
	}
	return "its cache is still being updated"
}

// cancelReturn cancels a pending Return or Remove, and reports whether there was one. The removal of a dynamic
// account cannot be canceled, because its state machine would start the removal again.
func (r *Registry) cancelReturn(ctx context.Context, name string) (bool, error) {
	for {
		returns, err := r.opts.Store.Returns(ctx)
		ret := returns[name]
		if err != nil || !ret.IsPending() || ret.Cause == store.CauseDynamicRemoval {
			return false, err
		}
		isDeleted, err := r.opts.Store.DeleteReturn(ctx, ret)
		if err != nil {
			return false, err
		}
		if isDeleted {
			return true, r.pollAfter(ctx, time.Now())
		}
	}
}
