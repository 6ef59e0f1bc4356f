package group

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file selects the members of a new rollout, or loads an existing rollout from the journal.

// coordinator takes one rollout through its phases.
type coordinator struct {
	*execution

	deployer  *Deployer
	client    Client
	preflight *preflight
	saver     *saver
	// saveFailed is true if the last write to the journal failed. Only the goroutine of runStateMachine uses it.
	saveFailed bool
}

func (d *Deployer) newCoordinator(ctx context.Context, r rolloutRequest) *coordinator {
	caller, client := call.CallerOf(ctx), d.Pool.Client(r.spec.Name).WithSharedDecoder()
	e := &execution{
		rolloutRequest: r, deployOptions: &d.deployOptions, failedObjectByMember: map[string]string{},
		lease: d.Journal.NewLease(store.Rollout{
			ID: r.id, Group: r.spec.Name, Verb: r.verb, Target: r.target, User: caller.Actor(),
			ExecutionHeader: caller.Execution, PipelineExecutionID: pipelineID(caller.Execution), TaskID: r.taskID,
		}),
		detail: rolloutDetail{
			ClaimedObjects: map[string]string{}, DeletedObjects: map[string]bool{}, Members: map[string]*memberDetail{},
			Values: r.values, AutoRollback: r.spec.AutoRollback, Caller: caller,
		},
	}
	return &coordinator{execution: e, deployer: d, client: client, saver: &saver{execution: e, load: &d.load},
		preflight: &preflight{execution: e, client: client, agentDeadline: d.Pool.agentDeadline(r.spec),
			revisions: newRevisionFinder(e)}}
}

// run resumes an existing rollout, or starts a new one if existing is nil.
func (c *coordinator) run(ctx context.Context, existing *journalRecord) (executionResult, error) {
	if existing != nil {
		return c.resume(ctx, existing)
	}
	return c.start(ctx)
}

// start runs a new rollout. It returns an error if the journal is unavailable, or if the rollout was suspended and can
// be resumed.
func (c *coordinator) start(ctx context.Context) (executionResult, error) {
	history := &historyLookup{execution: c.execution}
	if replan, err := history.loadHistory(ctx); err != nil || replan {
		return executionResult{replanRequest: &rollout.Replan{Wave: 1, Members: c.members}}, err
	}
	c.preflight.previousAttempt = history.previousAttempt
	members, notes, err := c.selectMembers(ctx, history)
	if err != nil {
		return executionResult{}, err
	}
	if len(members) == 0 {
		return executionResult{state: rollout.State{Outcome: rollout.Complete}, warnings: notes}, nil
	}
	for _, note := range notes {
		c.reportProgressLine(note)
	}
	// Record the objects that the rollout changes (its claims) now, so that the journal lists them even if the rollout
	// is rejected before its dry run.
	for _, member := range members {
		c.recordClaims(member.Name, c.memberDetail(member.Name))
	}
	m := c.newMachine(ctx, members)
	if reason := c.Guard.stopReason(ctx, c.spec.Name, nil, true); reason != "" {
		m.Stop(reason)
	}
	return c.runToEnd(ctx, m)
}

// runToEnd runs the state machine, and then the automatic rollback if the rollout has stopped.
func (c *coordinator) runToEnd(ctx context.Context, m *rollout.Machine) (executionResult, error) {
	res, err := c.runStateMachine(ctx, m)
	if err != nil {
		return res, err
	}
	return c.rollBackIfStopped(ctx, res)
}

// selectMembers returns the members that take part in the rollout, and informational messages for the caller. It
// returns no members if there is nothing to do.
func (c *coordinator) selectMembers(ctx context.Context,
	history *historyLookup) (members []rollout.Member, notes []string, err error) {
	candidates := c.members
	if history.undoableChanges != nil {
		if candidates, err = history.membersToUndo(ctx, c.client, c.preflight.agentDeadline); err != nil {
			return nil, nil, err
		}
		note := fmt.Sprintf("only the %d of %d clusters that still have its pod template are rolled back",
			len(candidates), len(c.members))
		if len(candidates) == 0 {
			note = "nothing was rolled back, because no cluster has a pod template from that rollout. " +
				"An undo restores only pod templates; to restore replicas or other resources, or to go further back, deploy again"
		}
		notes = append(notes, fmt.Sprintf("group %s: a recent rollout of %s did not complete: %s", c.spec.Name,
			c.target, note))
	}
	active, idle, outOfScope := 0, 0, c.scopeViolations(ctx)
	for _, name := range candidates {
		p := c.plans[name]
		if !p.planningFailed() && len(p.Steps) == 0 {
			idle++
			continue
		}
		if !p.disconnected || !c.spec.SkipAbsent {
			active++
		}
		member := rollout.Member{Name: name, Phase: rollout.Pending}
		if err := outOfScope[name]; err != nil {
			member.Phase, member.Problem = rollout.Failed, problemf("%s", err)
		}
		members = append(members, member)
	}
	if active == 0 && (idle > 0 || len(candidates) == 0 && len(c.members) > 0) {
		return nil, notes, nil
	}
	for _, name := range slices.Sorted(maps.Keys(c.earlierStages.excludedMembers)) {
		c.saver.excludedMembers = append(c.saver.excludedMembers, name)
		members = append(members, rollout.Member{
			Name: name, Phase: rollout.Skipped, Problem: rollout.Problem{Reason: c.earlierStages.excludedMembers[name]},
		})
	}
	return members, notes, nil
}

// membersToUndo returns the members that still run a pod template from an incomplete rollout. A member that was already
// repaired is skipped, because an undo would restore the bad template. A member that cannot be read is included, so
// that the dry run reports the error.
func (h *historyLookup) membersToUndo(ctx context.Context, client Client,
	agentDeadline time.Time) (members []string, err error) {
	keep := make([]bool, len(h.members))
	forEachMember(h.members, func(i int, member string) {
		changes := h.undoableChanges[member]
		if len(changes) == 0 {
			return
		}
		live, a := client.getObjectWithRetry(ctx, agentDeadline, member, changes[0].Ref)
		template := live.Fingerprint().PodTemplateHash
		keep[i] = !a.ok() || live != nil && slices.ContainsFunc(changes, func(t trackedObject) bool {
			return t.FingerprintAfter == nil && template != t.FingerprintBefore.PodTemplateHash ||
				t.FingerprintAfter != nil && template == t.FingerprintAfter.PodTemplateHash
		})
	})
	for i, member := range h.members {
		if keep[i] {
			members = append(members, member)
		}
	}
	return members, ctx.Err()
}

// scopeViolations returns an error for each member whose namespace or kind restrictions do not allow its plan. It also
// checks disconnected members.
func (c *coordinator) scopeViolations(ctx context.Context) map[string]error {
	rejected := map[string]error{}
	for _, member := range c.members {
		if p := c.plans[member]; !p.planningFailed() {
			if err := c.Directory.validateScope(ctx, member, p.Plan); err != nil {
				rejected[member] = err
			}
		}
	}
	return rejected
}

// validateScope returns an error unless the current definition of a member allows every step of a plan.
//
// The bridge cannot rely on Clouddriver for this check. Clouddriver validates only namespaces
// (KubernetesValidationUtil, 2026.2), its copy of the group's definition can be out of date, and it is not involved in
// a sync.
func (d *Directory) validateScope(ctx context.Context, member string, p *plan.Plan) error {
	account, found := d.Accounts.Find(ctx, member)
	if !found {
		return errors.New("cannot check the account's namespace and kind restrictions: account not found")
	}
	allowed := accountScope(account.Declaration)
	if allowed.isUnrestricted() {
		return nil
	}
	for _, step := range p.Steps {
		// Allow an empty namespace, as Clouddriver does for a single account. The resource is then cluster-scoped, or
		// it goes to the default namespace of the member's kubeconfig.
		if namespace := step.Ref.Namespace; namespace != "" && !allowed.allowsNamespace(namespace) {
			return fmt.Errorf("namespace %.63q is not allowed by the account's namespaces or omitNamespaces", namespace)
		}
		// Allow traffic patches of any kind. Clouddriver patches the pods of a workload that it enables or disables,
		// even if the account does not allow pods.
		if err := allowed.validateKind(step, account); err != nil && !step.IsTrafficPatch {
			return err
		}
	}
	return nil
}

// Guard decides whether a group may change its members now.
type Guard struct {
	Directory *Directory
	Breaker   *CircuitBreaker
	// DescribeFreeze describes the freeze of a group or an account, such as "frozen until 12:00 by ada: reason". It
	// returns "" if there is none.
	DescribeFreeze func(name string) string
}

// stopReason returns why a group must not start changes now, or "" if it may. The group may be deleted or frozen, or
// one of the members may be frozen. If checkBreaker is true, an open circuit breaker is also a reason. Callers set
// checkBreaker only when a wave starts.
func (g *Guard) stopReason(ctx context.Context, group string, members []rollout.Member, checkBreaker bool) string {
	if g.Directory.findSpec(group) == nil {
		return "the group was deleted"
	}
	if freeze := g.DescribeFreeze(group); freeze != "" {
		return "the group is " + freeze
	}
	for _, m := range members {
		if freeze := g.DescribeFreeze(m.Name); freeze != "" && m.Wave > 0 {
			return "account " + m.Name + " is " + freeze
		}
	}
	if checkBreaker {
		return g.Breaker.refreshOpenReason(ctx)
	}
	return ""
}

// resume continues a rollout from the journal, or returns its result if it has ended.
func (c *coordinator) resume(ctx context.Context, r *journalRecord) (executionResult, error) {
	if r.isUnfinished() {
		timeoutCtx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
		defer cancel()
		err := c.lease.TakeOver(timeoutCtx, r.row.Owner, string(rollout.Running))
		if err != nil && !c.lease.IsLost() {
			return executionResult{}, err
		}
		// Reload the record, because the previous owner may have updated it before the takeover.
		if r, err = c.Journal.findRecord(ctx, r.row.ID); err != nil {
			return executionResult{}, err
		}
		if r == nil || c.lease.IsLost() && r.isUnfinished() {
			return executionResult{}, errTakenOver
		}
	}
	outputs, err := c.Journal.decryptOutputs(r.row)
	if err != nil {
		return executionResult{}, err
	}
	if !r.isUnfinished() {
		c.detail.AutoRollback = r.detail.AutoRollback
		return c.rollBackIfStopped(ctx, executionResult{state: r.state, errorMessage: r.summary.Error,
			warnings: r.summary.Warnings, outputs: outputs})
	}
	c.lease.Row, c.saver.excludedMembers, c.saver.inJournal = r.row, r.summary.ExcludedMembers, true
	c.outputs, c.saver.outputsSaved = outputs, outputs != nil
	c.diff.report = r.summary.Diff
	if c.onRecorded != nil {
		c.onRecorded()
	}
	// Restart a stored rollout that has no members. Release 0.2.0 stored a rollout in that form before its dry run.
	if len(r.state.Members) == 0 {
		return c.start(ctx)
	}
	claims, deleted, members := c.detail.ClaimedObjects, c.detail.DeletedObjects, c.detail.Members
	maps.Copy(claims, r.detail.ClaimedObjects)
	maps.Copy(deleted, r.detail.DeletedObjects)
	maps.Copy(members, r.detail.Members)
	c.detail = r.detail
	c.detail.ClaimedObjects, c.detail.DeletedObjects, c.detail.Members = claims, deleted, members
	if c.plannedWave == 0 {
		c.Log.Warn("resuming a rollout that was interrupted", "group", c.spec.Name, "rollout", c.id,
			"change", r.row.Verb+" "+r.row.Target, "wavesStarted", r.state.StartedWaveCount)
	}
	return c.runToEnd(ctx, rollout.Resume(time.Now(), c.machineConfig(), r.state))
}

func (c *coordinator) machineConfig() rollout.Config {
	cfg := rollout.Config{
		MaxFailures:   max(0, c.spec.MaximumFailures-c.earlierStages.failedMemberCount),
		MaxConcurrent: maxConcurrentMembers, HealthTimeout: c.spec.Settle,
		LastWaveHealthTimeout: max(c.spec.Settle, c.spec.LastWaveSettle), ReplanEachWave: c.replanEachWave,
		PlannedWave: c.plannedWave, AutoRollback: c.rollsBackAutomatically(),
	}
	if c.skipLastWaveHealthCheck && !cfg.AutoRollback { // A failure that only Orca sees would not be rolled back.
		cfg.LastWaveHealthTimeout = 0
	}
	return cfg
}
