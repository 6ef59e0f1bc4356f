package deploy

import (
	"context"
	"errors"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides whether a rollout may have any effect. Nothing in it changes a member or the journal.

// admitRollout returns why the rollout must not start, or the zero Problem.
func (c *coordinator) admitRollout(ctx context.Context, members []rollout.Member) (rollout.Problem, error) {
	if problem := c.Guard.StopReason(ctx, c.Spec.Name, members, true); problem.ReasonCode != "" {
		return problem, nil
	}
	return c.sequencer.checkEarlierStages(ctx)
}

// admitMember checks whether the rollout may change a member now. It runs before the dry run, and again just before
// the change. A member that has left the group is skipped.
func (c *coordinator) admitMember(ctx context.Context, account string) rollout.Result {
	problem := c.Guard.CheckMember(ctx, c.Spec.Name, account, c.Plans[account].Plan)
	r := rollout.Result{Problem: problem, NothingChanged: true}
	switch r.ReasonCode {
	case "":
		r.Code = rollout.Success
	case reasoncode.MemberNotFound:
		r.Code = rollout.Skip
	}
	return r
}

// runPreflight runs the dry runs of a new machine without recording the rollout, and reports whether it is admitted.
func (c *coordinator) runPreflight(ctx context.Context, m *rollout.Machine) (admitted bool, err error) {
	m.SetMaxConcurrent(max(1, len(c.Members))) // ForEach limits the concurrency.
	for names := m.NextDryRuns(); len(names) > 0; names = m.NextDryRuns() {
		results := make([]rollout.Result, len(names))
		member.ForEach(names, func(i int, name string) { results[i] = c.preflight.dryRun(ctx, name) })
		for i, name := range names {
			m.RecordDryRunResult(name, results[i])
		}
	}
	state := m.State()
	if state.Outcome != rollout.Running {
		return false, nil
	}
	// Check again, because the dry runs can take minutes.
	problem, err := c.admitRollout(ctx, state.Members)
	if problem.ReasonCode != "" {
		m.Reject(problem)
	}
	return err == nil && problem.ReasonCode == "", err
}

// predictSync returns the result that a sync has if every admitted change succeeds.
func (c *coordinator) predictSync(ctx context.Context) (res executionResult, err error) {
	// The deadline of a dry run does not limit the soak of the real sync.
	m, _, err := c.prepareMachine(context.WithoutCancel(ctx))
	if err != nil || m == nil {
		return res, err
	}
	admitted, err := c.runPreflight(ctx, m)
	if err != nil {
		return res, err
	}
	if admitted {
		older, err := c.sequencer.findOlderRollouts(ctx, m.State().ParticipantNames(), c.tracker.writeSet())
		if err != nil {
			return res, err
		}
		if i := slices.IndexFunc(older, blocksSync); i >= 0 {
			m.Reject(syncConflictProblem(older[i]))
		}
	}
	res.state = m.State()
	res.errorMessage, _ = journal.ResultMessages(c.Spec.Name, res.state, false)
	for i, account := range res.state.Members {
		if account.Phase == rollout.Pending && res.state.Outcome == rollout.Running {
			res.state.Members[i].Phase = rollout.Applied
		}
	}
	return res, nil
}

// authorizeRollout checks the caller before a rollout has any effect, including on other rollouts. A rollout that has
// started must be able to stop and roll back, so it only waits for unknown roles here. Each Apply checks its member.
func (d *Deployer) authorizeRollout(ctx context.Context, members []string, existing *journal.Record) error {
	if existing == nil {
		return d.Directory.Authorize(ctx, registry.ActionWrite, members...)
	}
	if !existing.IsUnfinished() {
		return nil
	}
	for _, m := range existing.State.Members {
		if err := d.Directory.Authorize(ctx, registry.ActionWrite, m.Name); errors.Is(err, registry.ErrRolesUnknown) {
			return err
		}
	}
	return nil
}
