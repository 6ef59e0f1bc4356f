package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
)

// This file turns the waves of a group into the waves of one rollout.

// maxListedOverrides limits the unmatched overrides that one error names.
const maxListedOverrides = 5

// assignWaves matches the wave selectors of a group against its members. It also returns an error if the selector of an
// override matches no member, because the members that it was meant for would get the wrong values.
func assignWaves(spec *groupspec.Spec, members []call.Account) (groupspec.WaveAssignment, error) {
	labelsByMember := make(map[string]map[string]string, len(members))
	for _, m := range members {
		labelsByMember[m.Declaration.GetName()] = m.Labels
	}
	assignment, err := spec.AssignWaves(labelsByMember)
	if unmatched := spec.UnmatchedOverrides(labelsByMember); err == nil && len(unmatched) > 0 {
		err = errors.New(strings.Join(rollout.LimitReasons(unmatched, maxListedOverrides), "; "))
	}
	return assignment, err
}

// setWaves sets the waves that a rollout to all members would have, or the problem that would reject the rollout.
func (s *State) setWaves(spec *groupspec.Spec, members []call.Account, accountsLoaded bool) {
	assignment, err := assignWaves(spec, members)
	switch {
	case !accountsLoaded || len(members) == 0:
	case err != nil:
		s.WaveProblem = err.Error()
	default:
		s.WaveProblem = permissionProblem(members)
	}
	for _, wave := range assignment.Split(accountNames(members)) {
		if len(s.Waves) == 0 {
			wave.Soak += spec.DefaultSoak(wave.Wave)
		}
		if len(wave.Members) > 0 {
			s.Waves, s.WaveSettings = append(s.Waves, wave.Members), append(s.WaveSettings, wave.Wave)
		}
	}
}

// wavePlanner plans the waves of a new rollout. It holds all its inputs, so that the state machine can call it.
type wavePlanner struct {
	spec       *groupspec.Spec
	assignment groupspec.WaveAssignment
	// runsNewRevision reports whether a member has pods of a new revision after the change.
	runsNewRevision func(member string) bool
	// soaks is false if the rollout leaves nothing running that a soak could check.
	soaks bool
	// isUndo is true if the rollout restores an earlier revision. A missing canary must not block that recovery.
	isUndo bool
	// timeout is how long the caller waits for the rollout. It is zero if there is no deadline.
	timeout time.Duration
}

// newMachine returns the state machine of a new rollout. The machine rejects the rollout if the group's selectors are
// invalid for its current members, unless the rollout is an undo.
func (c *coordinator) newMachine(ctx context.Context, members []rollout.Member) *rollout.Machine {
	all, _ := c.Directory.Accounts.List()
	assignment, err := assignWaves(c.spec, membersOf(c.spec, all))
	planner := wavePlanner{spec: c.spec, assignment: assignment, isUndo: c.isUndo(),
		runsNewRevision: c.preflight.revisions.runsNewRevision}
	if planner.isUndo { // Rolling back an undo would reinstall the version that it removes.
		c.detail.AutoRollback = false
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		planner.timeout = time.Until(deadline)
	}
	planner.soaks = !planner.isUndo && c.verb != disableVerb && c.hasStep(c.needsSoak)
	if planner.soaks && c.spec.Settle > 0 {
		c.preflight.revisions.findUnprovenWorkloads(ctx)
	}
	if !planner.soaks && c.spec.TotalSoak() > 0 {
		c.reportProgressLine("group " + c.spec.Name + ": no soak, because this stage does not start or update " +
			"a long-running workload, or only undoes a rollout")
	}
	cfg := c.machineConfig()
	cfg.PlanWaves = planner.planWaves
	m := rollout.New(time.Now(), cfg, members)
	if err != nil && !planner.isUndo {
		m.Stop(err.Error())
	}
	return m
}

// isUndo reports whether the rollout restores an earlier revision.
func (s *planSet) isUndo() bool {
	return s.hasStep(func(_ string, step plan.Step) bool { return step.Op.GetRolloutUndo() != nil })
}

// hasStep reports whether the plan of any member has a step that matches.
func (s *planSet) hasStep(matches func(member string, step plan.Step) bool) bool {
	return slices.ContainsFunc(s.members, func(member string) bool {
		p := s.plans[member]
		return !p.planningFailed() &&
			slices.ContainsFunc(p.Steps, func(step plan.Step) bool { return matches(member, step) })
	})
}

// planWaves implements rollout.Config.PlanWaves.
func (p wavePlanner) planWaves(members []rollout.Member) (result rollout.WavePlan, err error) {
	var passed []string
	for _, m := range members {
		if m.Phase == rollout.Pending {
			passed = append(passed, m.Name)
		}
	}
	remaining, totalSoak, hasCanary := len(passed), time.Duration(0), false
	for _, wave := range p.assignment.Split(passed) {
		remaining -= len(wave.Members)
		// A chosen wave protects the members of the waves after it.
		isCanary := wave.Selector != nil && remaining > 0
		if len(wave.Members) == 0 && isCanary {
			warning, err := p.checkEmptyCanary(wave.Index, members)
			if err != nil {
				return rollout.WavePlan{}, err
			}
			result.Warnings = append(result.Warnings, warning)
		}
		if len(wave.Members) == 0 {
			continue
		}
		settings := rollout.WaveSettings{MaxConcurrent: wave.MaxConcurrent, Required: isCanary && !p.isUndo}
		if p.soaks {
			switch settings.Soak = wave.Soak; {
			case !slices.ContainsFunc(wave.Members, p.runsNewRevision):
			case hasCanary:
				settings.FallbackSoak = p.spec.DefaultSoak(wave.Wave)
			default:
				settings.Soak, hasCanary = wave.Soak+p.spec.DefaultSoak(wave.Wave), true
			}
			totalSoak += settings.Soak
		}
		result.Waves = append(result.Waves, rollout.PlannedWave{WaveSettings: settings, Members: wave.Members})
	}
	if totalSoak > 0 && p.timeout != 0 && totalSoak >= p.timeout-deadlineMargin {
		return rollout.WavePlan{}, fmt.Errorf("the soak times add up to %s, but the command times out after %s; "+
			`use a longer --timeout with "fairlead kubectl", set a shorter soak in the group's waves, or upgrade a `+
			"plugin of version 0.2.0 or earlier",
			totalSoak, p.timeout.Round(time.Second))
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
