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
	shareInterval = 2 * time.Second
	// strayed is how long a vacant account waits for the replica that the plan gives it to, before any that stands by
	// may have it.
	strayed = 5 * time.Second
	// forgotten is after how long a process that has gone and comes again is a new one.
	forgotten = time.Minute
)

// sharing is what plans need to know of the past. It belongs to Service.share.
type sharing struct {
	s *Service
	// vacant accounts have a holder that is not there; since when.
	vacant map[string]time.Time
	// serving is who serves what at that generation of the directory, as it still was at looked.
	serving    map[string][]*store.Agent
	generation uint64
	looked     time.Time
	// first is when processes were seen first, gone when those were seen last that have gone.
	first, gone map[string]time.Time
}

// share makes plans and does this bridge's part of them until ctx ends.
func (s *Service) share(ctx context.Context) {
	h := &sharing{s: s, vacant: map[string]time.Time{}, first: map[string]time.Time{}, gone: map[string]time.Time{}}
	ticker := time.NewTicker(min(s.cfg.CheckInterval, shareInterval))
	defer ticker.Stop()
	for {
		var due <-chan time.Time
		if wait := h.pass(ctx, time.Now()); wait > 0 {
			due = time.After(wait)
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-s.wakeShare:
		case <-due:
		}
	}
}

// pass makes a plan and has it done. It returns when the next one is due before its turn; 0: none is.
func (h *sharing) pass(ctx context.Context, now time.Time) (wait time.Duration) {
	h.look(now)
	serving := h.serving
	for account := range h.vacant {
		if len(serving[account]) == 0 {
			delete(h.vacant, account)
		}
	}
	standing := h.s.standing()
	for account := range standing {
		if h.s.rests(account) != "" {
			delete(standing, account)
		}
	}
	if len(standing) == 0 {
		return 0
	}
	fences, err := h.s.cfg.Fences.Fences(ctx)
	if err != nil {
		return 0 // nothing moves while the database cannot be asked
	}
	var known []replicas.Account
	for account, sessions := range serving {
		a := replicas.Account{Name: account, Replicas: instances(sessions), Holder: fences[account].Holder}
		if slices.Contains(a.Replicas, a.Holder) {
			delete(h.vacant, account)
		} else if left := h.vacancy(a, now); left > 0 {
			wait = max(wait, left)
			a.Reserved = true
		}
		known = append(known, a)
	}
	plan := replicas.Plan(known, func(instance string) bool { return now.Sub(h.first[instance]) >= h.s.cfg.Settle })
	for _, m := range plan {
		for _, e := range standing[m.Account] {
			if e.instance() == m.To {
				over := fences[m.Account].Epoch
				if m.From == "" {
					over = 0 // the database knows whether that is so
				}
				h.give(e, fences[m.Account], m.Account, over)
				delete(standing, m.Account)
				break
			}
		}
	}
	h.rescue(standing, serving, fences, now)
	return wait
}

// look reads who serves what, if that has changed. Nothing changes for hours, and there are thousands.
func (h *sharing) look(now time.Time) {
	generation := h.s.cfg.Directory.Generation() // first: what changes after the list was made is seen next time
	if h.serving == nil || generation != h.generation {
		h.serving, h.generation = h.s.cfg.Directory.Serving(), generation
		h.see(now)
	}
	h.looked = now
}

// see remembers which processes are there, and since when.
func (h *sharing) see(now time.Time) {
	there := map[string]bool{}
	for _, sessions := range h.serving {
		for _, s := range sessions {
			there[s.Instance] = true
		}
	}
	for instance := range h.first {
		since, gone := h.gone[instance]
		switch {
		case gone && now.Sub(since) > forgotten:
			delete(h.first, instance)
			delete(h.gone, instance)
		case there[instance]:
			delete(h.gone, instance)
		case !gone:
			h.gone[instance] = h.looked
		}
	}
	for instance := range there {
		if _, known := h.first[instance]; !known {
			h.first[instance] = now
		}
	}
}

// vacancy is how long an account still waits for its holder: the same process goes on where it was, which anybody else
// cannot.
func (h *sharing) vacancy(a replicas.Account, now time.Time) time.Duration {
	since, known := h.vacant[a.Name]
	if !known {
		since = now
		h.vacant[a.Name] = now
	}
	if a.Holder == "" {
		return 0
	}
	return h.s.cfg.Grace - now.Sub(since)
}

// rescue attaches what plans leave behind: vacant accounts whose replica did not take them, and those whose holder is
// another session of the same process, which has gone.
func (h *sharing) rescue(standing map[string][]*session, serving map[string][]*store.Agent,
	fences map[string]store.Fence, now time.Time) {
	for account, sessions := range standing {
		since, vacant := h.vacant[account]
		for _, e := range sessions {
			own := fences[account].Holder == e.instance() &&
				!slices.ContainsFunc(serving[account], func(s *store.Agent) bool {
					return s.Instance == e.instance() && s.Bridge != h.s.cfg.Bridge
				})
			if own || vacant && now.Sub(since) >= h.s.cfg.Grace+strayed {
				h.give(e, fences[account], account, 0)
				break
			}
		}
	}
}

func (h *sharing) give(e *session, fence store.Fence, account string, over uint64) {
	e.log.Info("assigned the account's caching to an agent", "account", account, "agent", e.name(), "previous_holder",
		fence.Holder, "previous_epoch", fence.Epoch)
	e.grant(account, over)
}

// instances are the processes of sessions.
func instances(sessions []*store.Agent) []string {
	list := make([]string, 0, len(sessions))
	for _, s := range sessions {
		list = append(list, s.Instance)
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// standing are the sessions that stand by, by account.
func (s *Service) standing() map[string][]*session {
	list := map[string][]*session{}
	for _, e := range s.all() {
		e.mu.Lock()
		if !e.draining {
			for account := range e.stands {
				list[account] = append(list[account], e)
			}
		}
		e.mu.Unlock()
	}
	return list
}

// vacateTime is how long the database may take to be told that a process has ended. If it is not, others wait for it as
// for any that is gone.
const vacateTime = 3 * time.Second

// vacate gives back what a process held that has said goodbye: nobody has to wait for it.
func (e *session) vacate(accounts []string) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(e.ctx), vacateTime)
	defer cancel()
	if err := e.service.cfg.Fences.Vacate(ctx, e.instance(), accounts); err != nil {
		e.log.Debug("failed to release the accounts of a stopped agent", "error", err)
	}
	wake.Up(e.service.wakeShare)
}
