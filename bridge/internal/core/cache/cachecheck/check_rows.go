package cachecheck

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/proto/link"
)

// polledRowsTimeout limits one scan for polled rows.
const polledRowsTimeout = 5 * time.Minute

// checkPolledRows finds the rows that Clouddriver's polling wrote after an attach. A built-in account's last poll may
// still have been running, or an old Clouddriver may keep polling for a while.
func (s *Scheduler) checkPolledRows(ctx context.Context) {
	accounts := s.takeAll(depthPolledRows)
	if len(accounts) == 0 {
		return
	}

	readCtx, cancel := context.WithTimeout(ctx, polledRowsTimeout)
	defer cancel()
	found, err := s.opts.Cache.FindOrphanedRows(readCtx, accounts)
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Warn("failed to check for rows left by Clouddriver's polling; will retry", "error", err.Error())
	}
	for account, groups := range found {
		if sess := s.opts.Sessions.CachingSession(account); sess != nil {
			sess.DeletePolledRows(account, groups)
		}
	}
}

// checkBodies reads the bodies of the due accounts, one account at a time. The cache limits the rate of these reads, so
// accounts can stay in the queue for longer than their period.
func (s *Scheduler) checkBodies(ctx context.Context) {
	for ctx.Err() == nil {
		var next []entry
		s.withPlanner(func(p *planner) { next = p.queues[depthBodies].take(1) })
		if len(next) == 0 {
			return
		}
		s.checkBodiesOf(ctx, next[0].account)
	}
}

func (s *Scheduler) checkBodiesOf(ctx context.Context, account string) {
	if s.opts.Sessions.CachingSession(account) == nil {
		return
	}
	edited, err := s.opts.Cache.FindEditedGroups(ctx, account)
	if err != nil && ctx.Err() == nil {
		s.opts.Log.Warn("failed to verify cached rows", "account", account, "error", err.Error())
	}
	for _, g := range edited {
		s.update(account, func(now time.Time, m *link.Bridge) { m.RequestVerification(now, account, g) })
	}
}
