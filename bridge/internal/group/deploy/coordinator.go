package deploy

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file selects the members of a new rollout, or loads an existing rollout from the journal.

// coordinator takes one rollout through its phases. Resuming a rollout creates a new coordinator, which takes over the
// lease.
type coordinator struct {
	*rolloutRequest
	*Deployer
	lease     *journal.Lease
	tracker   *tracker
	client    member.Client
	sequencer sequencer
	preflight *preflight
	saver     *saver
	verifier  *verifier

	// saveFailed is true if the last write to the journal failed. Only the goroutine of runStateMachine uses it.
	saveFailed bool
}

func (d *Deployer) newCoordinator(ctx context.Context, r rolloutRequest) *coordinator {
	caller := call.CallerOf(ctx)
	r.undo = parseUndo(r.Set)
	c := &coordinator{rolloutRequest: &r, Deployer: d, client: d.Pool.Client(r.Spec.Name).WithSharedDecoder(),
		lease: d.Journal.NewLease(store.Rollout{
			ID: r.id, Group: r.Spec.Name, Verb: r.verb, Target: r.target, User: caller.Actor(),
			ExecutionHeader: caller.Execution, PipelineExecutionID: journal.PipelineID(caller.Execution),
			TaskID: r.taskID, TargetKey: r.targetKey,
		})}
	c.resetPhases(caller)
	return c
}

// resetPhases discards what the phases have found out, and gives each phase the dependencies that it needs.
func (c *coordinator) resetPhases(caller call.Caller) {
	t := &tracker{plans: c.Plans, failedObjectByMember: map[string]string{}, detail: journal.Detail{
		WriteSet: map[string]string{}, DeletedObjects: map[string]bool{},
		Members: map[string]*history.MemberDetail{},
		Values:  c.Values, AutoRollback: c.Spec.AutoRollback, Caller: caller, Selection: c.selection,
	}}
	c.tracker, c.verifier = t, newVerifier(c.rolloutRequest, c.Pool.Client(c.Spec.Name), c.Log)
	c.sequencer = sequencer{rolloutRequest: c.rolloutRequest, tracker: t, journal: c.Journal, row: &c.lease.Row}
	c.preflight = &preflight{Set: c.Set, tracker: t, client: c.client.BeforeFirstWave(c.Spec),
		previous: c.Journal.Previous, newStateRecorder: c.newStateRecorder, isStrict: c.hasStrictPreflight,
		revisions: newRevisionFinder(c.rolloutRequest, t, c.HealthPolicy)}
	c.saver = &saver{rolloutRequest: c.rolloutRequest, tracker: t, sequencer: c.sequencer, diff: &c.preflight.diff,
		journal: c.Journal, lease: c.lease, desiredState: c.DesiredState, guard: c.Guard, load: &c.load,
		agentProcessIDs: c.Pool.AgentProcessIDs, inJournal: c.saver != nil && c.saver.inJournal}
}

// run resumes an existing rollout, or starts a new one if existing is nil.
func (c *coordinator) run(ctx context.Context, existing *journal.Record) (executionResult, error) {
	if existing != nil {
		return c.resume(ctx, existing)
	}
	return c.start(ctx)
}

// start runs a new rollout. It returns an error if the journal is unavailable, or if the rollout was suspended and can
// be resumed.
func (c *coordinator) start(ctx context.Context) (executionResult, error) {
	// A step that depends on the object's history must wait for older rollouts before it reads that history. Any other
	// rollout stops them with its first journal write.
	older, err := c.sequencer.findHistoryWriters(ctx)
	if err != nil {
		return executionResult{}, err
	}
	hasLivePlans := c.ReplanEachWave // The older rollouts can outdate such plans.
	m, notes, err := c.prepareMachine(ctx)
	mustStopOlder := len(older) > 0
	if mustStopOlder && m != nil {
		mustStopOlder, err = c.runPreflight(ctx, m)
	}
	switch {
	case err != nil:
		return executionResult{}, err
	case mustStopOlder:
		if err := c.sequencer.stopHistoryWriters(ctx); err != nil {
			return executionResult{}, err
		}
		if err := c.awaitSupersededRollbacks(ctx); err != nil || hasLivePlans {
			return executionResult{replanRequest: &rollout.Replan{Wave: 1, Members: c.Members}}, err
		}
		// Discard the preflight, because the older rollouts may have changed more members since.
		c.resetPhases(call.CallerOf(ctx))
		return c.start(ctx)
	case m == nil && c.undo.idleProblem().ReasonCode != "":
		m = c.newMachine(ctx, nil)
		m.Reject(c.undo.idleProblem())
	case m == nil:
		return executionResult{state: rollout.State{Outcome: rollout.Complete}, warnings: notes}, nil
	}
	for _, note := range notes {
		c.reportProgressLine(note)
	}
	return c.runToEnd(ctx, m)
}

// prepareMachine returns the machine of a new rollout, and informational messages for the caller. The machine has the
// result of every admission check except the dry run. It is nil if the rollout has nothing to do.
func (c *coordinator) prepareMachine(ctx context.Context) (m *rollout.Machine, notes []string, err error) {
	if c.preflight.earlierAttempts, err = c.findEarlierAttempts(ctx, c.Journal); err != nil {
		return nil, nil, err
	}
	candidates := c.Members
	if c.undo != nil {
		if candidates, notes, err = c.resolveUndo(ctx); err != nil {
			return nil, nil, err
		}
	}
	members := c.selectMembers(ctx, candidates)
	// An undo without members still needs admission, because it stops a deploy that has not changed a member yet.
	if len(members) == 0 && !c.isUndo() {
		return nil, notes, nil
	}
	problem, err := c.admitRollout(ctx, nil)
	if err != nil || len(members) == 0 && problem.ReasonCode == "" {
		return nil, notes, err
	}
	// Record the objects that the rollout changes (its write set) now, so that the journal lists them even if the
	// rollout is rejected before its dry run.
	for _, account := range members {
		c.tracker.recordWrites(account.Name, c.tracker.memberDetail(account.Name))
	}
	c.tracker.detail.KeepsPodTemplates = c.keepsPodTemplates()
	if m = c.newMachine(ctx, members); problem.ReasonCode != "" {
		m.Reject(problem)
	}
	return m, notes, nil
}

// runToEnd runs the state machine, and then the automatic rollback if the rollout has stopped.
func (c *coordinator) runToEnd(ctx context.Context, m *rollout.Machine) (executionResult, error) {
	res, err := c.runStateMachine(ctx, m)
	defer c.verifier.awaitCleanup()()
	if err != nil {
		return res, err
	}
	return c.rollBackIfStopped(ctx, res)
}

// selectMembers returns the candidates that take part in the rollout. It returns no members if there is nothing to do.
func (c *coordinator) selectMembers(ctx context.Context, candidates []string) (members []rollout.Member) {
	active, idle := 0, 0
	for _, name := range candidates {
		p := c.Plans[name]
		if !p.PlanningFailed() && p.IsEmpty() {
			idle++
			continue
		}
		if p.Problem.ReasonCode != reasoncode.Disconnected || !c.Spec.SkipDisconnected {
			active++
		}
		account := rollout.Member{Name: name, Phase: rollout.Pending}
		account.Verification.HasNoJobs = c.isSync && !p.PlanningFailed() && len(p.Verifications) == 0
		switch r := c.admitMember(ctx, name); {
		case r.Code == rollout.Skip:
			account.Phase, account.Problem = rollout.Skipped, r.Problem
		case r.Code != rollout.Success:
			account.Phase, account.Problem = rollout.Failed, r.Problem
		case c.undo.skipReason(name).ReasonCode != "":
			account.Phase, account.Problem = rollout.Skipped, c.undo.skipReason(name)
		}
		members = append(members, account)
	}
	leavesOutAllMembers := len(candidates) == 0 && len(c.Members) > 0
	hasOnlyIdleMembers := active == 0 && idle > 0
	if leavesOutAllMembers || hasOnlyIdleMembers {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(c.earlierStages.ExcludedMembers)) {
		c.saver.excludedMembers = append(c.saver.excludedMembers, name)
		members = append(members, rollout.Member{
			Name: name, Phase: rollout.Skipped, Problem: c.earlierStages.ExcludedMembers[name],
		})
	}
	return members
}

// resume continues a rollout from the journal, or returns its result if it has ended.
func (c *coordinator) resume(ctx context.Context, r *journal.Record) (executionResult, error) {
	if r.IsUnfinished() {
		timeoutCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
		defer cancel()
		err := c.lease.TakeOver(timeoutCtx, r.Row.Owner, string(rollout.Running))
		if err != nil && !c.lease.IsLost() {
			return executionResult{}, err
		}
		// Reload the record, because the previous owner may have updated it before the takeover.
		if r, err = c.Journal.FindRecord(ctx, r.Row.ID); err != nil {
			return executionResult{}, err
		}
		if r == nil || c.lease.IsLost() && r.IsUnfinished() {
			return executionResult{}, journal.ErrTakenOver
		}
	}
	outputs, err := c.Journal.DecryptOutputs(r.Row)
	if err != nil {
		return executionResult{}, err
	}
	c.verifier.resume(ctx, r.State)
	if !r.IsUnfinished() {
		defer c.verifier.awaitCleanup()()
		c.tracker.detail.AutoRollback = r.Detail.AutoRollback
		return c.rollBackIfStopped(ctx, executionResult{state: r.State, errorMessage: r.Summary.Error,
			warnings: r.Summary.Warnings, outputs: outputs, isRecorded: true})
	}
	c.lease.Row, c.saver.excludedMembers, c.saver.inJournal = r.Row, r.Summary.ExcludedMembers, true
	c.tracker.outputs, c.saver.outputsSaved = outputs, outputs != nil
	c.preflight.diff.report = r.Summary.Diff
	if c.onRecorded != nil {
		c.onRecorded()
	}
	// Restart a stored rollout that has no members. Release 0.2.0 stored a rollout in that form before its dry run.
	if len(r.State.Members) == 0 {
		return c.start(ctx)
	}
	detail := &c.tracker.detail
	writeSet, deleted, members := detail.WriteSet, detail.DeletedObjects, detail.Members
	maps.Copy(writeSet, r.Detail.WriteSet)
	maps.Copy(deleted, r.Detail.DeletedObjects)
	maps.Copy(members, r.Detail.Members)
	*detail = r.Detail
	detail.WriteSet, detail.DeletedObjects, detail.Members = writeSet, deleted, members
	if c.undo != nil && detail.UndoRevisions != nil {
		if err := c.setUndoPlans(ctx, detail.UndoRevisions); err != nil {
			return executionResult{}, err
		}
	}
	if c.plannedWave == 0 {
		c.Log.Warn("resuming a rollout that was interrupted", "group", c.Spec.Name, "rollout", c.id,
			"change", r.Row.Verb+" "+r.Row.Target, "wavesStarted", r.State.StartedWaveCount)
	}
	return c.runToEnd(ctx, rollout.Resume(time.Now(), c.machineConfig(ctx), r.State))
}

func (c *coordinator) machineConfig(ctx context.Context) rollout.Config {
	cfg := rollout.Config{
		MaxFailures:   max(0, c.Spec.MaxFailures-c.earlierStages.FailedMemberCount),
		MaxConcurrent: member.MaxConcurrent, ReadinessTimeout: c.Spec.ReadinessTimeout,
		LastWaveReadinessTimeout: max(c.Spec.ReadinessTimeout, c.Spec.LastWaveReadinessTimeout),
		ReplanEachWave:           c.ReplanEachWave, PlannedWave: c.plannedWave,
		AutoRollback: c.tracker.rollsBackAutomatically(),
	}
	if deadline, hasDeadline := ctx.Deadline(); hasDeadline {
		cfg.Deadline = deadline.Add(-rollout.DeadlineMargin)
	}
	if c.skipLastWaveHealthCheck && !cfg.AutoRollback { // A failure that only Orca sees would not be rolled back.
		cfg.LastWaveReadinessTimeout = 0
	}
	if cfg.Verifies = c.HasVerification(); cfg.Verifies {
		cfg.ReadinessTimeout = cmp.Or(cfg.ReadinessTimeout, verificationReadinessTimeout)
		cfg.LastWaveReadinessTimeout = max(cfg.LastWaveReadinessTimeout, cfg.ReadinessTimeout)
	}
	return cfg
}

func (c *coordinator) newStateRecorder(client member.Client, account string, isResumed bool) *capture.Recorder {
	p := cmp.Or(c.Plans[account].Plan, &plan.Plan{}) // Planning can fail just before a wave.
	return capture.NewRecorder(capture.Options{Client: client, States: c.Journal.Previous, Lease: c.lease, Log: c.Log,
		Member: account, Steps: p.Steps, IsRequired: c.tracker.rollsBackAutomatically(),
		IsResumed: isResumed, OnReadFailure: c.tracker.recordDisconnected,
		Earlier: c.interruptedSyncs[account]})
}
