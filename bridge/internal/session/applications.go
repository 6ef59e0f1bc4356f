package session

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// This file detects application rows that Clouddriver has changed. When one account no longer has an application,
// Clouddriver deletes that application's rows for all accounts. It would be too expensive for thousands of agents to
// compare these rows every few seconds. The bridge therefore reads the rows' digests with a few queries, and requests a
// comparison only for the accounts whose digest has changed.

// checkApplicationRows requests a comparison for each account whose application rows have changed since they were last
// compared.
func (s *Service) checkApplicationRows(ctx context.Context) error {
	s.mu.Lock()
	holders := maps.Clone(s.cachingSessions)
	s.mu.Unlock()
	found, err := s.cfg.Cache.Digests(ctx, slices.Collect(maps.Keys(holders)), cats.Applications)
	if err != nil {
		return err
	}
	group := &linkv1.Group{Type: string(cats.Applications)}
	for account, sess := range holders {
		current := link.Rows{Count: found[account].Count, Xor: found[account].XOR}
		sess.mu.Lock()
		lastCompared := sess.stateMachine.LastComparedDigest(account, group)
		sess.mu.Unlock()
		if isOverwritten(lastCompared, current) {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Recheck(now, account, "") })
			continue
		}
		if lastCompared == nil || *lastCompared != current {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.RequestComparison(now, account, group) })
		}
	}
	return nil
}

// isOverwritten reports whether another writer has replaced application rows. That writer is a poll of the built-in
// account that was still running at the attach, so the account's other rows are outdated too.
func isOverwritten(lastCompared *link.Rows, current link.Rows) bool {
	return lastCompared != nil && *lastCompared != current && current.Count >= lastCompared.Count
}
