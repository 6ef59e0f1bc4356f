package revert

import (
	"cmp"
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file reverts one object: it reads the object, decides, and decides again if the object has changed.

// maxAttempts limits how often an object is read and written again because it changed in between. The status of
// a failing workload changes often.
const maxAttempts = 10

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

// awaitTransientError waits briefly if a write had an error that may be transient, and reports whether it has waited.
// The rollback waits for an unavailable member in another way (waiting.go).
func (r *memberReverter) awaitTransientError(ctx context.Context, result member.Result) bool {
	if r.DryRun || !result.IsTransient() || result.IsTemporary() {
		return false
	}
	return backoff.Sleep(ctx, member.RetryInterval) == nil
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

// decideObject reads an object and decides what to do with it. It returns no action if the read fails.
func (r *memberReverter) decideObject(ctx context.Context, c rollback.Change, interrupted bool) (d rollback.Decision,
	live kube.Object, result member.Result) {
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

// readLiveObject returns the live object with its managed fields, in the API version that the rollout stored.
func (r *memberReverter) readLiveObject(ctx context.Context,
	c rollback.Change) (live kube.Object, result member.Result) {
	get := member.NewGet(c.Ref)
	get.ManagedFields = true
	return r.client.InVersionOf(c.Stored()).GetObject(ctx, r.result.Name, get)
}

// withReplicaRule returns a change that keeps the replicas of a later scale, or that reverts the replicas of an
// autoscaler that the rollback has removed.
func (r *memberReverter) withReplicaRule(c rollback.Change, live kube.Object) rollback.Change {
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
func (r *memberReverter) watchForLateChange(c rollback.Change, live kube.Object) {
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
