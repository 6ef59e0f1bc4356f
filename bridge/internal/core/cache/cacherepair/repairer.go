package cacherepair

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	repairInterval = 500 * time.Millisecond
	// maxActiveRepairs keeps the queue for database connections short while thousands of accounts need a repair. A
	// repair stops counting after repairSlotTimeout, so that unreachable clusters cannot block the others.
	maxActiveRepairs  = 100
	repairSlotTimeout = 30 * time.Second
	// repairWriteTimeout limits the write that completes one repair.
	repairWriteTimeout = 10 * time.Second
)

// Session is a session of this bridge. Its lock guards its Attach values.
type Session interface {
	InstanceID() string
	ProcessID() string
	Log() *slog.Logger
	// UpdateAttach calls update under the session's lock, if the account is attached.
	UpdateAttach(account string, update func(*Attach))
	// UpdateAttaches calls update under the session's lock for each attached account, and then runs the resulting
	// actions of the state machine.
	UpdateAttaches(update func(now time.Time, machine *link.Bridge, a *Attach, progress Progress))
}

// Sessions finds the sessions of this bridge.
type Sessions interface {
	All() []Session
	// Declaring returns the sessions that declare an account.
	Declaring(account string) []Session
	// Caching returns the session that caches an account, or nil.
	Caching(account string) Session
}

// Fences records which accounts need a repair. It is implemented by store.Store, which documents the methods.
type Fences interface {
	CompleteRepair(ctx context.Context, fence store.Fence, restore int64) error
	MarkRowsLost(ctx context.Context, fence store.Fence) (bool, error)
	MarkAllRowsLost(ctx context.Context) error
	AccountsWithLostRows(ctx context.Context) (map[string]time.Time, error)
}

// Options holds the dependencies of a Repairer.
type Options struct {
	Sessions Sessions
	Fences   Fences
	// LastRestore returns when any bridge last detected a restore, in Unix milliseconds, or 0. If it is nil, nothing is
	// repaired.
	LastRestore func() int64
	// Declaration returns an account's stored declaration, or nil.
	Declaration func(account string) *linkv1.Account
	// MayReplaceBuiltIn reports whether an account may have replaced a built-in account.
	MayReplaceBuiltIn func(account string) bool
	Log               *slog.Logger
}

// Repairer runs the repairs of one bridge.
type Repairer struct {
	opts Options
	// unfinished holds the accounts that were just attached, or whose repair is unfinished.
	unfinished dirty.Set
	// losses holds the accounts that have lost rows, until their fences record the loss.
	losses     dirty.Set
	escalation escalation
	handovers  recentHandovers
}

// New returns a Repairer.
func New(opts Options) *Repairer {
	return &Repairer{opts: opts,
		escalation: escalation{recentLosses: map[string]recentLoss{}, agentMarkedAt: map[string]time.Time{}}}
}

func (r *Repairer) isEnabled() bool { return r.opts.LastRestore != nil }

// LastPollEnd returns when the last poll of the built-in account that an account has just replaced has certainly ended.
// It returns the zero time for other accounts.
func (r *Repairer) LastPollEnd(account string) time.Time { return r.handovers.lastPollEnd(account) }

// Run records losses, and starts and completes repairs, until ctx is canceled.
func (r *Repairer) Run(ctx context.Context) {
	if !r.isEnabled() {
		return
	}
	// startedAt holds the active repairs.
	startedAt := map[string]time.Time{}
	var previousRestore int64
	for range wake.Every(ctx, repairInterval) {
		r.handovers.expire(time.Now())
		if err := r.recordLosses(ctx); err != nil {
			r.opts.Log.Debug("failed to record lost cache rows", "error", err)
		}

		restore := r.opts.LastRestore()
		sessions := r.takeUnfinishedSessions()
		if restore != previousRestore {
			sessions = r.opts.Sessions.All()
			previousRestore = restore
		}
		maps.DeleteFunc(startedAt, func(_ string, at time.Time) bool { return time.Since(at) > repairSlotTimeout })
		for _, sess := range sessions {
			for _, a := range r.advance(sess, restore, startedAt) {
				delete(startedAt, a.account)
				if err := r.complete(ctx, sess, a); err != nil {
					sess.Log().Debug("failed to record a cache repair; will retry", "error", err)
					break
				}
			}
		}
	}
}

func (r *Repairer) takeUnfinishedSessions() []Session {
	sessions := map[Session]bool{}
	for _, account := range r.unfinished.Take() {
		for _, sess := range r.opts.Sessions.Declaring(account) {
			sessions[sess] = true
		}
	}
	return slices.Collect(maps.Keys(sessions))
}

// advance reattaches the accounts whose attach predates a loss, and adds them to startedAt. It returns the repairs that
// are ready to be recorded.
func (r *Repairer) advance(sess Session, restore int64, startedAt map[string]time.Time) (finished []*Attach) {
	sess.UpdateAttaches(func(now time.Time, machine *link.Bridge, a *Attach, progress Progress) {
		needsAttach := a.hasLostRows || a.restore < restore
		if needsAttach || a.isPending {
			r.unfinished.Add(a.account)
		}
		if needsAttach {
			if len(startedAt) < maxActiveRepairs {
				startedAt[a.account] = now
				machine.Fenced(now, a.account, a.epoch)
			}
			return
		}
		if a.isPending && a.confirm(now, machine, progress) {
			finished = append(finished, a)
		}
	})
	return finished
}

func (r *Repairer) complete(ctx context.Context, sess Session, a *Attach) error {
	ctx, cancel := context.WithTimeout(ctx, repairWriteTimeout)
	defer cancel()
	fence := store.Fence{Account: a.account, HolderInstance: sess.InstanceID(), Epoch: a.epoch}
	if err := r.opts.Fences.CompleteRepair(ctx, fence, a.restore); err != nil {
		return err
	}

	sess.Log().Info("cache repaired", "account", a.account)
	sess.UpdateAttach(a.account, func(current *Attach) {
		if current == a {
			a.isPending = false
			a.storedGroups = nil
		}
	})
	return nil
}
