package group

import (
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
)

// This file has what all sources of a rollout share: the request and the lookup of its group.

// request is a rollout as its source describes it.
type rolloutRequest struct {
	id           string
	spec         *groupspec.Spec
	verb, target string
	taskID       string
	requestedAt  time.Time
	// command identifies a single command, so that only the same command can resume the rollout.
	commandID []byte

	// members are the candidates, in order. Each one has an entry in plans.
	members []string
	plans   map[string]memberPlan
	// replan and plannedWave are as in rollout.Config.
	replanEachWave bool
	plannedWave    int
	// earlierStages is the state of the pipeline's earlier stages.
	earlierStages pipelineState

	// resumable reports that a caller whose connection breaks will resume the rollout.
	resumable bool
	// skipLastCheck leaves the health of the last wave to the caller.
	skipLastWaveHealthCheck bool
	// sync reports that the plans come from the desired state. Such a rollout yields to any other.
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

func (p memberPlan) hasFailed() bool { return p.Plan == nil }

// resolve returns the spec and the members of the named group. The spec is nil if there is no such group or the group
// is hidden from Clouddriver.
func (g *Groups) resolveGroup(name string) (r *groupspec.Spec, members []string, err error) {
	if r = g.findSpec(name); r == nil {
		return nil, nil, nil
	}
	all, complete := g.Accounts.List()
	if !complete {
		// A partial member list would be mistaken for the whole group.
		return nil, nil, &notStartedError{
			fmt.Errorf("group %q: the bridge has not loaded all accounts yet; nothing was changed", name)}
	}
	if _, problem := groupAccount(r, all); problem != "" {
		return nil, nil, nil
	}
	return r, accountNames(membersOf(r, all)), nil
}

// notStartedError signals to Clouddriver that it may retry the command, usually because nothing was changed.
type notStartedError struct{ error }

func (*notStartedError) NotStarted() bool { return true }

// setPlan gives all members the same plan. A resumed rollout keeps the members that it started with.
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
