package accounts

import (
	"context"
	"errors"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// expiryInterval is how often a bridge checks for expired accounts.
	expiryInterval = time.Minute
	// expiryWarmupPeriod is how long a bridge must have seen no outage before it removes expired accounts. It gives
	// agents and other bridges time to reconnect.
	expiryWarmupPeriod = time.Hour
	// outageOnsetPeriod is the time within which an outage disconnects its accounts.
	outageOnsetPeriod = 5 * time.Minute
	// minOutageAccounts is how many accounts must disconnect together to suggest an outage, if others are connected.
	minOutageAccounts = 3
)

// Retention returns how long an account may be disconnected before it is removed. Zero means never.
func (r *Registry) Retention(name string) time.Duration {
	return r.retention(name, r.Declaration(name))
}

// retention implements Retention. stored is the account's declaration, or nil.
func (r *Registry) retention(name string, stored *linkv1.Account) time.Duration {
	if decision.HasInheritedLimits(stored) {
		return 0 // The agent could return after a restart, and declare the account without them.
	}
	policy := r.policyFor(name)
	retention := ptr.Deref(policy.RemoveAfter, r.opts.DisconnectedRetention)
	if retention <= 0 {
		return 0
	}
	return max(retention, policy.ReplaceAfter) // A removal frees the name for any agent.
}

// removeExpired removes accounts that have been disconnected for longer than their retention.
func (r *Registry) removeExpired(ctx context.Context) error {
	if !r.hasExpiringAccount() {
		return nil
	}
	restoredAt, err := r.opts.Store.LastLoss(ctx)
	if err != nil {
		return err
	}
	r.mu.Lock()
	r.restoredAt = time.UnixMilli(restoredAt)
	r.mu.Unlock()

	// The state in memory may be stale if this process or the database was suspended.
	now, err := r.refreshLiveness(ctx)
	if err != nil {
		return err
	}
	expired := slices.DeleteFunc(r.expiredAccounts(now), r.isAwaitingApproval)
	return forEach(ctx, expired, func(ctx context.Context, name string) error {
		if r.opts.Directory.IsServed(name) || !r.Has(name) {
			return nil // Meanwhile, the agent has returned, or another bridge has removed the account.
		}
		keptReason, err := r.RemoveUnlessShared(ctx, name)
		if keptReason != "" || r.Has(name) {
			return err
		}
		// After an error, the account is gone nevertheless, and resumeRemovals deletes the remaining rows.
		return errors.Join(err, r.recordExpiry(ctx, name))
	})
}

// recordExpiry logs and audits the removal of an expired account.
func (r *Registry) recordExpiry(ctx context.Context, name string) error {
	retention := r.Retention(name).String()
	r.opts.Log.Warn("removed account: disconnected for longer than removeAfter", "account", name, "after", retention)
	return r.opts.Store.AddAuditEntry(ctx, store.AuditEntry{
		Actor:       "fairlead",
		Bridge:      truncate.Text(r.opts.BridgeName, 190),
		Action:      "account.expire",
		Target:      name,
		Detail:      "removeAfter=" + retention,
		Outcome:     "ok",
		OutcomeCode: reasoncode.Succeeded,
	})
}

// hasExpiringAccount reports whether a disconnected account has a retention.
func (r *Registry) hasExpiringAccount() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name, a := range r.accounts {
		if !r.opts.Directory.IsServed(name) && r.retention(name, a.Declaration) > 0 {
			return true
		}
	}
	return false
}

// expiredAccounts returns the sorted names of the accounts that have been disconnected for longer than their retention.
func (r *Registry) expiredAccounts(now time.Time) []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.loaded {
		return nil
	}
	disconnected := r.disconnectedAccounts()
	if isOutage(disconnected, len(r.accounts)) {
		r.recordOutage(now, len(disconnected))
		return nil
	}

	stableFor := now.Sub(latest(r.opts.Directory.PollingSince(), r.outageSeenAt))
	var names []string
	for name, since := range disconnected {
		retention := r.retention(name, r.accounts[name].Declaration)
		if retention == 0 || since.IsZero() {
			continue
		}
		warmup := max(min(expiryWarmupPeriod, retention), decision.MaxReconnectDelay)
		// A restore also reverts the last-seen times.
		if stableFor >= warmup && now.Sub(latest(since, r.restoredAt)) > retention {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// disconnectedAccounts returns the result of disconnectedSince for each account that lacks an agent and needs one. The
// caller must hold r.mu.
func (r *Registry) disconnectedAccounts() map[string]time.Time {
	disconnected := map[string]time.Time{}
	for name, a := range r.accounts {
		_, isReturned := r.returnedAt[name]
		if !isReturned && !r.removalsInProgress[name] && !r.accountWithSessions(a).IsConnected() {
			disconnected[name] = r.disconnectedSince(a)
		}
	}
	return disconnected
}

// isOutage reports whether the accounts were more likely disconnected by a common cause, such as a failed load balancer
// or a revoked token, than by the deletion of their clusters.
func isOutage(disconnected map[string]time.Time, total int) bool {
	if total > 1 && len(disconnected) == total {
		return true
	}

	var times []time.Time
	for _, since := range disconnected {
		if !since.IsZero() {
			times = append(times, since)
		}
	}
	slices.SortFunc(times, time.Time.Compare)
	majority := max(total/2+1, minOutageAccounts)
	for first := 0; first+majority <= len(times); first++ {
		if times[first+majority-1].Sub(times[first]) <= outageOnsetPeriod {
			return true
		}
	}
	return false
}

// recordOutage restarts the warmup period, and logs the start of an outage. The caller must hold r.mu.
func (r *Registry) recordOutage(now time.Time, disconnected int) {
	if now.Sub(r.outageSeenAt) > expiryWarmupPeriod {
		r.opts.Log.Warn("removeAfter is suspended, because most accounts are disconnected; "+
			"if their clusters were deleted, run `fairlead account remove NAME --yes`",
			"disconnected", disconnected, "accounts", len(r.accounts))
	}
	r.outageSeenAt = now
}
