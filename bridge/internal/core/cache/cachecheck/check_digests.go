package cachecheck

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/problem"
	"github.com/fairlead/fairlead/internal/catslink"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// maxAccountsPerRead limits the accounts whose digests are in memory at the same time.
	maxAccountsPerRead = 200
	// readTimeout limits a read. Each due account adds dueAccountTimeout, because its size has no limit.
	readTimeout       = 20 * time.Second
	dueAccountTimeout = 500 * time.Millisecond
	// failurePeriod is how long reads must fail before that is a problem.
	failurePeriod = 30 * time.Second
)

// checkDigests reads the due accounts and the samples, and starts a comparison of each row group that may differ. A
// failed check is not retried, because the agent then starts its own comparisons.
func (s *Scheduler) checkDigests(ctx context.Context, accounts []string, b budget) {
	startedAt := time.Now()
	if err := s.startRecordedRepairs(ctx); err != nil {
		s.digestsFailingSince = time.Time{}
		return // The checks of the database report an outage.
	}

	plan, isDue := s.planReads(accounts, b)
	var err error
	var withoutLinkTable []cats.Type
	for batch := range slices.Chunk(slices.Sorted(maps.Keys(plan)), maxAccountsPerRead) {
		if withoutLinkTable, err = s.checkBatch(ctx, batch, plan, isDue); err != nil {
			break
		}
	}
	if err == nil {
		err = s.restoreLinkTables(ctx, withoutLinkTable)
	}
	if ctx.Err() == nil {
		s.recordResult(startedAt, err)
	}
}

func (s *Scheduler) startRecordedRepairs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return s.opts.Repairs.StartRecorded(ctx)
}

// planReads returns the row groups that this tick reads, and which of their accounts are due.
func (s *Scheduler) planReads(accounts []string, b budget) (plan readPlan, isDue map[string]bool) {
	now := time.Now()
	var entries []entry
	s.withPlanner(func(p *planner) { entries = p.takeDigests(now, accounts) })

	plan = readPlan{}
	isDue = map[string]bool{}
	var scheduled []candidate
	for _, e := range entries {
		sess := s.opts.Sessions.CachingSession(e.account)
		if sess == nil {
			continue
		}
		isDue[e.account] = true
		sizes := sess.GroupsToCheck(e.account)
		for _, size := range sizes {
			if e.onlyGroups == nil || e.onlyGroups[groupOf(size)] {
				plan.add(e.account, groupOf(size))
			}
		}
		if !e.hasEvidence {
			scheduled = append(scheduled, candidate{account: e.account, groups: sizes})
		}
	}

	var others []candidate
	for _, account := range s.sampler.nextCandidates(accounts, b, slot(now.Unix())) {
		isScheduled := slices.ContainsFunc(scheduled, func(c candidate) bool { return c.account == account })
		if sess := s.opts.Sessions.CachingSession(account); sess != nil && !isScheduled {
			others = append(others, candidate{account: account, groups: sess.GroupsToCheck(account)})
		}
	}
	s.sampler.extend(plan, scheduled, others, b)
	return plan, isDue
}

// checkBatch checks some accounts of a plan. It returns the sampled types whose link table is missing.
func (s *Scheduler) checkBatch(ctx context.Context, accounts []string, plan readPlan,
	isDue map[string]bool) (withoutLinkTable []cats.Type, err error) {
	groups := make(map[string][]*linkv1.Group, len(accounts))
	timeout := readTimeout
	for _, account := range accounts {
		for group := range plan[account] {
			groups[account] = append(groups[account], catslink.RowGroupToProto(group))
		}
		if isDue[account] {
			timeout += dueAccountTimeout
		}
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	digests, withoutLinkTable, err := s.opts.Cache.GroupDigests(ctx, groups, s.sampledTypes())
	if err != nil {
		return nil, err
	}

	for account, stored := range digests {
		if isDue[account] {
			s.checkedAccounts.Inc()
			s.update(account, func(now time.Time, m *link.Bridge) { m.Audit(now, account, stored) })
			continue
		}
		// An account can be read on every tick, and frequent comparisons would delay its writes.
		s.update(account, func(now time.Time, m *link.Bridge) { m.AuditForLoss(now, account, stored) })
	}
	return withoutLinkTable, nil
}

func (s *Scheduler) sampledTypes() (types []cats.Type) {
	for group := range s.sampler.samples {
		if group.RelType == "" {
			types = append(types, group.Type)
		}
	}
	return types
}

// restoreLinkTables recreates dropped link tables. No digest reveals that an empty one is gone, but Clouddriver queries
// it along with the rows. Two ticks must miss the table, because a type's tables are created one after the other.
func (s *Scheduler) restoreLinkTables(ctx context.Context, missing []cats.Type) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	for _, t := range missing {
		if !slices.Contains(s.typesWithoutLinkTable, t) {
			continue
		}
		if err := s.opts.Cache.CreateLinkTable(ctx, t); err != nil {
			return err
		}
		s.opts.Repairs.RequestAll() // Fast reads may have kept incomplete models.
	}
	s.typesWithoutLinkTable = missing
	return nil
}

func (s *Scheduler) recordResult(startedAt time.Time, err error) {
	switch {
	case err == nil:
		s.digestsFailingSince = time.Time{}
		s.lastingErr.Store(nil)
	case s.digestsFailingSince.IsZero():
		s.digestsFailingSince = startedAt
		s.opts.Log.Warn("failed to check the cache, so the agents will compare their accounts",
			"error", err.Error())
	case time.Since(s.digestsFailingSince) >= failurePeriod:
		s.lastingErr.Store(&err)
	}
}

// Findings returns a finding while the bridge cannot check the cache for lost rows.
func (s *Scheduler) Findings() []problem.Finding {
	err := s.lastingErr.Load()
	if err == nil {
		return nil
	}
	return []problem.Finding{{Check: "cache-audits", Level: problem.Fault, Code: reasoncode.DatabaseUnavailable,
		Text: "the bridge cannot check the cache for lost rows: " + (*err).Error(),
		Fix:  "check the cats_v1 tables for locks, changed columns and missing privileges"}}
}
