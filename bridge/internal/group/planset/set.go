package planset

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/substitution"
)

// Set holds the plans of a change for all members of a group.
type Set struct {
	Spec *groupspec.Spec
	// Members lists the accounts that may take part, in rollout order. Plans has an entry for each member.
	Members []string
	Plans   map[string]MemberPlan
	// Values holds the values that were substituted in plans. It is nil if the rollout does not substitute.
	Values *substitution.Snapshot
	// NewMemberPlan is the plan for a member that has no workloads yet, or nil (see package query).
	NewMemberPlan *plan.Plan
	// ReplanEachWave is true if the plans depend on live objects, so that each wave needs new plans.
	ReplanEachWave bool
}

// MemberPlan is a member's plan, or the reason why it has none.
type MemberPlan struct {
	*plan.Plan

	Problem rollout.Problem
}

// New returns a set without plans.
func New(spec *groupspec.Spec, members []string) *Set {
	return &Set{Spec: spec, Members: members, Plans: map[string]MemberPlan{}}
}

// PlanningFailed reports whether the member has a problem instead of a plan.
func (p MemberPlan) PlanningFailed() bool { return p.Plan == nil }

// SetSharedPlan gives all members the same plan. A resumed rollout keeps the members that it started with.
func (s *Set) SetSharedPlan(p *plan.Plan, existing *journal.Record) {
	for _, name := range s.Members {
		s.Plans[name] = MemberPlan{Plan: p}
	}
	if existing != nil {
		for _, m := range existing.State.Members {
			s.Plans[m.Name] = MemberPlan{Plan: p}
		}
	}
}

// IsUndo reports whether the rollout restores an earlier revision.
func (s *Set) IsUndo() bool {
	return s.HasStep(func(_ string, step plan.Step) bool { return step.Op.GetRolloutUndo() != nil })
}

// HasStep reports whether the plan of any member has a step that matches.
func (s *Set) HasStep(matches func(member string, step plan.Step) bool) bool {
	return slices.ContainsFunc(s.Members, func(member string) bool {
		p := s.Plans[member]
		return !p.PlanningFailed() &&
			slices.ContainsFunc(p.Steps, func(step plan.Step) bool { return matches(member, step) })
	})
}

// HasVerification reports whether the plan of any member has a verification Job.
func (s *Set) HasVerification() bool {
	return slices.ContainsFunc(s.Members, func(member string) bool {
		return !s.Plans[member].PlanningFailed() && len(s.Plans[member].Verifications) > 0
	})
}
