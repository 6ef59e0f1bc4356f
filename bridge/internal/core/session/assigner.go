package session

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/session/replicas"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file distributes accounts among their replicas, following the plan that package replicas computes. Each bridge
// attaches accounts only to its own standby sessions.
//
// An account is vacant if no connected agent caches it. A vacant account is attached only if the database confirms that
// it is vacant. Any other account is attached only if its epoch has not changed since the plan was computed. A changed
// epoch means that another bridge acted first, and the session then stays on standby. Bridges therefore need no
// coordination. If their plans briefly differ, the only cost is an extra attach.

const (
	// assignInterval is how often the assigner recomputes which replica caches the accounts that have changed.
	assignInterval = 2 * time.Second
	// fallbackAttachDelay is how long an account that no agent caches waits for the replica that the plan chose. After
	// that, any standby replica may attach the account.
	fallbackAttachDelay = 5 * time.Second
)

// assigner assigns the caching of accounts to this bridge's standby sessions. Only Service.runAssigner uses it.
type assigner struct {
	service *Service
	// uncachedSince maps each account that no connected agent caches to the time at which the assigner first saw it in
	// that state.
	uncachedSince map[string]time.Time
	graph         *replicas.Graph
}

// runAssigner repeatedly computes which replica should cache each account, and attaches the accounts whose replica is
// connected to this bridge. It returns when ctx is canceled.
func (s *Service) runAssigner(ctx context.Context) {
	as := &assigner{service: s, uncachedSince: map[string]time.Time{}, graph: replicas.NewGraph()}
	s.cfg.Directory.Watch(&s.pending.assignments)
	ticker := time.NewTicker(min(s.cfg.CacheCheckInterval, assignInterval))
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
		case <-s.wakeAssigner:
		case <-due:
		}
	}
}

// reconcile computes and applies a plan for each changed component that has a standby session on this bridge. If
// accounts are reserved for disconnected agents, it returns the time until the last reservation expires. Otherwise it
// returns 0.
func (as *assigner) reconcile(ctx context.Context, now time.Time) (wait time.Duration) {
	components := slices.DeleteFunc(as.updateGraph(now), func(accounts []string) bool {
		return len(as.standbySessions(accounts)) == 0
	})
	accounts := slices.Concat(components...)
	// The directory's fences would lack the attaches that the previous plan has caused.
	fences, err := as.service.cfg.Fences.ChangedFences(ctx, store.Changes{Keys: accounts})
	if err != nil {
		as.service.pending.assignments.Add(accounts...)
		return 0 // Nothing is reassigned while the database is unavailable.
	}
	for _, component := range components {
		wait = max(wait, as.reconcileComponent(component, fences, now))
	}
	return wait
}

// updateGraph reads the sessions of the pending accounts, and returns the affected components.
func (as *assigner) updateGraph(now time.Time) [][]string {
	changed := map[string][]string{}
	for _, account := range as.service.pending.assignments.Take() {
		changed[account] = instanceIDs(as.service.cfg.Directory.Sessions(account))
		if len(changed[account]) == 0 {
			delete(as.uncachedSince, account)
		}
	}
	return as.graph.Update(changed, now)
}

// reconcileComponent is like reconcile for one component. The component stays pending while time alone can change its
// plan.
func (as *assigner) reconcileComponent(accounts []string, fences map[string]store.Fence,
	now time.Time) (wait time.Duration) {
	isNew := func(instance string) bool {
		return now.Sub(as.graph.FirstSeen(instance)) < as.service.cfg.TakeoverDelay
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
			as.service.pending.assignments.Add(account)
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
func (as *assigner) remainingGracePeriod(a replicas.Account, now time.Time) time.Duration {
	since, known := as.uncachedSince[a.Name]
	if !known {
		since = now
		as.uncachedSince[a.Name] = now
	}
	if a.HolderInstanceID == "" {
		return 0
	}
	return as.service.cfg.ReconnectGracePeriod - now.Sub(since)
}

// assignUnplannedAccounts attaches two kinds of accounts that replicas.Plan does not cover:
//   - An account that no agent caches, if the replica that the plan chose did not attach it in time.
//   - An account that the standby session's own process cached in an earlier session, which has ended.
func (as *assigner) assignUnplannedAccounts(standby map[string][]*session, fences map[string]store.Fence,
	now time.Time) {
	for account, sessions := range standby {
		since, vacant := as.uncachedSince[account]
		for _, sess := range sessions {
			isHolder := fences[account].HolderInstance == sess.InstanceID() &&
				!slices.ContainsFunc(as.service.cfg.Directory.Sessions(account), func(s *store.Agent) bool {
					return s.InstanceID == sess.InstanceID() && s.BridgeName != as.service.cfg.BridgeName
				})
			if isHolder || vacant && now.Sub(since) >= as.service.cfg.ReconnectGracePeriod+fallbackAttachDelay {
				as.assign(sess, fences[account], account, 0)
				break
			}
		}
	}
}

func (as *assigner) assign(sess *session, fence store.Fence, account string, takeoverEpoch uint64) {
	sess.log.Info("assigned the account's caching to an agent", "account", account, "agent", sess.AgentName(), "previous_holder",
		fence.HolderInstance, "previous_epoch", fence.Epoch)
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
func (as *assigner) standbySessions(accounts []string) map[string][]*session {
	standby := map[string][]*session{}
	for _, account := range accounts {
		for _, d := range as.service.declarers.find(account) {
			if !d.session.IsOnStandby(account) {
				continue
			}
			if as.service.cfg.Accounts.PauseReason(account) != "" {
				as.service.pending.assignments.Add(account)
				continue
			}
			standby[account] = append(standby[account], d.session)
		}
	}
	return standby
}

func (sess *session) IsOnStandby(account string) bool {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return !sess.draining && sess.accounts.get(account).isOnStandby
}

// releaseFencesTimeout is the timeout for the database write in releaseFences. If the write fails, other replicas wait
// for Config.ReconnectGracePeriod, as after any disconnect.
const releaseFencesTimeout = 3 * time.Second

// releaseFences records in the database that a process that has shut down cleanly no longer caches its accounts. Other
// replicas can then attach the accounts without waiting for Config.ReconnectGracePeriod.
func (sess *session) releaseFences(accounts []string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(sess.ctx), releaseFencesTimeout)
	defer cancel()
	if err := sess.service.cfg.Fences.ReleaseFences(ctx, sess.InstanceID(), accounts); err != nil {
		sess.log.Debug("failed to release the accounts of a stopped agent", "error", err)
	}
	sess.service.pending.assignments.Add(accounts...)
	wake.Notify(sess.service.wakeAssigner)
}
