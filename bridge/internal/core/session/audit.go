package session

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file runs the audits that replace the agents' periodic checks in a large fleet. A failed audit is not retried,
// because the agent then starts its own comparison.

// DefaultAuditThreshold is the largest fleet that is checked without audits.
const DefaultAuditThreshold = 50

const (
	// maxAccountsPerAudit limits the accounts whose digests are in memory at the same time.
	maxAccountsPerAudit = 200
	// auditTimeout limits the queries for that many accounts.
	auditTimeout = 2 * time.Minute
)

func (s *Service) isAuditing() bool {
	return s.cfg.AuditThreshold > 0 && !s.cfg.IsPolling && s.fleetSize() > s.cfg.AuditThreshold
}

// auditInterval implements link.BridgeConfig.AuditInterval.
func (s *Service) auditInterval() time.Duration {
	if !s.isAuditing() {
		return 0
	}
	return roundsPerAudit * s.roundInterval()
}

// hasListFailures implements link.BridgeConfig.HasListFailures.
func (s *Service) hasListFailures(account string) bool {
	stored, _ := s.cfg.Accounts.Get(account)
	return len(stored.Facts.GetListFailures()) > 0
}

func (s *Service) roundInterval() time.Duration { return s.cfg.CacheCheckInterval / roundsPerCheck }

func (s *Service) roundAt(t time.Time) int64 { return t.UnixNano() / int64(s.roundInterval()) }

// isOrphanScanDue reports whether the check at now looks for rows of Clouddriver's polling. That scan reads an index
// entry for every row group, so it runs once in an audit interval unless such rows were found recently.
func (s *Service) isOrphanScanDue(now time.Time) bool {
	if !s.isAuditing() || s.auditEvidence.hasOrphansSince(now.Add(-s.auditInterval())) {
		return true
	}
	round := s.roundAt(now)
	return roundRange{after: round - roundsPerCheck, through: round}.includes(s.cfg.BridgeName, roundsPerAudit)
}

// runAudits audits and verifies the accounts of this bridge until ctx is canceled.
func (s *Service) runAudits(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.runRounds(ctx, s.verifyAccounts) })
	wg.Go(func() { s.verifySmallFleet(ctx) })
	s.runRounds(ctx, (&auditor{service: s}).runRound)
}

// runRounds calls run with the rounds that have begun since its previous call, so a slow call skips no account.
func (s *Service) runRounds(ctx context.Context, run func(context.Context, roundRange)) {
	previous := s.roundAt(time.Now())
	for range wake.Every(ctx, s.roundInterval()) {
		current := s.roundAt(time.Now())
		if s.isAuditing() {
			run(ctx, roundRange{after: previous, through: current})
		}
		previous = current
	}
}

// auditor holds the state that audits keep between rounds.
type auditor struct {
	service *Service
	planner auditPlanner
	// populatedGroups is the last result of Cache.PopulatedGroups, or nil.
	populatedGroups map[cats.Group]bool
}

func (a *auditor) runRound(ctx context.Context, rounds roundRange) {
	s := a.service
	if a.populatedGroups == nil || rounds.includes(s.cfg.BridgeName, roundsPerCheck) {
		if err := a.findEmptiedTables(ctx); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("failed to check for emptied cache tables; will retry", "error", err.Error())
		}
	}

	a.markRelocatedGroups()

	targets := a.planner.plan(rounds, s.auditCandidates(), s.auditEvidence.takeDifferences())
	for batch := range slices.Chunk(targets, maxAccountsPerAudit) {
		if err := s.auditAccounts(ctx, batch); err != nil && ctx.Err() == nil {
			s.cfg.Log.Warn("failed to audit the cache; the agents will compare their accounts instead",
				"accounts", len(batch), "error", err.Error())
		}
	}
}

// findEmptiedTables schedules audits of the row groups that have lost their last row. A sample of accounts would miss
// the table of a rare kind.
func (a *auditor) findEmptiedTables(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	populated, err := a.service.cfg.Cache.PopulatedGroups(ctx)
	if err != nil {
		return err
	}

	for group := range a.populatedGroups {
		if !populated[group] {
			a.planner.markDamaged(group)
		}
	}
	a.populatedGroups = populated
	return nil
}

// markRelocatedGroups schedules audits of the row groups whose rows must move after a change of customResources.
func (a *auditor) markRelocatedGroups() {
	relocated := a.service.cfg.Cache.TakeRelocatedTypes()
	for group := range a.populatedGroups {
		if relocated[group.Type] || relocated[group.RelType] {
			a.planner.markDamaged(group)
		}
	}
}

// auditCandidates returns the accounts that this bridge caches, in random order.
func (s *Service) auditCandidates() []auditCandidate {
	holders := s.allHolders()
	list := make([]auditCandidate, 0, len(holders))
	for account, sess := range holders {
		sess.mu.Lock()
		list = append(list, auditCandidate{account: account, hasOwnSchedule: !sess.stateMachine.SupportsAudits()})
		sess.mu.Unlock()
	}
	rand.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

// auditAccounts audits at most maxAccountsPerAudit accounts immediately. Their agents then repair what differs.
func (s *Service) auditAccounts(ctx context.Context, targets []auditTarget) error {
	groups := make(map[string][]*linkv1.Group, len(targets))
	for _, target := range targets {
		if selected := s.groupsToAudit(target); len(selected) > 0 {
			groups[target.account] = selected
		}
	}

	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	digests, err := s.cfg.Cache.AuditDigests(ctx, groups)
	if err != nil {
		return err
	}

	for account, stored := range digests {
		if sess := s.cachingSession(account); sess != nil {
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.Audit(now, account, stored) })
		}
	}
	return nil
}

func (s *Service) groupsToAudit(target auditTarget) []*linkv1.Group {
	sess := s.cachingSession(target.account)
	if sess == nil {
		return nil
	}
	sess.mu.Lock()
	groups := sess.stateMachine.GroupsInSync(target.account)
	isWaiting := sess.isWaitingForRepair(target.account)
	sess.mu.Unlock()

	if isWaiting {
		return nil
	}
	if target.onlyGroups == nil {
		return groups
	}
	return slices.DeleteFunc(groups, func(g *linkv1.Group) bool {
		return !target.onlyGroups[catslink.RowGroupFromProto(g)]
	})
}
