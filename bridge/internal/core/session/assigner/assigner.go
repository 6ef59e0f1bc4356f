// Package assigner distributes accounts among their replicas, following the plan that package replicas computes. Each
// bridge attaches accounts only to its own standby sessions.
//
// An account is vacant if no connected agent caches it. A vacant account is attached only if the database confirms that
// it is vacant. Any other account is attached only if its epoch has not changed since the plan was computed. A changed
// epoch means that another bridge acted first, and the session then stays on standby. Bridges therefore need no
// coordination. If their plans briefly differ, the only cost is an extra attach, because the fence admits only one
// replica.
package assigner

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/dirty"
	"github.com/fairlead/fairlead/bridge/internal/core/session/replicas"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// assignInterval is how often the assigner recomputes which replica caches the accounts that have changed.
	assignInterval = 2 * time.Second
	// fallbackAttachDelay is how long an account that no agent caches waits for the replica that the plan chose. After
	// that, any standby replica may attach the account.
	fallbackAttachDelay = 5 * time.Second
)

// Session is a session of this bridge that declares an account.
type Session interface {
	InstanceID() string
	AgentName() string
	Log() *slog.Logger
	IsOnStandby(account string) bool
	// RequestAttach takes the account over from the holder of takeoverEpoch. With 0, the account must be vacant.
	RequestAttach(account string, takeoverEpoch uint64)
}

// Directory knows the sessions of all bridges. It is implemented by directory.Directory.
type Directory interface {
	Watch(changed *dirty.Set)
	Sessions(account string) []*store.Agent
}

// Fences reads the fences from the database. It is implemented by store.Store.
type Fences interface {
	ChangedFences(ctx context.Context, changes store.Changes) (map[string]store.Fence, error)
}

// Options holds the dependencies and settings of an Assigner.
type Options struct {
	BridgeName string
	Directory  Directory
	Fences     Fences
	// DeclaringSessions returns this bridge's sessions that declare an account.
	DeclaringSessions func(account string) []Session
	// PauseReason returns why an account must not be cached, or "".
	PauseReason func(account string) string
	// MaxInterval replaces assignInterval if it is shorter.
	MaxInterval time.Duration
	// ReconnectGracePeriod and TakeoverDelay are documented in session.Config.
	ReconnectGracePeriod, TakeoverDelay time.Duration
}

// Assigner assigns the caching of accounts to this bridge's standby sessions. Only Run uses uncachedSince and graph.
type Assigner struct {
	opts Options
	// pending holds the accounts that the next round visits.
	pending dirty.Set
	wakeCh  chan struct{}

	// uncachedSince maps each account that no connected agent caches to the time at which the assigner first saw it in
	// that state.
	uncachedSince map[string]time.Time
	graph         *replicas.Graph
}

// New returns an Assigner.
func New(opts Options) *Assigner {
	return &Assigner{opts: opts, wakeCh: make(chan struct{}, 1), uncachedSince: map[string]time.Time{},
		graph: replicas.NewGraph()}
}

// MarkChanged makes the next round visit accounts. It may be called under any lock.
func (as *Assigner) MarkChanged(accounts ...string) { as.pending.Add(accounts...) }

// Wake starts the next round immediately. It does not block.
func (as *Assigner) Wake() { wake.Notify(as.wakeCh) }

// Run repeatedly computes which replica should cache each account, and attaches the accounts whose replica is connected
// to this bridge. It returns when ctx is canceled.
func (as *Assigner) Run(ctx context.Context) {
	as.opts.Directory.Watch(&as.pending)
	ticker := time.NewTicker(min(as.opts.MaxInterval, assignInterval))
	defer ticker.Stop()
	for {
		var due <-chan time.Time
		if wait := as.reconcile(ctx, time.Now()); wait > 0 {
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-as.wakeCh:
		case <-due:
		}
	}
}

// reconcile computes and applies a plan for each changed component that has a standby session on this bridge. If
// accounts are reserved for disconnected agents, it returns the time until the last reservation expires. Otherwise it
// returns 0.
func (as *Assigner) reconcile(ctx context.Context, now time.Time) (wait time.Duration) {
	components := slices.DeleteFunc(as.updateGraph(now), func(accounts []string) bool {
		return len(as.standbySessions(accounts)) == 0
	})
	accounts := slices.Concat(components...)
	// The directory's fences would lack the attaches that the previous plan has caused.
	fences, err := as.opts.Fences.ChangedFences(ctx, store.Changes{Keys: accounts})
	if err != nil {
		as.pending.Add(accounts...)
		return 0 // Nothing is reassigned while the database is unavailable.
	}
	for _, component := range components {
		wait = max(wait, as.reconcileComponent(component, fences, now))
	}
	return wait
}

// updateGraph reads the sessions of the pending accounts, and returns the affected components.
func (as *Assigner) updateGraph(now time.Time) [][]string {
	changed := map[string][]string{}
	for _, account := range as.pending.Take() {
		changed[account] = instanceIDs(as.opts.Directory.Sessions(account))
		if len(changed[account]) == 0 {
			delete(as.uncachedSince, account)
		}
	}
	return as.graph.Update(changed, now)
}

// reconcileComponent is like reconcile for one component. The component stays pending while time alone can change its
// plan.
func (as *Assigner) reconcileComponent(accounts []string, fences map[string]store.Fence,
	now time.Time) (wait time.Duration) {
	isNew := func(instance string) bool {
		return now.Sub(as.graph.FirstSeen(instance)) < as.opts.TakeoverDelay
	}
	var planInput []replicas.Account
	for _, account := range accounts {
		a := replicas.Account{Name: account, ReplicaInstanceIDs: as.graph.Replicas(account),
			HolderInstanceID: fences[account].HolderInstance}
		isCached := slices.Contains(a.ReplicaInstanceIDs, a.HolderInstanceID)
		if isCached {
			delete(as.uncachedSince, account)
		} else if remaining := as.remainingGracePeriod(a, now); remaining > 0 {
			wait = max(wait, remaining)
			a.ReservedForHolder = true
		}
		mayRebalanceLater := len(accounts) > 1 && slices.ContainsFunc(a.ReplicaInstanceIDs, isNew)
		if !isCached || mayRebalanceLater {
			as.pending.Add(account)
		}
		planInput = append(planInput, a)
	}

	standby := as.standbySessions(accounts)
	plan := replicas.Plan(planInput, func(instance string) bool { return !isNew(instance) })
	for _, m := range plan {
		for _, sess := range standby[m.Account] {
			if sess.InstanceID() == m.To {
				takeoverEpoch := fences[m.Account].Epoch
				if m.From == "" {
					takeoverEpoch = 0 // With 0, the attach succeeds only if no agent caches the account.
				}
				as.assign(sess, fences[m.Account], m.Account, takeoverEpoch)
				delete(standby, m.Account)
				break
			}
		}
	}
	as.assignUnplannedAccounts(standby, fences, now)
	return wait
}

// remainingGracePeriod returns how much longer an account stays reserved for the disconnected process that last cached
// it. The account is reserved because only that process can resume caching without a resync.
func (as *Assigner) remainingGracePeriod(a replicas.Account, now time.Time) time.Duration {
	since, known := as.uncachedSince[a.Name]
	if !known {
		since = now
		as.uncachedSince[a.Name] = now
	}
	if a.HolderInstanceID == "" {
		return 0
	}
	return as.opts.ReconnectGracePeriod - now.Sub(since)
}

// assignUnplannedAccounts attaches two kinds of accounts that replicas.Plan does not cover:
//   - An account that no agent caches, if the replica that the plan chose did not attach it in time.
//   - An account that the standby session's own process cached in an earlier session, which has ended.
func (as *Assigner) assignUnplannedAccounts(standby map[string][]Session, fences map[string]store.Fence,
	now time.Time) {
	for account, sessions := range standby {
		since, vacant := as.uncachedSince[account]
		for _, sess := range sessions {
			isOnOtherBridge := slices.ContainsFunc(as.opts.Directory.Sessions(account), func(s *store.Agent) bool {
				return s.InstanceID == sess.InstanceID() && s.BridgeName != as.opts.BridgeName
			})
			isHolder := fences[account].HolderInstance == sess.InstanceID() && !isOnOtherBridge
			isOverdue := vacant && now.Sub(since) >= as.opts.ReconnectGracePeriod+fallbackAttachDelay
			if isHolder || isOverdue {
				as.assign(sess, fences[account], account, 0)
				break
			}
		}
	}
}

func (as *Assigner) assign(sess Session, fence store.Fence, account string, takeoverEpoch uint64) {
	sess.Log().Info("assigned the account's caching to an agent", "account", account, "agent", sess.AgentName(),
		"previous_holder", fence.HolderInstance, "previous_epoch", fence.Epoch)
	sess.RequestAttach(account, takeoverEpoch)
}

// instanceIDs returns the sorted, distinct instance IDs of sessions.
func instanceIDs(sessions []*store.Agent) []string {
	list := make([]string, 0, len(sessions))
	for _, s := range sessions {
		list = append(list, s.InstanceID)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// standbySessions returns the standby sessions of those accounts that can be attached. A paused account stays pending,
// because nothing reports the end of a pause.
func (as *Assigner) standbySessions(accounts []string) map[string][]Session {
	standby := map[string][]Session{}
	for _, account := range accounts {
		for _, sess := range as.opts.DeclaringSessions(account) {
			if !sess.IsOnStandby(account) {
				continue
			}
			if as.opts.PauseReason(account) != "" {
				as.pending.Add(account)
				continue
			}
			standby[account] = append(standby[account], sess)
		}
	}
	return standby
}
