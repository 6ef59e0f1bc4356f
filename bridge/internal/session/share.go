package session

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/session/replicas"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/wake"
)

// This file gives each of an account's replicas its share (package replicas). A bridge looks after the sessions of its
// own that stand by: what the plan gives to one of them it attaches: a vacant account if the database agrees that it
// is, another one over the epoch that the plan was made of. If the fence has moved on meanwhile, the plan of another
// bridge came first, and the session stands by as before. So every bridge does its part alone, and what two of them see
// differently for a moment costs an attach.

const (
	// shareInterval is how often plans are made while sessions stand by.
	assignInterval = 2 * time.Second
	// strayed is how long a vacant account waits for the replica that the plan gives it to, before any that stands by
	// may have it.
	fallbackDelay = 5 * time.Second
	// forgotten is after how long a process that has gone and comes again is a new one.
	processRetention = time.Minute
)

// sharing is what plans need to know of the past. It belongs to Service.share.
type assigner struct {
	service *Service
	// vacant accounts have a holder that is not there; since when.
	vacantSince map[string]time.Time
	// serving is who serves what at that generation of the directory, as it still was at looked.
	serving     map[string][]*store.Agent
	generation  uint64
	refreshedAt time.Time
	// first is when processes were seen first, gone when those were seen last that have gone.
	firstSeen, lastSeen map[string]time.Time
}

// share makes plans and does this bridge's part of them until ctx ends.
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

// pass makes a plan and has it done. It returns when the next one is due before its turn; 0: none is.
func (as *assigner) reconcile(ctx context.Context, now time.Time) (wait time.Duration) {
	as.refreshServing(now)
	serving := as.serving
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
		return 0 // nothing moves while the database cannot be asked
	}
	var planInput []replicas.Account
	for account, sessions := range serving {
		a := replicas.Account{Name: account, Replicas: instanceIDs(sessions), Holder: fences[account].Holder}
		if slices.Contains(a.Replicas, a.Holder) {
			delete(as.vacantSince, account)
		} else if remaining := as.remainingGrace(a, now); remaining > 0 {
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
				displaceEpoch := fences[m.Account].Epoch
				if m.From == "" {
					displaceEpoch = 0 // the database knows whether that is so
				}
				as.assign(sess, fences[m.Account], m.Account, displaceEpoch)
				delete(standby, m.Account)
				break
			}
		}
	}
	as.assignOrphans(standby, serving, fences, now)
	return wait
}

// look reads who serves what, if that has changed. Nothing changes for hours, and there are thousands.
func (as *assigner) refreshServing(now time.Time) {
	generation := as.service.cfg.Directory.Generation() // first: what changes after the list was made is seen next time
	if as.serving == nil || generation != as.generation {
		as.serving, as.generation = as.service.cfg.Directory.Serving(), generation
		as.trackProcesses(now)
	}
	as.refreshedAt = now
}

// see remembers which processes are there, and since when.
func (as *assigner) trackProcesses(now time.Time) {
	connected := map[string]bool{}
	for _, sessions := range as.serving {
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

// vacancy is how long an account still waits for its holder: the same process goes on where it was, which anybody else
// cannot.
func (as *assigner) remainingGrace(a replicas.Account, now time.Time) time.Duration {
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

// rescue attaches what plans leave behind: vacant accounts whose replica did not take them, and those whose holder is
// another session of the same process, which has gone.
func (as *assigner) assignOrphans(standby map[string][]*session, serving map[string][]*store.Agent,
	fences map[string]store.Fence, now time.Time) {
	for account, sessions := range standby {
		since, vacant := as.vacantSince[account]
		for _, sess := range sessions {
			isHolder := fences[account].Holder == sess.instanceID() &&
				!slices.ContainsFunc(serving[account], func(s *store.Agent) bool {
					return s.Instance == sess.instanceID() && s.Bridge != as.service.cfg.Bridge
				})
			if isHolder || vacant && now.Sub(since) >= as.service.cfg.GracePeriod+fallbackDelay {
				as.assign(sess, fences[account], account, 0)
				break
			}
		}
	}
}

func (as *assigner) assign(sess *session, fence store.Fence, account string, displaceEpoch uint64) {
	sess.log.Info("assigned the account's caching to an agent", "account", account, "agent", sess.agentName(), "previous_holder",
		fence.Holder, "previous_epoch", fence.Epoch)
	sess.grantAttach(account, displaceEpoch)
}

// instances are the processes of sessions.
func instanceIDs(sessions []*store.Agent) []string {
	list := make([]string, 0, len(sessions))
	for _, s := range sessions {
		list = append(list, s.Instance)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// standing are the sessions that stand by, by account.
func (s *Service) standbySessions() map[string][]*session {
	list := map[string][]*session{}
	for _, sess := range s.allSessions() {
		sess.mu.Lock()
		if !sess.draining {
			for account := range sess.standby {
				list[account] = append(list[account], sess)
			}
		}
		sess.mu.Unlock()
	}
	return list
}

// vacateTime is how long the database may take to be told that a process has ended. If it is not, others wait for it as
// for any that is gone.
const vacateTimeout = 3 * time.Second

// vacate gives back what a process held that has said goodbye: nobody has to wait for it.
func (sess *session) vacate(accounts []string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(sess.ctx), vacateTimeout)
	defer cancel()
	if err := sess.service.cfg.Fences.Vacate(ctx, sess.instanceID(), accounts); err != nil {
		sess.log.Debug("failed to release the accounts of a stopped agent", "error", err)
	}
	wake.Up(sess.service.wakeAssigner)
}
