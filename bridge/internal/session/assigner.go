package session

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/session/replicas"
	"github.com/fairlead/fairlead/bridge/internal/store"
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
	// assignInterval is how often the assigner recomputes which replica caches each account, while any session is on
	// standby.
	assignInterval = 2 * time.Second
	// fallbackAttachDelay is how long an account that no agent caches waits for the replica that the plan chose. After
	// that, any standby replica may attach the account.
	fallbackAttachDelay = 5 * time.Second
	// processRetention is how long a disconnected process is remembered. If it reconnects later, it counts as new.
	processRetention = time.Minute
)

// assigner assigns the caching of accounts to this bridge's standby sessions. Only Service.runAssigner uses it.
type assigner struct {
	service *Service
	// uncachedSince maps each account that no connected agent caches to the time at which the assigner first saw it in
	// that state.
	uncachedSince map[string]time.Time
	// sessionsByAccount is a copy of the directory's sessions, taken at directoryGeneration. refreshedAt is when the
	// copy was last checked against the directory.
	sessionsByAccount   map[string][]*store.Agent
	directoryGeneration uint64
	refreshedAt         time.Time
	// processFirstSeen records when each process was first seen. processLastSeen records when each disconnected process
	// was last seen.
	processFirstSeen, processLastSeen map[string]time.Time
}

// runAssigner repeatedly computes which replica should cache each account, and attaches the accounts whose replica is
// connected to this bridge. It returns when ctx is canceled.
func (s *Service) runAssigner(ctx context.Context) {
	as := &assigner{service: s, uncachedSince: map[string]time.Time{}, processFirstSeen: map[string]time.Time{},
		processLastSeen: map[string]time.Time{}}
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

// reconcile computes and applies one plan. If accounts are reserved for disconnected agents, it returns the time until
// the last reservation expires. Otherwise it returns 0.
func (as *assigner) reconcile(ctx context.Context, now time.Time) (wait time.Duration) {
	as.refreshSessions(now)
	serving := as.sessionsByAccount
	maps.DeleteFunc(as.uncachedSince, func(account string, _ time.Time) bool { return len(serving[account]) == 0 })
	standby := as.service.standbySessions()
	for account := range standby {
		if as.service.cfg.Accounts.PauseReason(account) != "" {
			delete(standby, account)
		}
	}
	if len(standby) == 0 {
		return 0
	}
	fences, err := as.service.cfg.Fences.Fences(ctx)
	if err != nil {
		return 0 // Nothing is reassigned while the database is unavailable.
	}
	var planInput []replicas.Account
	for account, sessions := range serving {
		a := replicas.Account{Name: account, ReplicaInstanceIDs: instanceIDs(sessions),
			HolderInstanceID: fences[account].HolderInstance}
		if slices.Contains(a.ReplicaInstanceIDs, a.HolderInstanceID) {
			delete(as.uncachedSince, account)
		} else if remaining := as.remainingGracePeriod(a, now); remaining > 0 {
			wait = max(wait, remaining)
			a.ReservedForHolder = true
		}
		planInput = append(planInput, a)
	}
	plan := replicas.Plan(planInput, func(instance string) bool {
		return now.Sub(as.processFirstSeen[instance]) >= as.service.cfg.TakeoverDelay
	})
	for _, m := range plan {
		for _, sess := range standby[m.Account] {
			if sess.instanceID() == m.To {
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
	as.assignUnplannedAccounts(standby, serving, fences, now)
	return wait
}

// refreshSessions reloads sessionsByAccount, but only if the directory has changed. There are thousands of accounts,
// and they often stay unchanged for hours.
func (as *assigner) refreshSessions(now time.Time) {
	// Read the generation before the sessions. If the directory changes between the two reads, the next refresh sees a
	// newer generation and reloads the sessions.
	generation := as.service.cfg.Directory.Generation()
	if as.sessionsByAccount == nil || generation != as.directoryGeneration {
		as.sessionsByAccount, as.directoryGeneration = as.service.cfg.Directory.SessionsByAccount(), generation
		as.trackProcesses(now)
	}
	as.refreshedAt = now
}

// trackProcesses updates processFirstSeen and processLastSeen from the connected processes.
func (as *assigner) trackProcesses(now time.Time) {
	connected := map[string]bool{}
	for _, sessions := range as.sessionsByAccount {
		for _, s := range sessions {
			connected[s.InstanceID] = true
		}
	}
	for instance := range as.processFirstSeen {
		since, disconnected := as.processLastSeen[instance]
		switch {
		case disconnected && now.Sub(since) > processRetention:
			delete(as.processFirstSeen, instance)
			delete(as.processLastSeen, instance)
		case connected[instance]:
			delete(as.processLastSeen, instance)
		case !disconnected:
			as.processLastSeen[instance] = as.refreshedAt
		}
	}
	for instance := range connected {
		if _, known := as.processFirstSeen[instance]; !known {
			as.processFirstSeen[instance] = now
		}
	}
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
func (as *assigner) assignUnplannedAccounts(standby map[string][]*session, serving map[string][]*store.Agent,
	fences map[string]store.Fence, now time.Time) {
	for account, sessions := range standby {
		since, vacant := as.uncachedSince[account]
		for _, sess := range sessions {
			isHolder := fences[account].HolderInstance == sess.instanceID() &&
				!slices.ContainsFunc(serving[account], func(s *store.Agent) bool {
					return s.InstanceID == sess.instanceID() && s.BridgeName != as.service.cfg.BridgeName
				})
			if isHolder || vacant && now.Sub(since) >= as.service.cfg.ReconnectGracePeriod+fallbackAttachDelay {
				as.assign(sess, fences[account], account, 0)
				break
			}
		}
	}
}

func (as *assigner) assign(sess *session, fence store.Fence, account string, takeoverEpoch uint64) {
	sess.log.Info("assigned the account's caching to an agent", "account", account, "agent", sess.agentName(), "previous_holder",
		fence.HolderInstance, "previous_epoch", fence.Epoch)
	sess.requestAttach(account, takeoverEpoch)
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

// standbySessions returns the standby sessions by account.
func (s *Service) standbySessions() map[string][]*session {
	list := map[string][]*session{}
	for _, sess := range s.allSessions() {
		sess.mu.Lock()
		if !sess.draining {
			for account := range sess.standbyAccounts {
				list[account] = append(list[account], sess)
			}
		}
		sess.mu.Unlock()
	}
	return list
}

// releaseFencesTimeout is the timeout for the database write in releaseFences. If the write fails, other replicas wait
// for Config.ReconnectGracePeriod, as after any disconnect.
const releaseFencesTimeout = 3 * time.Second

// releaseFences records in the database that a process that has shut down cleanly no longer caches its accounts. Other
// replicas can then attach the accounts without waiting for Config.ReconnectGracePeriod.
func (sess *session) releaseFences(accounts []string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(sess.ctx), releaseFencesTimeout)
	defer cancel()
	if err := sess.service.cfg.Fences.ReleaseFences(ctx, sess.instanceID(), accounts); err != nil {
		sess.log.Debug("failed to release the accounts of a stopped agent", "error", err)
	}
	wake.Notify(sess.service.wakeAssigner)
}
