package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/substitution"
)

// This file defines the request that every rollout starts from, and looks up the request's group.

// rolloutRequest describes a rollout to run. It is built from a Clouddriver operation, a single command or a sync.
type rolloutRequest struct {
	id           string
	spec         *groupspec.Spec
	verb, target string
	taskID       string
	requestedAt  time.Time
	// commandID identifies the request's command. For a single command it is a hash, so that only the same command can
	// resume the rollout.
	commandID []byte

	// members lists the accounts that may take part, in rollout order. plans has an entry for each member.
	members []string
	plans   map[string]memberPlan
	// values holds the values that were substituted in plans. It is nil if the rollout does not substitute.
	values *substitution.Snapshot
	// newMemberPlan is the plan for a member that has no workloads yet, or nil (see Groups.readForNewMember).
	newMemberPlan *plan.Plan
	// replanEachWave and plannedWave are the values for rollout.Config.ReplanEachWave and rollout.Config.PlannedWave.
	replanEachWave bool
	plannedWave    int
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

// memberPlan is a member's plan, or the reason why it has none.
type memberPlan struct {
	*plan.Plan

	problem      rollout.Problem
	disconnected bool
}

func (p memberPlan) planningFailed() bool { return p.Plan == nil }

// resolveGroup returns the spec and the members of the named group. The spec is nil if there is no such group or the
// group is hidden from Clouddriver.
func (g *Groups) resolveGroup(name string) (r *groupspec.Spec, members []string, err error) {
	if r = g.findSpec(name); r == nil {
		return nil, nil, nil
	}
	all, complete := g.Accounts.List()
	if !complete {
		// Fail instead of returning a partial member list, which would be mistaken for the whole group.
		return nil, nil, &notStartedError{
			fmt.Errorf("group %q: the bridge has not loaded all accounts yet; nothing was changed", name)}
	}
	if _, problem := g.visibleAccount(r, all); problem != "" {
		return nil, nil, nil
	}
	return r, accountNames(membersOf(r, all)), nil
}

// notStartedError signals to Clouddriver that it may retry the command, usually because nothing was changed.
type notStartedError struct{ error }

func (*notStartedError) NotStarted() bool { return true }

// setSharedPlan gives all members the same plan. A resumed rollout keeps the members that it started with.
func (r *rolloutRequest) setSharedPlan(p *plan.Plan, members []string, existing *journalRecord) {
	r.members = withoutExcluded(members, r.earlierStages.excludedMembers)
	for _, name := range r.members {
		r.plans[name] = memberPlan{Plan: p}
	}
	if existing != nil {
		for _, m := range existing.state.Members {
			r.plans[m.Name] = memberPlan{Plan: p}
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
