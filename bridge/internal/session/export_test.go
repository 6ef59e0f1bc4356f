package session

import "time"

// RefreshCapacity does not wait for the next balancing round.
func (s *Service) RefreshCapacity(now time.Time) { s.refreshCapacity(now) }

// PauseAdmission stops the service from earning new admissions until resume is called. It returns how many remain.
func (s *Service) PauseAdmission() (remaining int, resume func()) {
	s.sessionRateLimiter.global.SetLimit(0)
	return int(s.sessionRateLimiter.global.Tokens()), func() { s.sessionRateLimiter.global.SetLimit(maxSessionRate) }
}
