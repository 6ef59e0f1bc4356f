package restore

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file plans the rollback of a whole member before its first write.

// planMember dry-runs the rollback of the essential objects. If any of them cannot be rolled back, it records why, and
// the member keeps all objects, because the others alone would form a combination that nobody has deployed.
func (r *memberRestorer) planMember(ctx context.Context) {
	predicted := *r.result
	predicted.Objects = slices.Clone(predicted.Objects)
	planner := *r
	planner.result, planner.DryRun = &predicted, true
	for _, c := range r.changes {
		if !c.IsEssential() || !planner.isActive(ctx) {
			continue
		}
		count := len(predicted.Objects)
		planner.restoreObject(ctx, c)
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

// isInconclusive reports whether a dry run may have failed only because the member's other objects are not restored.
func (r *memberRestorer) isInconclusive(c rollback.Change, result member.Result) bool {
	if result.IsDryRunUnsupported() {
		return true
	}
	isRejected := result.Err == nil && len(result.Outcome.GetFailures()) > 0 && !result.IsStale()
	return isRejected && slices.ContainsFunc(r.changes, func(other rollback.Change) bool {
		return other.Ref != c.Ref && (other.Intercepts() || other.Defines(c.Ref) ||
			other.Ref.IsController() && result.FailedWith(webhookUnavailable))
	})
}

// webhookUnavailable is the API server's reason when it cannot call a webhook, which a restored workload may serve.
const webhookUnavailable = "InternalError"

// retryAfterWebhookFailures restores the objects whose webhook was unavailable, and reports whether there were any.
func (r *memberRestorer) retryAfterWebhookFailures(ctx context.Context) (retried bool) {
	for _, c := range r.changes {
		i := slices.IndexFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
			return o.Ref == c.Ref && o.ReasonCode == webhookUnavailable
		})
		if i >= 0 && r.isActive(ctx) && slices.ContainsFunc(r.result.Objects, func(o rollback.ObjectResult) bool {
			return o.Ref.IsController() && o.State == rollback.Restored
		}) {
			r.result.Objects, retried = slices.Delete(r.result.Objects, i, i+1), true
			r.restoreObject(ctx, c)
		}
	}
	return retried
}
