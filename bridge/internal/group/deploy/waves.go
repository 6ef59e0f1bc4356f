package deploy

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file turns the waves of a group into the waves of one rollout.

// wavePlanner plans the waves of a new rollout. It holds all its inputs, so that the state machine can call it.
type wavePlanner struct {
	spec       *groupspec.Spec
	assignment groupspec.WaveAssignment
	// runsNewRevision reports whether a member has pods of a new revision after the change.
	runsNewRevision func(member string) bool
	// preflightWarnings returns the warnings of the dry runs, after all of them have ended.
	preflightWarnings func() []string
	// soaks is false if the rollout leaves nothing running that a soak could check.
	soaks bool
	// isUndo is true if the rollout restores an earlier revision. A missing canary must not block that recovery.
	isUndo bool
	// warnings are about the members that are in no wave.
	warnings []string
	// timeout is how long the caller waits for the rollout. It is zero if there is no deadline.
	timeout time.Duration
}

// newMachine returns the state machine of a new rollout. The machine rejects the rollout if the group's selectors are
// invalid for its current members, unless the rollout is an undo.
func (c *coordinator) newMachine(ctx context.Context, members []rollout.Member) *rollout.Machine {
	all, _ := c.Directory.Accounts.List()
	assignment, err := registry.AssignWaves(c.Spec, registry.MembersOf(c.Spec, all))
	planner := wavePlanner{spec: c.Spec, assignment: assignment, isUndo: c.isUndo(),
		runsNewRevision: c.preflight.revisions.runsNewRevision, warnings: c.undo.warnings(),
		preflightWarnings: c.preflight.inconclusive.warnings}
	onlyVerifies := c.HasVerification() && !c.HasStep(func(string, plan.Step) bool { return true })
	if planner.isUndo || onlyVerifies { // Rolling back an undo would reinstall the version that it removes.
		c.tracker.detail.AutoRollback = false
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		planner.timeout = time.Until(deadline)
	}
	planner.soaks = !planner.isUndo && c.action() != history.Disable && c.HasStep(c.preflight.revisions.needsSoak)
	if planner.soaks && c.Spec.ReadinessTimeout > 0 {
		c.preflight.revisions.loadProofs(ctx, c.Journal)
	}
	if !planner.soaks && c.Spec.TotalSoak() > 0 {
		c.reportProgressLine("group " + c.Spec.Name + ": no soak, because this stage does not start or update " +
			"a long-running workload, or only undoes a rollout")
	}
	cfg := c.machineConfig(ctx)
	cfg.PlanWaves = planner.planWaves
	m := rollout.New(time.Now(), cfg, members)
	if err != nil && !planner.isUndo {
		m.Stop(rollout.ProblemOf(err))
	}
	return m
}

// planWaves implements rollout.Config.PlanWaves.
func (p wavePlanner) planWaves(members []rollout.Member) (result rollout.WavePlan, err error) {
	var passed []string
	for _, m := range members {
		if m.Phase == rollout.Pending {
			passed = append(passed, m.Name)
		}
	}
	result.Warnings = slices.Concat(p.warnings, p.preflightWarnings())

	remaining, totalSoak := len(passed), time.Duration(0)
	for _, wave := range p.assignment.Split(passed) {
		remaining -= len(wave.Members)
		// A chosen wave protects the members of the waves after it.
		isRequired := wave.Selector != nil && remaining > 0
		if len(wave.Members) == 0 && isRequired {
			warning, err := p.checkEmptyCanary(wave.Index, members)
			if err != nil {
				return rollout.WavePlan{}, reasoncode.NoMemberAvailable.Wrap(err)
			}
			result.Warnings = append(result.Warnings, warning)
		}
		if len(wave.Members) == 0 {
			continue
		}
		settings := rollout.WaveSettings{MaxConcurrent: wave.MaxConcurrent, Required: isRequired && !p.isUndo}
		if p.soaks {
			settings.Soak = wave.Soak
			settings.CanarySoak = p.spec.DefaultSoak(wave.Wave)
		}
		if result.LastCanaryWave == 0 && slices.ContainsFunc(wave.Members, p.runsNewRevision) {
			result.LastCanaryWave = len(result.Waves) + 1
			if settings.CanarySoak > 0 {
				settings.Soak = settings.CanarySoak
			}
		}
		totalSoak += settings.Soak
		result.Waves = append(result.Waves, rollout.PlannedWave{WaveSettings: settings, Members: wave.Members})
	}
	if totalSoak > 0 && p.timeout != 0 && totalSoak >= p.timeout-rollout.DeadlineMargin {
		return rollout.WavePlan{}, reasoncode.SoakTooLong.Wrap(fmt.Errorf(
			"the soak times add up to %s, but the command times out after %s and needs %s to save its result; "+
				`use a longer --timeout with "fairlead kubectl", or set a shorter soak in the group's waves`,
			totalSoak, p.timeout.Round(time.Second), rollout.DeadlineMargin))
	}
	return result, nil
}

// checkEmptyCanary handles a chosen wave in which no member takes part. If a member was skipped, it returns an error,
// because the change would reach later waves without a test. Otherwise, the members have nothing to change, and it
// returns a warning.
func (p wavePlanner) checkEmptyCanary(index int, members []rollout.Member) (warning string, err error) {
	name := p.assignment.Describe(index)
	i := slices.IndexFunc(members, func(m rollout.Member) bool {
		wave, isSelected := p.assignment.SelectingWave(m.Name)
		return isSelected && wave == index
	})
	switch {
	case i < 0:
		return name + " was left out, because this rollout has nothing to change in its members", nil
	case p.isUndo:
		return name + " was left out, because none of its members is available", nil
	}
	return "", fmt.Errorf("no member of %s is available, and later waves must not start without that wave (%s: %s); "+
		"make a member available or change the waves", name, members[i].Name, members[i].Reason)
}
