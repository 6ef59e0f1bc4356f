package session

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
)

// This file looks for lost rows every few seconds, with a small audit. loss_record.go handles what the audit finds.

const (
	// maxLossCandidates limits the random accounts of one check, and also its suspects.
	maxLossCandidates = DefaultAuditThreshold
	lossCheckTimeout  = 20 * time.Second
	// lossCheckFailurePeriod is how long checks must fail before that is a problem.
	lossCheckFailurePeriod = 30 * time.Second
)

// lossChecker holds the state that checks keep. It is not safe for concurrent use.
type lossChecker struct {
	service *Service
	// samples is the choice of the previous check, so that an account with a rare kind need not be found again.
	samples      map[cats.Group]groupSample
	failingSince time.Time
	// typesWithoutLinkTable is the result of the previous check.
	typesWithoutLinkTable []cats.Type
	// recentLosses holds each account's loss, for recentLossPeriod.
	recentLosses map[string]recentLoss
	// agentMarkedAt holds when all accounts of an agent process were marked, for fleetRepairInterval.
	agentMarkedAt    map[string]time.Time
	fleetMarkedAt    time.Time
	needsFleetRepair bool
}

// runLossChecks looks for lost rows and records the losses until ctx is canceled.
func (s *Service) runLossChecks(ctx context.Context) {
	if !s.repairsCache() {
		return
	}
	c := &lossChecker{service: s, recentLosses: map[string]recentLoss{}, agentMarkedAt: map[string]time.Time{}}
	checks := time.NewTicker(s.cfg.ApplicationCheckInterval)
	defer checks.Stop()
	for range wake.Every(ctx, repairInterval) {
		if err := c.recordLosses(ctx); err != nil {
			s.cfg.Log.Debug("failed to record lost cache rows", "error", err)
		}
		select {
		case <-checks.C:
			c.check(ctx)
		default:
		}
	}
}

func (c *lossChecker) check(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lossCheckTimeout)
	defer cancel()
	startedAt := time.Now()
	if err := c.requestRecordedRepairs(ctx); err != nil {
		c.failingSince = time.Time{}
		return // The checks of the database report an outage.
	}

	err := c.audit(ctx)
	switch {
	case err == nil:
		c.failingSince = time.Time{}
		c.service.lossCheckErr.Store(nil)
	case c.failingSince.IsZero():
		c.failingSince = startedAt
	case time.Since(c.failingSince) >= lossCheckFailurePeriod:
		c.service.lossCheckErr.Store(&err)
	}
}

func (c *lossChecker) audit(ctx context.Context) error {
	candidates := c.listCandidates()
	c.samples = chooseSamples(candidates)
	plan := planLossCheck(candidates, c.samples)
	if len(plan) == 0 {
		return nil
	}

	digests, err := c.service.cfg.Cache.GroupDigests(ctx, plan)
	if err != nil {
		return err
	}
	for account, stored := range digests {
		if sess := c.service.cachingSession(account); sess != nil {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.AuditForLoss(now, account, stored) })
		}
	}
	return c.restoreLinkTables(ctx)
}

// restoreLinkTables recreates dropped link tables. No digest reveals that an empty one is gone, but Clouddriver queries
// it along with the rows. Two checks must miss the table, because a type's tables are created one after the other.
func (c *lossChecker) restoreLinkTables(ctx context.Context) error {
	var types []cats.Type
	for group := range c.samples {
		if group.RelType == "" {
			types = append(types, group.Type)
		}
	}
	missing, err := c.service.cfg.Cache.TypesWithoutLinkTable(ctx, types)
	if err != nil {
		return err
	}

	for _, t := range missing {
		if !slices.Contains(c.typesWithoutLinkTable, t) {
			continue
		}
		if err := c.service.cfg.Cache.CreateLinkTable(ctx, t); err != nil {
			return err
		}
		c.needsFleetRepair = true // Fast reads may have kept incomplete models.
	}
	c.typesWithoutLinkTable = missing
	return nil
}

// listCandidates returns the suspects, and then random accounts and the previous samples in random order.
func (c *lossChecker) listCandidates() (candidates []lossCandidate) {
	s := c.service
	suspects := s.pending.lossSuspects.Take()
	suspects = suspects[:min(len(suspects), maxLossCandidates)]

	others := s.sampleCachedAccounts(maxLossCandidates)
	for _, sample := range c.samples {
		others[sample.account] = true
	}
	for _, account := range suspects {
		delete(others, account)
	}
	shuffled := slices.Collect(maps.Keys(others))
	rand.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })

	isSmallFleet := s.fleetSize() <= DefaultAuditThreshold && !s.isAuditing()
	for i, account := range slices.Concat(suspects, shuffled) {
		sess := s.cachingSession(account)
		if sess == nil {
			continue
		}
		wantsFullRead := isSmallFleet || i < len(suspects) || len(c.recentLosses) > 0
		sess.mu.Lock()
		if !sess.isWaitingForRepair(account) {
			candidates = append(candidates, lossCandidate{account: account, wantsFullRead: wantsFullRead,
				groups: sess.stateMachine.GroupSizes(account)})
		}
		sess.mu.Unlock()
	}
	return candidates
}

// sampleCachedAccounts returns at most limit accounts that this bridge caches. It relies on the random order of a map.
func (s *Service) sampleCachedAccounts(limit int) map[string]bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	accounts := make(map[string]bool, limit)
	for account := range s.cachingSessions {
		if len(accounts) == limit {
			break
		}
		accounts[account] = true
	}
	return accounts
}

// AuditFindings returns a finding while the bridge cannot check the cache for lost rows.
func (s *Service) AuditFindings() []problem.Finding {
	err := s.lossCheckErr.Load()
	if err == nil {
		return nil
	}
	return []problem.Finding{{Check: "cache-audits", Level: problem.Fault, Code: reasoncode.DatabaseUnavailable,
		Text: "the bridge cannot check the cache for lost rows: " + (*err).Error(),
		Fix:  "check the cats_v1 tables for locks, changed columns and missing privileges"}}
}
