package session

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

// This file looks for rows whose bodies were edited, which no digest of the stored hashes reveals.

// verificationsPerCheck is how often a small fleet's bodies are read in each Config.CacheCheckInterval.
const verificationsPerCheck = 10

// verifiesSeparately reports whether this file verifies the bodies. Otherwise, the agents' comparisons do.
func (s *Service) verifiesSeparately() bool { return s.cfg.AuditThreshold > 0 && !s.cfg.IsPolling }

// verifySmallFleet verifies all accounts periodically while the fleet is too small for audits, until ctx is canceled.
// The cache limits the rate of its reads, so a pass over many rows takes longer than the interval.
func (s *Service) verifySmallFleet(ctx context.Context) {
	if !s.verifiesSeparately() {
		return
	}
	for range wake.Every(ctx, s.cfg.CacheCheckInterval/verificationsPerCheck) {
		if s.isAuditing() {
			continue
		}
		// In a random order, an account could wait for two passes.
		for _, account := range slices.Sorted(maps.Keys(s.sampleCachedAccounts(s.cfg.AuditThreshold))) {
			s.verifyAccount(ctx, account)
		}
	}
}

// verifyAccounts verifies the accounts of a large fleet that are due.
func (s *Service) verifyAccounts(ctx context.Context, rounds roundRange) {
	for _, c := range s.auditCandidates() {
		if rounds.includes(c.account, roundsPerVerification) {
			s.verifyAccount(ctx, c.account)
		}
	}
}

// verifyAccount reads the bodies of an account, and starts the repair of edited rows.
func (s *Service) verifyAccount(ctx context.Context, account string) {
	edited, err := s.cfg.Cache.FindEditedGroups(ctx, account)
	if err != nil && ctx.Err() == nil {
		s.cfg.Log.Warn("failed to verify cached rows", "account", account, "error", err.Error())
	}

	sess := s.cachingSession(account)
	if sess == nil {
		return
	}
	for _, g := range edited {
		sess.updateStateMachine(func(now time.Time) { sess.stateMachine.RequestVerification(now, account, g) })
	}
}
