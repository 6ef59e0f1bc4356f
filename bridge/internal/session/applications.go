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

// This file detects external changes to application rows. When one account no longer has an application, Clouddriver
// deletes that application's rows for all accounts. Instead of thousands of agents comparing these rows every few
// seconds, the bridge checks them with a few queries and requests a comparison only where they have changed.

// checkApplications requests a comparison for each account whose application rows have changed since they were last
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
		if lastCompared == nil || *lastCompared != current {
			sess.step(func(now time.Time) { sess.stateMachine.RequestComparison(now, account, group) })
		}
	}
	return nil
}
