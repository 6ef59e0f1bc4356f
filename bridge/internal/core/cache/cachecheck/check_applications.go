package cachecheck

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// applicationsTimeout limits the check of the applications, which precedes the other reads of a tick.
const applicationsTimeout = 10 * time.Second

// checkApplications starts a comparison for each account whose application rows have changed since they were last
// compared. That damage is routine: when one account no longer has an application, Clouddriver deletes the
// application's rows for all accounts.
func (s *Scheduler) checkApplications(ctx context.Context, accounts []string) {
	group := &linkv1.Group{Type: string(cats.Applications)}
	compared := make(map[string]*link.Rows, len(accounts))
	for _, account := range accounts {
		if sess := s.opts.Sessions.CachingSession(account); sess != nil {
			compared[account] = sess.LastComparedDigest(account, group)
		}
	}

	readCtx, cancel := context.WithTimeout(ctx, applicationsTimeout)
	defer cancel()
	changed, err := s.applications.findChanged(readCtx, compared, s.takeAll(depthApplications))
	if ctx.Err() != nil {
		return
	}
	s.recordApplicationsResult(err)
	if err != nil {
		return
	}

	for account, stored := range changed {
		s.update(account, func(now time.Time, m *link.Bridge) {
			lastCompared := m.LastComparedDigest(account, group) // The agent may have written during the query.
			if isOverwritten(lastCompared, stored) {
				m.Recheck(now, account, "")
			} else if lastCompared == nil || *lastCompared != stored {
				m.RequestComparison(now, account, group)
			}
		})
	}
	s.applications.listApplications(readCtx)
}

func (s *Scheduler) recordApplicationsResult(err error) {
	wasFailing := s.areApplicationsFailing
	s.areApplicationsFailing = err != nil
	if err == nil {
		return
	}
	s.opts.OnApplicationsError()
	if !wasFailing {
		s.opts.Log.Warn("failed to check the application rows; will retry", "error", err.Error())
	}
}

// isOverwritten reports whether another writer has replaced application rows. That writer is a poll of the built-in
// account that was still running at the attach, so the account's other rows are outdated too.
func isOverwritten(lastCompared *link.Rows, stored link.Rows) bool {
	return lastCompared != nil && *lastCompared != stored && stored.Count >= lastCompared.Count
}
