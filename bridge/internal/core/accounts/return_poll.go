package accounts

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file decides whether Clouddriver polls a returned account again.

// unreportedPollTimeout is how long callers wait for polled rows if a plugin cannot report polls.
const unreportedPollTimeout = 30 * time.Second

// FirstPoll returns the status of Clouddriver's first poll of an account that has just left the registry. It returns ""
// unless a built-in account has taken the name.
func (r *Registry) FirstPoll(name string) builtin.PollStatus {
	ret := r.returnOf(name)
	if r.Has(name) {
		return ""
	}
	switch ret.Outcome {
	case store.ReturnPolled:
		return builtin.PollSucceeded
	case store.ReturnPollFailed:
		return builtin.PollFailed
	case store.ReturnPollDisabled:
		return builtin.PollDisabled
	case store.ReturnPollUnknown, store.ReturnUnconfirmed:
		return builtin.PollUnknown
	case store.ReturnConfirmed:
		if ret.Phase == store.PhaseDone { // The return has timed out, or an older bridge has ended it.
			return builtin.PollUnknown
		}
		return builtin.PollPending
	}
	return ""
}

// AwaitFirstPoll waits while FirstPoll is pending. After a timeout, the error wraps ErrReturnPending.
func (r *Registry) AwaitFirstPoll(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, returnTimeout)
	defer cancel()
	if r.returnOf(name).IsPending() { // Another bridge may have just removed the account.
		if err := r.pollAfter(ctx, time.Now()); err != nil {
			return err
		}
	}
	if r.FirstPoll(name) != builtin.PollPending {
		return nil
	}

	for range wake.Every(ctx, returnWatchInterval) {
		if r.Has(name) {
			return fmt.Errorf("account %q: %w", name, ErrReturnCanceled)
		}
		if r.FirstPoll(name) != builtin.PollPending {
			return nil
		}
	}
	return fmt.Errorf("built-in account %q is in use, but Clouddriver has not polled it yet, so its views are outdated "+
		"(search Clouddriver's log for the account); %w", name, ErrReturnPending)
}

// DescribeFirstPoll returns a warning unless the first poll has succeeded or no built-in account has taken the name.
func DescribeFirstPoll(status builtin.PollStatus) string {
	switch status {
	case builtin.PollFailed:
		return "Clouddriver's first poll failed, or found none of the cached resources; " +
			"check that Clouddriver can read the cluster"
	case builtin.PollDisabled:
		return "no running Clouddriver caches the account, so its views are not updated"
	case builtin.PollUnknown:
		return "Clouddriver's first poll is unconfirmed; check the account's views, and upgrade Fairlead"
	}
	return ""
}

// judgeFirstPoll returns the next outcome of a return to a built-in account. rows must be newer than reported. waited
// is the time since the account left the registry.
func judgeFirstPoll(current store.ReturnOutcome, reported builtin.PollStatus, rows cache.RetainedSweep,
	waited time.Duration) store.ReturnOutcome {
	if current == store.ReturnPolled || current == store.ReturnUnconfirmed {
		return current
	}
	hasPolledRows := rows.PolledRows > 0
	hasOnlyAgentRows := !hasPolledRows && !rows.IsComplete

	switch reported {
	case builtin.PollPending: // Any polled rows come from the account's other caching agents.
		return store.ReturnConfirmed
	case builtin.PollFailed:
		return store.ReturnPollFailed
	case builtin.PollSucceeded:
		if hasOnlyAgentRows { // Clouddriver skips the kinds that it cannot read, even if the cluster is unreachable.
			return store.ReturnPollFailed
		}
		return store.ReturnPolled
	}

	switch {
	case hasPolledRows:
		return store.ReturnPolled
	case reported == builtin.PollDisabled:
		return store.ReturnPollDisabled
	case hasOnlyAgentRows && waited < unreportedPollTimeout:
		return store.ReturnConfirmed
	}
	return store.ReturnPollUnknown
}
