package revert

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file reverts the objects of one member.

// memberReverter rolls back one member, and records what it did in result.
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
func (r *memberReverter) stateOf(ref kube.Ref) rollback.ObjectState {
	key := ref.Key()
	for _, o := range r.result.Objects {
		if o.Ref.Name == ref.Name && o.Ref.Key() == key {
			return o.State
		}
	}
	return rollback.Unchanged
}

// wouldBeRemoved reports whether a live object exists only because its removal was a dry run.
func (r *memberReverter) wouldBeRemoved(ref kube.Ref) bool {
	return r.DryRun && r.stateOf(ref) == rollback.Removed
}

// isReverted reports whether the rollback has returned an object to its previous state, which can be its absence.
func isReverted(state rollback.ObjectState) bool {
	return state == rollback.Restored || state == rollback.Removed
}
