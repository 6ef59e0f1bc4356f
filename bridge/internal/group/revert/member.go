package revert

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reverts the objects of one member.

// maxAttempts limits how often an object is read and written again because it changed in between. The status of
// a failing workload changes often.
const maxAttempts = 10

// memberReverter reverts one member, and records what it did in result.
type memberReverter struct {
	*rollbackRun

	// client is admitted on the member while writeIfAllowed runs a write.
	client  member.Client
	result  *rollback.MemberResult
	changes []rollback.Change
	// DryRun is true for a requested dry run, and while the member is planned.
	DryRun bool
	// keepsAllObjects is true if the plan has found an essential object that cannot be rolled back.
	keepsAllObjects bool
	// respondedAt is when the member last answered a health check.
	respondedAt time.Time
}

func (r *rollbackRun) newReverter(m *rollback.MemberResult) *memberReverter {
	return &memberReverter{rollbackRun: r, client: r.Pool.RollbackClient(r.target.Row.Group), result: m,
		DryRun: r.DryRun}
}

// fail ends the rollback of the member. The member stays pending instead if the rollback is being stopped.
func (r *memberReverter) fail(ctx context.Context, p rollout.Problem) {
	if ctx.Err() == nil {
		setFailure(r.result, p.ReasonCode, p.Reason)
	}
}

// setFailure records why a member does not have its previous state.
func setFailure(m *rollback.MemberResult, code reasoncode.Code, reason string) {
	m.State = rollback.MemberNotRestored
	m.ReasonCode = code
	m.Reason = reason
}

// copyState gives a member the state of another result, with its reason.
func copyState(m *rollback.MemberResult, from rollback.MemberResult) {
	m.State = from.State
	m.ReasonCode = from.ReasonCode
	m.Reason = from.Reason
}

func (r *memberReverter) isActive(ctx context.Context) bool {
	return ctx.Err() == nil && r.result.State == rollback.MemberPending
}

// loadChangesWithRetry returns the objects that the rollout changed in the member. It retries after a database error.
func (r *memberReverter) loadChangesWithRetry(ctx context.Context) []rollback.Change {
	for attempt := 1; ctx.Err() == nil; attempt++ {
		changes, reason, err := r.loadChanges(ctx, r.result.Name)
		if err == nil {
			if reason != "" {
				r.fail(ctx, rollout.Problemf(reasoncode.PreviousStateMissing, "%s", reason))
			}
			return changes
		}
		if attempt == maxAttempts || r.awaitDatabase(ctx) != nil {
			r.fail(ctx, rollout.Problemf(reasoncode.DatabaseUnavailable, "%s", err))
			return nil
		}
	}
	return nil
}

// awaitDatabase waits before the next query. A renewed lease shows that the database is back, but a dry run has none.
func (r *memberReverter) awaitDatabase(ctx context.Context) error {
	if err := backoff.Sleep(ctx, member.RetryInterval); err != nil {
		return err
	}
	if r.DryRun {
		return nil
	}
	return r.awaitLease(ctx)
}

// revertExisting plans the member, and reverts the objects that existed before the rollout.
func (r *memberReverter) revertExisting(ctx context.Context) {
	r.changes = r.loadChangesWithRetry(ctx)
	r.planMember(ctx)
	r.result.IsUntouched = r.result.State != rollback.MemberPending && !r.interrupted[r.result.Name]
	for _, c := range r.changes {
		if !c.IsRemovedLast() && r.isActive(ctx) {
			r.revertObject(ctx, c)
		}
	}
}

// planMember dry-runs the rollback of the essential objects. If any of them cannot be rolled back, it records why, and
// the member keeps all objects, because the others alone would form a combination that nobody has deployed.
func (r *memberReverter) planMember(ctx context.Context) {
	predicted := *r.result
	predicted.Objects = slices.Clone(predicted.Objects)
	planner := *r
	planner.result = &predicted
	planner.DryRun = true

	for _, c := range r.changes {
		if !c.IsEssential() || !planner.isActive(ctx) {
			continue
		}
		count := len(predicted.Objects)
		planner.revertObject(ctx, c)
		for _, o := range predicted.Objects[count:] {
			if preventsRollback(c, o) {
				r.result.Objects = append(r.result.Objects, o)
				r.keepsAllObjects = true
			}
		}
	}
	copyState(r.result, predicted)
}

// preventsRollback reports whether the predicted result of an essential change makes the member keep all objects.
func preventsRollback(c rollback.Change, o rollback.ObjectResult) bool {
	if o.ReasonCode == reasoncode.Blocked {
		return false // Another object is the cause.
	}
	if o.State == rollback.Skipped {
		return true
	}
	if o.State != rollback.Failed || o.NeedsDeploy {
		return false
	}
	if c.IsRemovedLast() { // A created object that only cannot be deleted does not affect the previous version.
		return o.ReasonCode == reasoncode.InUse
	}
	return true
}

// isInconclusive reports whether a dry run may have failed only because the member's other objects are not reverted.
func (r *memberReverter) isInconclusive(c rollback.Change, result member.Result) bool {
	if result.IsDryRunUnsupported() {
		return true
	}
	isRejected := result.Err == nil && len(result.Outcome.GetFailures()) > 0 && !result.IsStale()
	if !isRejected {
		return false
	}

	return slices.ContainsFunc(r.changes, func(other rollback.Change) bool {
		if other.Ref == c.Ref {
			return false
		}
		mayServeWebhook := other.Ref.IsController() && result.FailedWith(webhookUnavailable)
		return other.Intercepts() || other.Defines(c.Ref) || mayServeWebhook
	})
}

// webhookUnavailable is the API server's reason when it cannot call a webhook, which a reverted workload may serve.
const webhookUnavailable = "InternalError"

// retryAfterWebhookFailures reverts the objects whose webhook was unavailable, and reports whether there were any.
func (r *memberReverter) retryAfterWebhookFailures(ctx context.Context) (retried bool) {
	for _, c := range r.changes {
		i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
			return o.Ref == c.Ref && o.ReasonCode == webhookUnavailable
		})
		if i < 0 || !r.isActive(ctx) || !r.hasRevertedWorkload() {
			continue
		}
		r.result.Objects = slices.Delete(r.result.Objects, i, i+1)
		r.revertObject(ctx, c)
		retried = true
	}
	return retried
}

func (r *memberReverter) hasRevertedWorkload() bool {
	return slices.ContainsFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
		return o.Ref.IsController() && o.State == rollback.Restored
	})
}

// completeMember waits for the reverted workloads, and then removes the objects that the rollout created. The pods of
// the rollout's version may need these objects until they are replaced.
func (r *memberReverter) completeMember(ctx context.Context, startedAt time.Time, readinessTimeout time.Duration) {
	r.changes = r.loadChangesWithRetry(ctx)
	unhealthyReason := ""
	if r.DryRun {
		r.predictBlockingPods(ctx)
	} else {
		unhealthyReason = r.awaitHealthy(ctx, startedAt, readinessTimeout)
		retried := r.retryAfterWebhookFailures(ctx)
		if retried {
			unhealthyReason = r.awaitHealthy(ctx, time.Now(), readinessTimeout)
		}
	}

	for _, c := range r.changes {
		if c.IsRemovedLast() && r.isActive(ctx) {
			r.revertObject(ctx, c)
		}
	}
	if r.isActive(ctx) {
		r.setFinalState(ctx, unhealthyReason)
	}
}

// setFinalState sets the state of a member whose objects all have their results.
func (r *memberReverter) setFinalState(ctx context.Context, unhealthyReason string) {
	switch {
	case slices.ContainsFunc(r.result.Objects, rollback.ObjectResult.IsProblem):
		r.result.State = rollback.MemberNotRestored
	case r.result.LateChangeKey != "":
		r.fail(ctx, rollout.Problemf(reasoncode.OutcomeUnknown, "it has its previous state, but an unconfirmed write "+
			"of the rollout can still arrive within %s", member.StepTimeout))
	case unhealthyReason != "":
		r.result.State = rollback.MemberUnhealthy
		r.result.ReasonCode = reasoncode.Unhealthy
		r.result.Reason = unhealthyReason
	default:
		r.result.State = rollback.MemberRestored
	}
}

// stateOf returns the result so far of the object with the given reference.
func (r *memberReverter) stateOf(ref plan.Ref) rollback.ObjectState {
	key := ref.Key()
	for _, o := range r.result.Objects {
		if o.Ref.Name == ref.Name && o.Ref.Key() == key {
			return o.State
		}
	}
	return rollback.Unchanged
}

// wouldBeRemoved reports whether a live object exists only because its removal was a dry run.
func (r *memberReverter) wouldBeRemoved(ref plan.Ref) bool {
	return r.DryRun && r.stateOf(ref) == rollback.Removed
}

// isReverted reports whether the rollback has returned an object to its previous state, which can be its absence.
func isReverted(state rollback.ObjectState) bool {
	return state == rollback.Restored || state == rollback.Removed
}

// revertObject reverts one object, unless an earlier attempt has done so.
func (r *memberReverter) revertObject(ctx context.Context, c rollback.Change) {
	if r.stateOf(c.Ref) != rollback.Unchanged {
		return
	}
	if reason := r.accessProblem(ctx, c); reason.ReasonCode != "" {
		r.fail(ctx, reason)
		return
	}

	var d rollback.Decision
	var result member.Result
	interrupted := r.interrupted[r.result.Name]
	for range maxAttempts {
		d, result = r.tryRevert(ctx, c, interrupted)
		if mayHaveDeleted(d, result) {
			interrupted = true
		}
		if !r.awaitRetry(ctx, d, result) {
			break
		}
	}
	r.recordResult(ctx, c, d, result)
}

// mayHaveDeleted reports whether an attempt may have deleted its object. The next attempt must then not mistake the
// object's absence for the work of someone else.
func mayHaveDeleted(d rollback.Decision, result member.Result) bool {
	if d.Action == rollback.Remove {
		return !result.IsStale()
	}
	return d.Action == rollback.Recreate
}

// awaitRetry reports whether to read an object and decide again: after a race, and after a write that was lost, was not
// sent or had a transient error. The live object then shows whether the write took effect.
func (r *memberReverter) awaitRetry(ctx context.Context, d rollback.Decision, result member.Result) bool {
	isLost := isResponseLost(result)
	if !isLost && d.Action != rollback.NoAction {
		isLost = result.IsDisconnected() || r.awaitTransientError(ctx, result)
	}
	if result.OK() || ctx.Err() != nil {
		return false
	}
	if result.IsUnresponsive {
		return false // The rollback ends without the member, and waits for it instead.
	}
	return isLost || result.IsStale() || result.FailedWith("AlreadyExists")
}

func isResponseLost(result member.Result) bool {
	return result.Err == nil && result.Outcome.GetState() != linkv1.Outcome_STATE_DONE
}

// awaitTransientError waits briefly if a write had an error that may pass by itself, and reports whether it has waited.
// The rollback waits for an unavailable member in another way (waiting.go).
func (r *memberReverter) awaitTransientError(ctx context.Context, result member.Result) bool {
	if r.DryRun || !result.IsTransient() || result.IsTemporary() {
		return false
	}
	return backoff.Sleep(ctx, member.RetryInterval) == nil
}

// recordResult adds the result of a decision about an object to the member's result.
func (r *memberReverter) recordResult(ctx context.Context, c rollback.Change, d rollback.Decision,
	result member.Result) {
	switch {
	case result.IsDisconnected():
		r.fail(ctx, rollout.Problemf(reasoncode.Disconnected, "the agent is not connected"))
	case !result.OK() && ctx.Err() != nil:
		return // The stop of the rollback may be the cause.
	case result.IsTemporary():
		r.fail(ctx, result.ToProblem(nil, c.MayTouchSecret()))
	case !result.OK():
		reason := result.ToProblem(nil, c.MayTouchSecret()).Reason
		r.result.Objects = append(r.result.Objects, rollback.ObjectResult{Ref: c.Ref, State: rollback.Failed,
			ReasonCode: result.ReasonCode(), Reason: reason})
	case d.State != rollback.Unchanged:
		r.result.Objects = append(r.result.Objects, rollback.ObjectResult{Ref: c.Ref, State: d.State,
			ReasonCode: d.ReasonCode, Reason: d.Reason, IsUnverified: d.IsUnverified,
			NeedsDeploy: d.NeedsDeploy, KeepsRelease: d.KeepsRelease})
	}
}

// accessProblem returns why the rollback must not change an object in the member, if it must not. The circuit breaker
// is not a reason, because a rollback repairs the failures that open it. Neither is leaving the group.
func (r *memberReverter) accessProblem(ctx context.Context, c rollback.Change) rollout.Problem {
	name := r.result.Name
	if reason := r.Guard.StopReason(ctx, r.target.Row.Group, nil, false); reason.ReasonCode != "" {
		return reason
	}
	if freeze := r.Guard.DescribeFreeze(name); freeze != "" {
		return rollout.Problemf(reasoncode.Frozen, "the account is %s", freeze)
	}
	if _, found := r.Directory.Accounts.Find(ctx, name); !found {
		return rollout.Problemf(reasoncode.MemberNotFound, "the account no longer exists")
	}
	if err := r.validateScope(ctx, name, c); err != nil {
		return rollout.Problemf(reasoncode.OutOfScope, "%s", err)
	}
	return rollout.Problem{}
}

// validateScope returns an error unless the member's namespaces and kinds allow the caller to undo the changes.
func (r *rollbackRun) validateScope(ctx context.Context, member string, changes ...rollback.Change) error {
	var p plan.Plan
	for _, c := range changes {
		p.Steps = append(p.Steps, plan.Step{Ref: c.Ref, IsTrafficPatch: c.Intent.IsTrafficPatch})
	}
	return r.Directory.ValidateScope(ctx, member, &p)
}

// decideObject reads an object and decides what to do with it. It returns no action if the read fails.
func (r *memberReverter) decideObject(ctx context.Context, c rollback.Change, interrupted bool) (d rollback.Decision,
	live plan.Object, result member.Result) {
	result = member.Success(r.result.Name)
	if c.Ref.Name != "" {
		live, result = r.readLiveObject(ctx, c)
		if !result.OK() {
			return d, nil, result
		}
	}
	r.watchForLateChange(c, live)

	c = r.withReplicaRule(c, live)
	d = c.Decide(live, interrupted)
	if reason := r.findSupersedingChange(c, d); reason != "" {
		d = rollback.Decision{State: rollback.Skipped, ReasonCode: reasoncode.Superseded, Reason: reason}
	}
	return d, live, result
}

// withReplicaRule returns a change that keeps the replicas of a later scale, or that reverts the replicas of an
// autoscaler that the rollback has removed.
func (r *memberReverter) withReplicaRule(c rollback.Change, live plan.Object) rollback.Change {
	if r.later.IsScaled[history.MemberObject{Member: r.result.Name, Key: c.Ref.Key()}] {
		return c.KeepingReplicas(live)
	}
	if c.Autoscaler.Name != "" && r.stateOf(c.Autoscaler) == rollback.Removed {
		return c.RestoringReplicas(live)
	}
	return c
}

// findSupersedingChange returns why another change overrides the decision about an object, or "".
func (r *memberReverter) findSupersedingChange(c rollback.Change, d rollback.Decision) string {
	if d.Action == rollback.NoAction {
		// The object stays in any case. If that is a problem, a newer change is the better explanation.
		if d.State == rollback.Skipped || d.KeepsRelease {
			return r.newerChange(c)
		}
		return ""
	}

	if reason := r.newerChange(c); reason != "" {
		return reason
	}
	if r.mayStopServing(c) {
		return r.laterStages[r.result.Name]
	}
	return ""
}

// watchForLateChange keeps the member from counting as rolled back while an unconfirmed write of the rollout can still
// arrive. The time counts from the member's first response, because an agent's deadline starts when it reads a request.
func (r *memberReverter) watchForLateChange(c rollback.Change, live plan.Object) {
	m := r.result
	isUnconfirmed := r.target.Detail.Members[m.Name].IsUnconfirmed(c.PlanKey)
	if r.DryRun || !isUnconfirmed || !c.MayArriveLate(live) {
		return
	}

	m.LateChangeLimit = cmp.Or(m.LateChangeLimit, r.rowAge()+member.StepTimeout)
	if r.rowAge() < m.LateChangeLimit {
		m.LateChangeKey = c.PlanKey
	}
}

// tryRevert decides what to do with an object, and does that. It returns the decision and the first failure.
func (r *memberReverter) tryRevert(ctx context.Context, c rollback.Change, interrupted bool) (rollback.Decision,
	member.Result) {
	d, live, result := r.decideObject(ctx, c, interrupted)
	deletion := r.newDeletion(c, live)
	if result.OK() && c.MayHaveOrphans(d, live, interrupted) {
		result = deletion.resume(ctx, interrupted)
		deletion.addDependentsTo(&d)
	}
	if d.Action == rollback.NoAction || !result.OK() {
		return d, result
	}

	// Each of these checks can replace the decision with one that leaves the object as it is.
	if skipped := r.checkKeptObjects(c, d); skipped.Reason != "" {
		return skipped, result
	}
	if failed := r.checkReferences(ctx, c, d.Target, live); failed.Reason != "" {
		return failed, result
	}
	if failed, result := r.checkOwners(ctx, c.AddedOwners(d, live)); failed.Reason != "" {
		return failed, result
	}
	if d.Action == rollback.Remove || d.Action == rollback.Recreate {
		kept, result := deletion.check(ctx)
		if kept.Reason != "" || !result.OK() {
			if d.Action == rollback.Recreate { // The previous object is still missing.
				kept = rollback.Decision{State: rollback.Failed, ReasonCode: kept.ReasonCode, Reason: kept.Reason}
			}
			return kept, result
		}
	}

	result = r.writeIfAllowed(ctx, c, func(ctx context.Context) member.Result {
		return r.applyDecision(ctx, c, d, live, deletion)
	})
	deletion.addDependentsTo(&d)
	if r.DryRun && r.isInconclusive(c, result) {
		d.ReasonCode = reasoncode.NoDryRunResult
		d.Reason = "a dry run cannot confirm this: " + result.ToProblem(nil, c.MayTouchSecret()).Reason
		return d, member.Inconclusive(r.result.Name)
	}
	return d, result
}

// checkKeptObjects returns a decision with a reason if an object must stay because another one was not rolled back.
func (r *memberReverter) checkKeptObjects(c rollback.Change, d rollback.Decision) rollback.Decision {
	i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool { return o.MayNeed(c) })
	if i < 0 || !r.mustMatchKeptObjects(c, d) {
		return rollback.Decision{}
	}

	reason := " was not rolled back and may need it"
	if r.DryRun {
		reason = " would not be rolled back and may need it"
	}
	return rollback.Decision{State: rollback.Skipped, ReasonCode: reasoncode.Blocked,
		Reason: r.result.Objects[i].Ref.String() + reason}
}

// mustMatchKeptObjects reports whether an object stays if one that may need it was not rolled back.
func (r *memberReverter) mustMatchKeptObjects(c rollback.Change, d rollback.Decision) bool {
	if c.IsRemovedLast() || c.Intent.IsTrafficPatch {
		return true // The created objects and the labels of pods belong to the version that keeps running.
	}
	return r.keepsAllObjects && d.Action != rollback.Create // A missing object is always created.
}

// readLiveObject returns the live object with its managed fields, in the API version that the rollout stored.
func (r *memberReverter) readLiveObject(ctx context.Context,
	c rollback.Change) (live plan.Object, result member.Result) {
	get := member.NewGet(c.Ref)
	get.ManagedFields = true
	return r.client.InVersionOf(c.Stored()).GetObject(ctx, r.result.Name, get)
}
