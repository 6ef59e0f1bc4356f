package session

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file detects application rows that Clouddriver has changed. When one account no longer has an application,
// Clouddriver deletes that application's rows for all accounts. It would be too expensive for thousands of agents to
// compare these rows every few seconds. The bridge therefore reads the rows' digests with a few queries, and requests a
// comparison only for the accounts whose digest has changed.

// newApplicationCheck returns the function that runs each check.
func (s *Service) newApplicationCheck() func(context.Context) error {
	sampler := &applicationSampler{cache: s.cfg.Cache, mayBePolled: s.cfg.Accounts.BuiltIn().IsReported}
	return func(ctx context.Context) error { return s.checkApplicationRows(ctx, sampler) }
}

// checkApplicationRows requests a comparison for each account whose application rows have changed since they were last
// compared.
func (s *Service) checkApplicationRows(ctx context.Context, sampler *applicationSampler) error {
	holders := s.allHolders()
	group := &linkv1.Group{Type: string(cats.Applications)}
	compared := make(map[string]*link.Rows, len(holders))
	for account, sess := range holders {
		compared[account] = sess.lastComparedDigest(account, group)
	}

	changed, err := sampler.findChanged(ctx, compared)
	if err != nil {
		return err
	}
	for account, current := range changed {
		sess := holders[account]
		lastCompared := sess.lastComparedDigest(account, group) // The agent may have written during the query.
		if isOverwritten(lastCompared, current) {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Recheck(now, account, "") })
			continue
		}
		if lastCompared == nil || *lastCompared != current {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.RequestComparison(now, account, group) })
		}
	}
	sampler.listApplications(ctx)
	return nil
}

func (sess *session) lastComparedDigest(account string, group *linkv1.Group) *link.Rows {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	return sess.stateMachine.LastComparedDigest(account, group)
}

// isOverwritten reports whether another writer has replaced application rows. That writer is a poll of the built-in
// account that was still running at the attach, so the account's other rows are outdated too.
func isOverwritten(lastCompared *link.Rows, current link.Rows) bool {
	return lastCompared != nil && *lastCompared != current && current.Count >= lastCompared.Count
}
