package session

import (
	"context"
	"time"
)

// These errors of Resync are only displayed outside tests.
var (
	ErrResyncInProgress = errResyncInProgress
	ErrResyncTimeout    = errResyncTimeout
)

// RefreshCapacity does not wait for the next balancing round.
func (s *Service) RefreshCapacity(now time.Time) { s.refreshCapacity(now) }

// PauseAdmission stops the service from earning new admissions until resume is called. It returns how many remain.
func (s *Service) PauseAdmission() (remaining int, resume func()) {
	s.sessionRateLimiter.global.SetLimit(0)
	return int(s.sessionRateLimiter.global.Tokens()), func() { s.sessionRateLimiter.global.SetLimit(maxSessionRate) }
}

// PauseFirstSyncs occupies the front of the first-sync queue until resume is called.
func (s *Service) PauseFirstSyncs() (resume func()) {
	s.firstSyncs.turn <- struct{}{}
	return func() { <-s.firstSyncs.turn }
}

// KnownEpoch returns an account's epoch according to the directory.
func (s *Service) KnownEpoch(account string) uint64 { return s.cfg.Directory.Fence(account).Epoch }

// AgeCapacityProblem moves the start of the current capacity problem into the past.
func (s *Service) AgeCapacityProblem(age time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.capacityProblemSince = s.capacityProblemSince.Add(-age)
}

// Rebalance runs the first round of a new balancer.
func (s *Service) Rebalance(ctx context.Context) { newBalancer(s).rebalance(ctx, time.Now()) }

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
	sess := s.cachingSession(account)
	if sess == nil {
		return 0
	}
	return len(sess.GroupsToCheck(account))
}
