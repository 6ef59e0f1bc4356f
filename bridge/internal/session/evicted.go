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

// This file finds applications that others have changed. Clouddriver deletes the rows of all accounts when one account
// has an application no longer. Agents would have to compare them every few seconds, thousands of them all the time.
// The bridge looks itself, with a few queries, and has those compared that are not what they were.

// oversee has accounts' applications compared that are not what they were when they were compared last.
func (s *Service) checkApplications(ctx context.Context) error {
	s.mu.Lock()
	holders := maps.Clone(s.holders)
	s.mu.Unlock()
	found, err := s.cfg.Cache.Digests(ctx, slices.Collect(maps.Keys(holders)), cats.Applications)
	if err != nil {
		return err
	}
	group := &linkv1.Group{Type: string(cats.Applications)}
	for account, sess := range holders {
		current := link.Rows{Count: found[account].Count, Xor: found[account].XOR}
		sess.mu.Lock()
		settled := sess.machine.Settled(account, group)
		sess.mu.Unlock()
		if settled == nil || *settled != current {
			sess.step(func(now time.Time) { sess.machine.Ask(now, account, group) })
		}
	}
	return nil
}
