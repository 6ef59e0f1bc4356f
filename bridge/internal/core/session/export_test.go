package session

import (
	"context"
	"time"
)

// RefreshCapacity does not wait for the next balancing round.
func (s *Service) RefreshCapacity(now time.Time) { s.Admission.Refresh(now, s.balancer.PeerReports()) }

// KnownEpoch returns an account's epoch according to the directory.
func (s *Service) KnownEpoch(account string) uint64 { return s.cfg.Directory.Fence(account).Epoch }

// Rebalance runs the first round of a new balancer.
func (s *Service) Rebalance(ctx context.Context) { newBalancer(s).Rebalance(ctx, time.Now()) }

// TakeOver makes the standby sessions of an account take it from the holder of an epoch, as the assigner does.
func (s *Service) TakeOver(account string, epoch uint64) {
	for _, d := range s.declarers.find(account) {
		d.session.RequestAttach(account, epoch)
	}
}

// RemoveAccountsWithoutAgent runs the delayed check that follows a removal which another agent has prevented.
func (s *Service) RemoveAccountsWithoutAgent(ctx context.Context, names ...string) {
	newActionRunner(&session{service: s, log: s.cfg.Log}).removeAccountsWithoutAgent(ctx, names)
}

// CountGroupsInSync returns the number of row groups that a cache check of the account reads.
func (s *Service) CountGroupsInSync(account string) int {
	sess := s.holders.find(account)
	if sess == nil {
		return 0
	}
	return len(sess.GroupsToCheck(account))
}

// pausedGate is a fake firstSyncGate that opens when it is closed.
type pausedGate chan struct{}

func (pausedGate) AddBacklog(int) {}

func (g pausedGate) Wait(ctx context.Context) {
	select {
	case <-g:
	case <-ctx.Done():
	}
}

// PauseFirstSyncs blocks all first syncs until resume is called. The service must have no sessions.
func (s *Service) PauseFirstSyncs() (resume func()) {
	gate := make(pausedGate)
	s.firstSyncs = gate
	return func() { close(gate) }
}
