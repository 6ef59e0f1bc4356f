package revert

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file waits until the reverted workloads of one member are healthy.

// unblockTimeout is how long a rollback watches a StatefulSet for blocking pods if the group has no health checks.
const unblockTimeout = 30 * time.Second

// awaitHealthy returns why a reverted workload is not healthy once timeout has passed since startedAt, or "".
func (r *memberReverter) awaitHealthy(ctx context.Context, startedAt time.Time,
	timeout time.Duration) string {
	waiter := *r
	waiter.respondedAt = time.Now()
	waiter.client = r.client.ForPolling().WithRepeatedReads() // The history already has the read before the write.
	// Wait briefly even after the deadline, because the member may have had to wait for its turn.
	remaining := max(time.Until(startedAt.Add(cmp.Or(timeout, unblockTimeout))), 2*member.RetryInterval)
	for deadline := time.Now().Add(remaining); r.isActive(ctx); {
		reason := ""
		for _, c := range r.changes {
			if c.RunsPods() && !c.Ref.IsJobOrPod() && r.stateOf(c.Ref) == rollback.Restored &&
				(timeout > 0 || c.Ref.HasKind("statefulSet")) && r.isActive(ctx) {
				reason = cmp.Or(reason, waiter.unhealthyReason(ctx, c))
			}
		}
		switch expired := !time.Now().Before(deadline); {
		case reason == "" || expired && timeout == 0:
			return ""
		case expired:
			return "not healthy after " + timeout.String() + ": " + reason
		}
		_ = backoff.Sleep(ctx, member.RetryInterval) // The loop checks ctx.
	}
	return ""
}

// unhealthyReason returns why a reverted object is not healthy, or "". A failed object does not end the wait, because
// its status may still describe the pods of the rollout's version.
func (r *memberReverter) unhealthyReason(ctx context.Context, c rollback.Change) string {
	get, policy := member.NewGet(c.Ref), r.HealthPolicy.For(r.result.Name)
	get.Diagnose, get.ManagedFields = c.Ref.IsWorkload(), !c.Ref.IsNativeKind()
	live, result := r.client.GetObject(ctx, r.result.Name, get)
	if !result.IsTemporary() {
		r.respondedAt = time.Now()
	} else if time.Since(r.respondedAt) > member.ReconnectTimeout {
		r.recordResult(ctx, c, rollback.Decision{}, result)
	}
	switch {
	case !result.OK():
		return c.Ref.String() + ": " + result.ToProblem(nil, c.MayTouchSecret()).Reason
	case live == nil:
		return c.Ref.String() + " was deleted"
	case !c.Ref.IsWorkload() && !policy.ShouldWaitFor(live) || live.NestedObject("spec")["paused"] == true:
		return ""
	}
	status := policy.Assess(live, result.Outcome.GetCauses())
	if status.State == health.Healthy {
		return ""
	}
	if c.Ref.HasKind("statefulSet") {
		r.deleteBlockingPods(ctx, c, live)
	}
	problem := member.HealthProblem(status, c.MayTouchSecret())
	return c.Ref.String() + ": " + cmp.Or(problem.Summary, problem.Reason)
}

// deleteBlockingPods deletes the broken pods that keep a StatefulSet from rolling back. It returns the result of
// listing them, and ignores a failed delete, because the next health check tries again.
func (r *memberReverter) deleteBlockingPods(ctx context.Context, c rollback.Change, set plan.Object) member.Result {
	pods, listed := r.client.ListObjects(ctx, r.result.Name, plan.Ref{Kind: "pod", Namespace: set.Ref().Namespace},
		set.PodSelector())
	find := c.BlockingPods
	if r.DryRun {
		find = c.PredictBlockingPods
	}
	for _, pod := range find(set, pods) {
		if r.DryRun && r.stateOf(pod.Ref) == rollback.Removed {
			continue
		}
		o := rollback.ObjectResult{Ref: pod.Ref, State: rollback.Removed,
			ReasonCode: reasoncode.BlockingPod, Reason: "it was not ready and blocked its StatefulSet"}
		if objection := cmp.Or(pod.Objection, r.checkAgent(ctx).Reason); objection != "" {
			o.State, o.Reason = rollback.Kept, "it blocks its StatefulSet, but "+objection
		} else if result := r.writeIfAllowed(ctx, c, func(ctx context.Context) member.Result {
			return r.sendWrite(ctx, pod.DeleteOperation(false), r.DryRun)
		}); !result.OK() && !(r.DryRun && result.IsStale()) {
			continue
		}
		r.result.Objects = append(slices.DeleteFunc(r.result.Objects, func(earlier rollback.ObjectResult) bool {
			return earlier.Ref == o.Ref
		}), o)
	}
	return listed
}

// predictBlockingPods adds the pods that the wait for the reverted StatefulSets would delete to a dry run's result.
func (r *memberReverter) predictBlockingPods(ctx context.Context) {
	for _, c := range r.changes {
		if c.Ref.HasKind("statefulSet") && r.stateOf(c.Ref) == rollback.Restored {
			set, result := r.readLiveObject(ctx, c)
			if set != nil {
				result = r.deleteBlockingPods(ctx, c, set)
			}
			if !result.OK() {
				r.fail(ctx, result.ToProblem(nil, false).WithPrefix("cannot list the pods of "+c.Ref.String()+": "))
			}
		}
	}
}
