package group

import (
	"context"
	"crypto/rand"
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

func (g *Groups) newExecution(ctx context.Context, r rolloutRequest) *execution {
	caller := call.CallerOf(ctx)
	return &execution{
		rolloutRequest: r, groups: g, agentDeadline: g.agentDeadline(r.spec), failedObjectByMember: map[string]string{},
		journalRow: store.Rollout{
			ID: r.id, Owner: rand.Text(), Group: r.spec.Name, Verb: r.verb, Target: r.target, User: caller.Actor(),
			ExecutionHeader: caller.Execution, PipelineExecutionID: pipelineID(caller.Execution), TaskID: r.taskID,
			Bridge: g.BridgeName,
		},
		detail: rolloutDetail{
			ClaimedObjects: map[string]string{}, DeletedObjects: map[string]bool{}, Members: map[string]*memberDetail{},
			Values: r.values, AutoRollback: r.spec.AutoRollback, Caller: caller,
		},
	}
}

// run resumes an existing rollout, or starts a new one if existing is nil.
func (e *execution) run(ctx context.Context, existing *journalRecord) (executionResult, error) {
	if existing != nil {
		return e.resume(ctx, existing)
	}
	return e.start(ctx)
}

// start runs a new rollout. It returns an error if the journal is unavailable, or if the rollout was suspended and can
// be resumed.
func (e *execution) start(ctx context.Context) (executionResult, error) {
	if replan, err := e.loadHistory(ctx); err != nil || replan {
		return executionResult{replanRequest: &rollout.Replan{Wave: 1, Members: e.members}}, err
	}
	members, notes, err := e.selectMembers(ctx)
	if err != nil {
		return executionResult{}, err
	}
	if len(members) == 0 {
		return executionResult{state: rollout.State{Outcome: rollout.Complete}, warnings: notes}, nil
	}
	for _, note := range notes {
		e.reportProgressLine(note)
	}
	// Record the objects that the rollout changes (its claims) now, so that the journal lists them even if the rollout
	// is rejected before its dry run.
	for _, member := range members {
		e.recordClaims(member.Name, e.memberDetail(member.Name))
	}
	m := e.newMachine(ctx, members)
	if reason := e.groups.stopReason(ctx, e.spec.Name, nil, true); reason != "" {
		m.Stop(reason)
	}
	return e.runToEnd(ctx, m)
}

// runToEnd runs the state machine, and then the automatic rollback if the rollout has stopped.
func (e *execution) runToEnd(ctx context.Context, m *rollout.Machine) (executionResult, error) {
	res, err := e.runStateMachine(ctx, m)
	if err != nil {
		return res, err
	}
	return e.rollBackIfStopped(ctx, res)
}

// selectMembers returns the members that take part in the rollout, and informational messages for the caller. It
// returns no members if there is nothing to do.
func (e *execution) selectMembers(ctx context.Context) (members []rollout.Member, notes []string, err error) {
	candidates := e.members
	if e.undoableChanges != nil {
		if candidates, err = e.membersToUndo(ctx); err != nil {
			return nil, nil, err
		}
		note := fmt.Sprintf("only the %d of %d clusters that still have its pod template are rolled back",
			len(candidates), len(e.members))
		if len(candidates) == 0 {
			note = "nothing was rolled back, because no cluster has a pod template from that rollout. " +
				"An undo restores only pod templates; to restore replicas or other resources, or to go further back, deploy again"
		}
		notes = append(notes, fmt.Sprintf("group %s: a recent rollout of %s did not complete: %s", e.spec.Name,
			e.target, note))
	}
	active, idle, outOfScope := 0, 0, e.scopeViolations(ctx)
	for _, name := range candidates {
		p := e.plans[name]
		if !p.planningFailed() && len(p.Steps) == 0 {
			idle++
			continue
		}
		if !p.disconnected || !e.spec.SkipAbsent {
			active++
		}
		member := rollout.Member{Name: name, Phase: rollout.Pending}
		if err := outOfScope[name]; err != nil {
			member.Phase, member.Problem = rollout.Failed, problemf("%s", err)
		}
		members = append(members, member)
	}
	if active == 0 && (idle > 0 || len(candidates) == 0 && len(e.members) > 0) {
		return nil, notes, nil
	}
	for _, name := range slices.Sorted(maps.Keys(e.earlierStages.excludedMembers)) {
		e.excludedMembers = append(e.excludedMembers, name)
		members = append(members, rollout.Member{
			Name: name, Phase: rollout.Skipped, Problem: rollout.Problem{Reason: e.earlierStages.excludedMembers[name]},
		})
	}
	return members, notes, nil
}

// membersToUndo returns the members that still run a pod template from an incomplete rollout. A member that was already
// repaired is skipped, because an undo would restore the bad template. A member that cannot be read is included, so
// that the dry run reports the error.
func (e *execution) membersToUndo(ctx context.Context) (members []string, err error) {
	keep := make([]bool, len(e.members))
	forEachMember(e.members, func(i int, member string) {
		changes := e.undoableChanges[member]
		if len(changes) == 0 {
			return
		}
		live, a := e.groups.getObjectWithRetry(ctx, e.agentDeadline, member, changes[0].Ref)
		template := live.Fingerprint().PodTemplateHash
		keep[i] = !a.ok() || live != nil && slices.ContainsFunc(changes, func(t trackedObject) bool {
			return t.FingerprintAfter == nil && template != t.FingerprintBefore.PodTemplateHash ||
				t.FingerprintAfter != nil && template == t.FingerprintAfter.PodTemplateHash
		})
	})
	for i, member := range e.members {
		if keep[i] {
			members = append(members, member)
		}
	}
	return members, ctx.Err()
}

// scopeViolations returns an error for each member whose namespace or kind restrictions do not allow its plan. It also
// checks disconnected members.
func (e *execution) scopeViolations(ctx context.Context) map[string]error {
	rejected := map[string]error{}
	for _, member := range e.members {
		if p := e.plans[member]; !p.planningFailed() {
			if err := e.groups.validateScope(ctx, member, p.Plan); err != nil {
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
func (g *Groups) validateScope(ctx context.Context, member string, p *plan.Plan) error {
	account, found := g.Accounts.Find(ctx, member)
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

// recordClaims stores the detail of a member. It also adds the objects that the member's plan changes to the rollout's
// claims (see plan.Plan.ClaimedObjects).
func (e *execution) recordClaims(member string, detail *memberDetail) {
	e.setMemberDetail(member, detail)
	p := e.plans[member]
	if p.planningFailed() {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for key, digest := range p.ClaimedObjects {
		plan.AddClaim(e.detail.ClaimedObjects, key, digest)
		if t, found := detail.Objects[key]; found {
			plan.AddClaim(e.detail.ClaimedObjects, t.Ref.Key(), digest)
		}
	}
}

// stopReason returns why a group must not start changes now, or "" if it may. The group may be deleted or frozen, or
// one of the members may be frozen. If checkBreaker is true, an open circuit breaker is also a reason. Callers set
// checkBreaker only when a wave starts.
func (g *Groups) stopReason(ctx context.Context, group string, members []rollout.Member, checkBreaker bool) string {
	if g.findSpec(group) == nil {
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
func (e *execution) resume(ctx context.Context, r *journalRecord) (executionResult, error) {
	if r.isUnfinished() {
		timeoutCtx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
		defer cancel()
		owned, err := e.groups.Journal.TakeOverRollout(timeoutCtx, r.row.ID, r.row.Owner, e.journalRow.Owner,
			e.groups.BridgeName, string(rollout.Running))
		if err != nil {
			return executionResult{}, err
		}
		// Reload the record, because the previous owner may have updated it before the takeover.
		if r, err = e.groups.findRecord(ctx, r.row.ID); err != nil {
			return executionResult{}, err
		}
		if r == nil || !owned && r.isUnfinished() {
			return executionResult{}, errTakenOver
		}
	}
	outputs, err := e.groups.decryptOutputs(r.row)
	if err != nil {
		return executionResult{}, err
	}
	if !r.isUnfinished() {
		e.detail.AutoRollback = r.detail.AutoRollback
		return e.rollBackIfStopped(ctx, executionResult{state: r.state, errorMessage: r.summary.Error,
			warnings: r.summary.Warnings, outputs: outputs})
	}
	e.journalRow, e.excludedMembers, e.inJournal = r.row, r.summary.ExcludedMembers, true
	e.outputs, e.outputsSaved = outputs, outputs != nil
	e.diff.report = r.summary.Diff
	if e.onRecorded != nil {
		e.onRecorded()
	}
	// Restart a stored rollout that has no members. Release 0.2.0 stored a rollout in that form before its dry run.
	if len(r.state.Members) == 0 {
		return e.start(ctx)
	}
	claims, deleted, members := e.detail.ClaimedObjects, e.detail.DeletedObjects, e.detail.Members
	maps.Copy(claims, r.detail.ClaimedObjects)
	maps.Copy(deleted, r.detail.DeletedObjects)
	maps.Copy(members, r.detail.Members)
	e.detail = r.detail
	e.detail.ClaimedObjects, e.detail.DeletedObjects, e.detail.Members = claims, deleted, members
	if e.plannedWave == 0 {
		e.groups.Log.Warn("resuming a rollout that was interrupted", "group", e.spec.Name, "rollout", e.id,
			"change", r.row.Verb+" "+r.row.Target, "wavesStarted", r.state.StartedWaveCount)
	}
	return e.runToEnd(ctx, rollout.Resume(time.Now(), e.machineConfig(), r.state))
}

func (e *execution) machineConfig() rollout.Config {
	c := rollout.Config{
		MaxFailures:   max(0, e.spec.MaximumFailures-e.earlierStages.failedMemberCount),
		MaxConcurrent: maxConcurrentMembers, HealthTimeout: e.spec.Settle,
		LastWaveHealthTimeout: max(e.spec.Settle, e.spec.LastWaveSettle), ReplanEachWave: e.replanEachWave,
		PlannedWave: e.plannedWave, AutoRollback: e.rollsBackAutomatically(),
	}
	if e.skipLastWaveHealthCheck && !c.AutoRollback { // A failure that only Orca sees would not be rolled back.
		c.LastWaveHealthTimeout = 0
	}
	return c
}
