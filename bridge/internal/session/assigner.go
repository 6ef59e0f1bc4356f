package session

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/session/replicas"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file distributes accounts among their replicas (see package replicas). Each bridge acts only on its own standby
// sessions, and attaches the accounts that the plan assigns to them. A vacant account is attached if the database
// confirms that it is vacant. Any other account is attached only if its fence still has the epoch on which the plan was
// based. If the fence has changed, another bridge acted first, and the session stays on standby. Bridges therefore need
// no coordination, and a brief disagreement costs only an attach.

const (
	// assignInterval is how often a plan is computed while sessions are on standby.
	assignInterval = 2 * time.Second
	// fallbackDelay is how long a vacant account waits for its planned replica before any standby replica may attach
	// it.
	fallbackAttachDelay = 5 * time.Second
	// processRetention is how long a disconnected process is remembered. If it reconnects later, it counts as new.
	processRetention = time.Minute
)

// assigner holds the state that is carried from one plan to the next. Only Service.runAssigner uses it.
type assigner struct {
	service *Service
	// vacantSince records since when each account has been without a connected holder.
	vacantSince map[string]time.Time
	// serving holds the sessions that serve each account at the directory's generation. It was last confirmed at
	// refreshedAt.
	sessionsByAccount   map[string][]*store.Agent
	directoryGeneration uint64
	refreshedAt         time.Time
	// firstSeen records when each process was first seen. lastSeen records when each disconnected process was last
	// seen.
	firstSeen, lastSeen map[string]time.Time
}

// runAssigner computes plans and applies this bridge's part of them until ctx is canceled.
func (s *Service) runAssigner(ctx context.Context) {
	as := &assigner{service: s, vacantSince: map[string]time.Time{}, firstSeen: map[string]time.Time{},
		lastSeen: map[string]time.Time{}}
	ticker := time.NewTicker(min(s.cfg.CheckInterval, assignInterval))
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

// reconcile computes and applies one plan. It returns the delay until reserved accounts need another plan, or 0 if no
// account is reserved.
func (as *assigner) reconcile(ctx context.Context, now time.Time) (wait time.Duration) {
	as.refreshSessions(now)
	serving := as.sessionsByAccount
	for account := range as.vacantSince {
		if len(serving[account]) == 0 {
			delete(as.vacantSince, account)
		}
	}
	standby := as.service.standbySessions()
	for account := range standby {
		if as.service.pauseReason(account) != "" {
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
		a := replicas.Account{Name: account, Replicas: instanceIDs(sessions), Holder: fences[account].Holder}
		if slices.Contains(a.Replicas, a.Holder) {
			delete(as.vacantSince, account)
		} else if remaining := as.remainingGracePeriod(a, now); remaining > 0 {
			wait = max(wait, remaining)
			a.Reserved = true
		}
		planInput = append(planInput, a)
	}
	plan := replicas.Plan(planInput, func(instance string) bool {
		return now.Sub(as.firstSeen[instance]) >= as.service.cfg.SettleDelay
	})
	for _, m := range plan {
		for _, sess := range standby[m.Account] {
			if sess.instanceID() == m.To {
				takeoverEpoch := fences[m.Account].Epoch
				if m.From == "" {
					takeoverEpoch = 0 // The database verifies that the account is vacant.
				}
				as.assign(sess, fences[m.Account], m.Account, takeoverEpoch)
				delete(standby, m.Account)
				break
			}
		}
	}
	as.assignOrphans(standby, serving, fences, now)
	return wait
}

// refreshServing reloads which sessions serve which accounts, but only if the directory has changed. There are
// thousands of accounts, and they often stay unchanged for hours.
func (as *assigner) refreshSessions(now time.Time) {
	// Read the generation first, so that the next call sees a concurrent change.
	generation := as.service.cfg.Directory.Generation()
	if as.sessionsByAccount == nil || generation != as.directoryGeneration {
		as.sessionsByAccount, as.directoryGeneration = as.service.cfg.Directory.SessionsByAccount(), generation
		as.trackProcesses(now)
	}
	as.refreshedAt = now
}

// trackProcesses updates firstSeen and lastSeen from the connected processes.
func (as *assigner) trackProcesses(now time.Time) {
	connected := map[string]bool{}
	for _, sessions := range as.sessionsByAccount {
		for _, s := range sessions {
			connected[s.Instance] = true
		}
	}
	for instance := range as.firstSeen {
		since, disconnected := as.lastSeen[instance]
		switch {
		case disconnected && now.Sub(since) > processRetention:
			delete(as.firstSeen, instance)
			delete(as.lastSeen, instance)
		case connected[instance]:
			delete(as.lastSeen, instance)
		case !disconnected:
			as.lastSeen[instance] = as.refreshedAt
		}
	}
	for instance := range connected {
		if _, known := as.firstSeen[instance]; !known {
			as.firstSeen[instance] = now
		}
	}
}

// remainingGrace returns how much longer an account stays reserved for its holder. Only that process can resume without
// a resync.
func (as *assigner) remainingGracePeriod(a replicas.Account, now time.Time) time.Duration {
	since, known := as.vacantSince[a.Name]
	if !known {
		since = now
		as.vacantSince[a.Name] = now
	}
	if a.Holder == "" {
		return 0
	}
	return as.service.cfg.GracePeriod - now.Sub(since)
}

// assignOrphans attaches the accounts that the plan misses: vacant accounts that their planned replica did not attach,
// and accounts held by an ended session of the same process.
func (as *assigner) assignOrphans(standby map[string][]*session, serving map[string][]*store.Agent,
	fences map[string]store.Fence, now time.Time) {
	for account, sessions := range standby {
		since, vacant := as.vacantSince[account]
		for _, sess := range sessions {
			isHolder := fences[account].Holder == sess.instanceID() &&
				!slices.ContainsFunc(serving[account], func(s *store.Agent) bool {
					return s.Instance == sess.instanceID() && s.Bridge != as.service.cfg.Bridge
				})
			if isHolder || vacant && now.Sub(since) >= as.service.cfg.GracePeriod+fallbackAttachDelay {
				as.assign(sess, fences[account], account, 0)
				break
			}
		}
	}
}

func (as *assigner) assign(sess *session, fence store.Fence, account string, takeoverEpoch uint64) {
	sess.log.Info("assigned the account's caching to an agent", "account", account, "agent", sess.agentName(), "previous_holder",
		fence.Holder, "previous_epoch", fence.Epoch)
	sess.grantAttach(account, takeoverEpoch)
}

// instanceIDs returns the sorted, distinct instance IDs of sessions.
func instanceIDs(sessions []*store.Agent) []string {
	list := make([]string, 0, len(sessions))
	for _, s := range sessions {
		list = append(list, s.Instance)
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

// vacateTimeout bounds the write that releases a stopped process's accounts. If the write fails, other replicas wait
// for the grace period, as after any disconnect.
const releaseFencesTimeout = 3 * time.Second

// vacate releases the accounts of a process that has shut down cleanly, so that other replicas need not wait for the
// grace period.
func (sess *session) releaseFences(accounts []string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(sess.ctx), releaseFencesTimeout)
	defer cancel()
	if err := sess.service.cfg.Fences.ReleaseFences(ctx, sess.instanceID(), accounts); err != nil {
		sess.log.Debug("failed to release the accounts of a stopped agent", "error", err)
	}
	wake.Notify(sess.service.wakeAssigner)
}
