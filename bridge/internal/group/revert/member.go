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
		r.result.State, r.result.ReasonCode, r.result.Reason = rollback.MemberNotRestored, p.ReasonCode, p.Reason
	}
}

func (r *memberReverter) isActive(ctx context.Context) bool {
	return ctx.Err() == nil && r.result.State == rollback.MemberPending
}

// loadChangesWithRetry returns the objects that the rollout changed in the member. It retries after a database error.
func (r *memberReverter) loadChangesWithRetry(ctx context.Context) []rollback.Change {
	for attempt := 1; ctx.Err() == nil; attempt++ {
		changes, reason, err := r.loadChanges(ctx, r.result.Name)
		if err != nil && attempt < maxAttempts && backoff.Sleep(ctx, member.RetryInterval) == nil &&
			(r.DryRun || r.awaitLease(ctx) == nil) {
			continue
		}
		if err != nil {
			r.fail(ctx, rollout.Problemf(reasoncode.DatabaseUnavailable, "%s", err))
		} else if reason != "" {
			r.fail(ctx, rollout.Problemf(reasoncode.PreviousStateMissing, "%s", reason))
		}
		return changes
	}
	return nil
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
	planner.result, planner.DryRun = &predicted, true
	for _, c := range r.changes {
		if !c.IsEssential() || !planner.isActive(ctx) {
			continue
		}
		count := len(predicted.Objects)
		planner.revertObject(ctx, c)
		for _, o := range predicted.Objects[count:] {
			// A created object that only cannot be deleted does not keep the previous version from running.
			isBlocker := o.State == rollback.Skipped || o.State == rollback.Failed && !o.NeedsDeploy &&
				(!c.IsRemovedLast() || o.ReasonCode == reasoncode.InUse)
			if isBlocker && o.ReasonCode != reasoncode.Blocked {
				r.result.Objects, r.keepsAllObjects = append(r.result.Objects, o), true
			}
		}
	}
	r.result.State, r.result.ReasonCode, r.result.Reason = predicted.State, predicted.ReasonCode, predicted.Reason
}

// isInconclusive reports whether a dry run may have failed only because the member's other objects are not reverted.
func (r *memberReverter) isInconclusive(c rollback.Change, result member.Result) bool {
	if result.IsDryRunUnsupported() {
		return true
	}
	isRejected := result.Err == nil && len(result.Outcome.GetFailures()) > 0 && !result.IsStale()
	return isRejected && slices.ContainsFunc(r.changes, func(other rollback.Change) bool {
		return other.Ref != c.Ref && (other.Intercepts() || other.Defines(c.Ref) ||
			other.Ref.IsController() && result.FailedWith(webhookUnavailable))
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
		if i >= 0 && r.isActive(ctx) && slices.ContainsFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
			return o.Ref.IsController() && o.State == rollback.Restored
		}) {
			r.result.Objects, retried = slices.Delete(r.result.Objects, i, i+1), true
			r.revertObject(ctx, c)
		}
	}
	return retried
}

// completeMember waits for the reverted workloads, and then removes the objects that the rollout created. The pods of
// the rollout's version may need these objects until they are replaced.
func (r *memberReverter) completeMember(ctx context.Context, startedAt time.Time, readinessTimeout time.Duration) {
	r.changes = r.loadChangesWithRetry(ctx)
	unhealthy := ""
	if r.DryRun {
		r.predictBlockingPods(ctx)
	} else if unhealthy = r.awaitHealthy(ctx, startedAt, readinessTimeout); r.retryAfterWebhookFailures(ctx) {
		unhealthy = r.awaitHealthy(ctx, time.Now(), readinessTimeout)
	}
	for _, c := range r.changes {
		if c.IsRemovedLast() && r.isActive(ctx) {
			r.revertObject(ctx, c)
		}
	}
	switch {
	case !r.isActive(ctx):
	case slices.ContainsFunc(r.result.Objects, rollback.ObjectResult.IsProblem):
		r.result.State = rollback.MemberNotRestored
	case r.result.LateChangeKey != "":
		r.fail(ctx, rollout.Problemf(reasoncode.OutcomeUnknown, "it has its previous state, but an unconfirmed write "+
			"of the rollout can still arrive within %s", member.StepTimeout))
	case unhealthy != "":
		r.result.State, r.result.ReasonCode, r.result.Reason = rollback.MemberUnhealthy, reasoncode.Unhealthy, unhealthy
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
		interrupted = interrupted || d.Action == rollback.Recreate ||
			d.Action == rollback.Remove && !result.IsStale()
		// Decide again after a race, and after a write that was lost, was not sent or had a transient error. The live
		// object shows whether the write took effect. If the member is unavailable, the rollback waits for it instead.
		lost := result.Err == nil && result.Outcome.GetState() != linkv1.Outcome_STATE_DONE ||
			d.Action != rollback.NoAction && (result.IsDisconnected() || result.IsTransient() &&
				!result.IsTemporary() && !r.DryRun && backoff.Sleep(ctx, member.RetryInterval) == nil)
		if result.OK() || !lost && !result.IsStale() && !result.FailedWith("AlreadyExists") ||
			result.IsUnresponsive || ctx.Err() != nil {
			break
		}
	}
	r.recordResult(ctx, c, d, result)
}

// recordResult adds the result of a decision about an object to the member's result.
func (r *memberReverter) recordResult(ctx context.Context, c rollback.Change, d rollback.Decision,
	result member.Result) {
	switch {
	case result.IsDisconnected():
		r.fail(ctx, rollout.Problemf(reasoncode.Disconnected, "the agent is not connected"))
	case !result.OK() && ctx.Err() != nil:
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
	account := r.result.Name
	if result = member.Success(account); c.Ref.Name != "" {
		if live, result = r.readLiveObject(ctx, c); !result.OK() {
			return d, nil, result
		}
	}
	r.watchForLateChange(c, live)
	if r.later.IsScaled[history.MemberObject{Member: account, Key: c.Ref.Key()}] {
		c = c.KeepingReplicas(live)
	} else if c.Autoscaler.Name != "" && r.stateOf(c.Autoscaler) == rollback.Removed {
		c = c.RestoringReplicas(live)
	}
	d, reason := c.Decide(live, interrupted), r.newerChange(c)
	if reason == "" && d.Action != rollback.NoAction && r.mayStopServing(c) {
		reason = r.laterStages[account]
	}
	if reason != "" && (d.Action != rollback.NoAction || d.State == rollback.Skipped || d.KeepsRelease) {
		d = rollback.Decision{State: rollback.Skipped, ReasonCode: reasoncode.Superseded, Reason: reason}
	}
	return d, live, result
}

// watchForLateChange keeps the member from counting as reverted while an unconfirmed write of the rollout can still
// arrive. The time counts from the member's first response, because an agent's deadline starts when it reads a request.
func (r *memberReverter) watchForLateChange(c rollback.Change, live plan.Object) {
	m := r.result
	if detail := r.target.Detail.Members[m.Name]; !r.DryRun && detail.IsUnconfirmed(c.PlanKey) &&
		c.MayArriveLate(live) {
		m.LateChangeLimit = cmp.Or(m.LateChangeLimit, r.rowAge()+member.StepTimeout)
		if r.rowAge() < m.LateChangeLimit {
			m.LateChangeKey = c.PlanKey
		}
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
	// The created objects and the labels of pods must match the objects that were not rolled back. A missing object is
	// always created.
	if i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
		return o.MayNeed(c)
	}); i >= 0 && (c.IsRemovedLast() || c.Intent.IsTrafficPatch || r.keepsAllObjects && d.Action != rollback.Create) {
		reason := " was not rolled back and may need it"
		if r.DryRun {
			reason = " would not be rolled back and may need it"
		}
		return rollback.Decision{State: rollback.Skipped, ReasonCode: reasoncode.Blocked,
			Reason: r.result.Objects[i].Ref.String() + reason}, result
	}
	if failed := r.checkReferences(ctx, c, d.Target, live); failed.Reason != "" {
		return failed, result
	}
	if failed, result := r.checkOwners(ctx, c.AddedOwners(d, live)); failed.Reason != "" {
		return failed, result
	}
	if d.Action == rollback.Remove || d.Action == rollback.Recreate {
		if kept, result := deletion.check(ctx); kept.Reason != "" || !result.OK() {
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

// readLiveObject returns the live object with its managed fields, in the API version that the rollout stored.
func (r *memberReverter) readLiveObject(ctx context.Context,
	c rollback.Change) (live plan.Object, result member.Result) {
	get := member.NewGet(c.Ref)
	get.ManagedFields = true
	return r.client.InVersionOf(c.Stored()).GetObject(ctx, r.result.Name, get)
}
