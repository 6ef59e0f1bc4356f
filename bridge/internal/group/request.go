package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/substitution"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
)

// This file defines the request that every rollout starts from, and looks up the request's group.

// rolloutRequest describes a rollout to run. It is built from a Clouddriver operation, a single command or a sync.
type rolloutRequest struct {
	*planSet

	id           string
	verb, target string
	taskID       string
	requestedAt  time.Time
	// commandID identifies the request's command. For a single command it is a hash, so that only the same command can
	// resume the rollout.
	commandID []byte

	// plannedWave is the value for rollout.Config.PlannedWave.
	plannedWave int
	// earlierStages summarizes the rollouts of the earlier stages in the same pipeline execution.
	earlierStages pipelineState

	// resumable is true if the caller resumes the rollout after a broken connection.
	resumable bool
	// skipLastWaveHealthCheck is true if the caller checks the health of the last wave itself.
	skipLastWaveHealthCheck bool
	// isSync is true if the plans come from the desired state. A sync stops if it conflicts with another rollout.
	isSync bool

	// onRecorded is called once the rollout is in the journal, and onProgress is called with progress lines for the
	// caller. Both may be nil.
	onRecorded func()
	onProgress func(line string)
}

// planSet holds the plans of a change for all members of a group.
type planSet struct {
	spec *groupspec.Spec
	// members lists the accounts that may take part, in rollout order. plans has an entry for each member.
	members []string
	plans   map[string]memberPlan
	// values holds the values that were substituted in plans. It is nil if the rollout does not substitute.
	values *substitution.Snapshot
	// newMemberPlan is the plan for a member that has no workloads yet, or nil (see package query).
	newMemberPlan *plan.Plan
	// replanEachWave is true if the plans depend on live objects, so that each wave needs new plans.
	replanEachWave bool
}

// newPlanSet returns a set without plans.
func newPlanSet(spec *groupspec.Spec, members []string) *planSet {
	return &planSet{spec: spec, members: members, plans: map[string]memberPlan{}}
}

// memberPlan is a member's plan, or the reason why it has none.
type memberPlan struct {
	*plan.Plan

	problem      rollout.Problem
	disconnected bool
}

func (p memberPlan) planningFailed() bool { return p.Plan == nil }

// resolveGroup returns the spec and the members of the named group. The spec is nil if there is no such group or the
// group is hidden from Clouddriver.
func (d *Directory) resolveGroup(name string) (r *groupspec.Spec, members []string, err error) {
	if r = d.findSpec(name); r == nil {
		return nil, nil, nil
	}
	all, complete := d.Accounts.List()
	if !complete {
		// Fail instead of returning a partial member list, which would be mistaken for the whole group.
		return nil, nil, call.NotStarted(fmt.Errorf("group %q: the bridge has not loaded all accounts yet; nothing was changed", name))
	}
	if _, problem := d.visibleAccount(r, all); problem != "" {
		return nil, nil, nil
	}
	return r, accountNames(membersOf(r, all)), nil
}

// setSharedPlan gives all members the same plan. A resumed rollout keeps the members that it started with.
func (s *planSet) setSharedPlan(p *plan.Plan, existing *journalRecord) {
	for _, name := range s.members {
		s.plans[name] = memberPlan{Plan: p}
	}
	if existing != nil {
		for _, m := range existing.state.Members {
			s.plans[m.Name] = memberPlan{Plan: p}
		}
	}
}

// withoutExcluded returns the names that are not keys of excluded.
func withoutExcluded(names []string, excluded map[string]string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, found := excluded[name]
		return found
	})
}
