package session

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// NewAuditRunner returns a function that runs the given number of audit rounds as one.
func (s *Service) NewAuditRunner(ctx context.Context) func(rounds int64) {
	a := &auditor{service: s}
	return func(rounds int64) { a.runRound(ctx, roundRange{through: rounds}) }
}

// VerifyAllAccounts runs the verifications of a whole period.
func (s *Service) VerifyAllAccounts(ctx context.Context) {
	s.verifyAccounts(ctx, roundRange{through: roundsPerVerification})
}

// CountGroupsInSync returns the number of row groups that an audit of the account reads.
func (s *Service) CountGroupsInSync(account string) int {
	return len(s.groupsToAudit(auditTarget{account: account}))
}

func newAuditCandidates(count int) (list []auditCandidate) {
	for i := range count {
		list = append(list, auditCandidate{account: fmt.Sprint("cluster-", i)})
	}
	return list
}

func TestAuditPlanner_SpreadsAccountsOverOnePeriod(t *testing.T) {
	candidates := newAuditCandidates(3000)
	audits := map[string]int{}
	for round := range int64(roundsPerAudit) {
		var restarted auditPlanner
		targets := restarted.plan(roundRange{after: round, through: round + 1}, candidates, nil)
		if len(targets) > 2*len(candidates)/roundsPerAudit {
			t.Errorf("round %d audits %d accounts", round, len(targets))
		}
		for _, target := range targets {
			audits[target.account]++
		}
	}

	for _, c := range candidates[1:] {
		if audits[c.account] != 1 {
			t.Errorf("%s was audited %d times", c.account, audits[c.account])
		}
	}
}

func TestAuditPlanner_WidensWithEvidenceAtBoundedCost(t *testing.T) {
	const all = 1000
	candidates := newAuditCandidates(all)
	var planner auditPlanner
	var evidence auditEvidence
	for round, step := range []struct{ differing, want int }{
		{differing: 0, want: 1},
		{differing: 1, want: auditSampleSize},
		{differing: 2, want: all},
		{differing: all, want: auditSampleSize},
		{differing: all, want: auditSampleSize},
		{differing: 0, want: 1},
		{differing: 0, want: 1},
		{differing: 0, want: all},
		{differing: 0, want: 1},
	} {
		for _, c := range candidates[:step.differing] {
			evidence.recordDifference(c.account, cats.Group{Type: "pod"})
		}
		if got := len(planner.plan(roundRange{}, candidates, evidence.takeDifferences())); got != step.want {
			t.Errorf("round %d audits %d accounts, want %d", round, got, step.want)
		}
	}
}

// populatedCache is a fake Cache that only reports which row groups have rows.
type populatedCache struct {
	Cache

	groups map[cats.Group]bool
	err    error
}

func (c *populatedCache) PopulatedGroups(context.Context) (map[cats.Group]bool, error) {
	return c.groups, c.err
}

func TestAuditor_DoesNotTakeFailedQueryForEmptiedTables(t *testing.T) {
	pods, services := cats.Group{Type: "pod"}, cats.Group{Type: "service"}
	cache := &populatedCache{groups: map[cats.Group]bool{pods: true, services: true}}
	a := &auditor{service: &Service{cfg: Config{Cache: cache}}}
	must.NoError(t, a.findEmptiedTables(t.Context()))

	*cache = populatedCache{err: context.DeadlineExceeded}
	if err := a.findEmptiedTables(t.Context()); !errors.Is(err, cache.err) {
		t.Errorf("got %v, want the error of the query", err)
	}

	*cache = populatedCache{groups: map[cats.Group]bool{pods: true}}
	must.NoError(t, a.findEmptiedTables(t.Context()))
	if want := map[cats.Group]bool{services: true}; !maps.Equal(a.planner.damagedGroups, want) {
		t.Errorf("got the damaged row groups %v, want %v", a.planner.damagedGroups, want)
	}
}
