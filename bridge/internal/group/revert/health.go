package revert

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file waits until the reverted workloads of one member are healthy.

// unblockTimeout is how long a rollback watches a StatefulSet for blocking pods if the group has no health checks.
const unblockTimeout = 30 * time.Second

// awaitHealthy returns why a reverted workload is not healthy once timeout has passed since startedAt, or "". timeout
// is 0 if the group has no health checks.
func (r *memberReverter) awaitHealthy(ctx context.Context, startedAt time.Time,
	timeout time.Duration) string {
	waiter := *r
	waiter.respondedAt = time.Now()
	waiter.client = r.client.ForPolling().WithRepeatedReads() // The history already has the read before the write.
	// Wait briefly even after the deadline, because the member may have had to wait for its turn.
	remaining := max(time.Until(startedAt.Add(cmp.Or(timeout, unblockTimeout))), 2*member.RetryInterval)
	deadline := time.Now().Add(remaining)

	for r.isActive(ctx) {
		reason := ""
		for _, c := range r.changes {
			if r.isAwaited(c, timeout > 0) && r.isActive(ctx) {
				reason = cmp.Or(reason, waiter.unhealthyReason(ctx, c))
			}
		}
		if reason == "" {
			return ""
		}

		isExpired := !time.Now().Before(deadline)
		if isExpired && timeout == 0 {
			return ""
		}
		if isExpired {
			return "not healthy after " + timeout.String() + ": " + reason
		}
		_ = backoff.Sleep(ctx, member.RetryInterval) // The loop checks ctx.
	}
	return ""
}

// isAwaited reports whether the rollback watches an object until it is healthy.
func (r *memberReverter) isAwaited(c rollback.Change, hasHealthChecks bool) bool {
	if !c.RunsPods() || c.Ref.IsJobOrPod() || r.stateOf(c.Ref) != rollback.Restored {
		return false
	}
	return hasHealthChecks || c.Ref.HasKind("statefulSet") // A broken pod can block a StatefulSet forever.
}

// unhealthyReason returns why a reverted object is not healthy, or "". A failed object does not end the wait, because
// its status may still describe the pods of the rollout's version.
func (r *memberReverter) unhealthyReason(ctx context.Context, c rollback.Change) string {
	policy := r.HealthPolicy.For(r.result.Name)
	get := member.NewGet(c.Ref)
	get.Diagnose = c.Ref.IsWorkload()
	get.ManagedFields = !c.Ref.IsNativeKind()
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
	case !c.Ref.IsWorkload() && !policy.ShouldWaitFor(live):
		return ""
	case live.NestedObject("spec")["paused"] == true: // It replaces no pods.
		return ""
	}

	status := policy.AssessIn(r.client.Related(ctx, r.result.Name), live, result.Outcome.GetCauses())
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
func (r *memberReverter) deleteBlockingPods(ctx context.Context, c rollback.Change, set kube.Object) member.Result {
	pods, listed := r.client.ListObjects(ctx, r.result.Name, kube.Ref{Kind: "pod", Namespace: set.Ref().Namespace},
		set.PodSelector())
	find := c.BlockingPods
	if r.DryRun {
		find = c.PredictBlockingPods
	}

	for _, pod := range find(set, pods) {
		if r.wouldBeRemoved(pod.Ref) {
			continue
		}
		o, hasResult := r.deleteBlockingPod(ctx, c, pod)
		if !hasResult {
			continue
		}
		r.result.Objects = slices.DeleteFunc(r.result.Objects, func(earlier rollback.ObjectResult) bool {
			return earlier.Ref == o.Ref
		})
		r.result.Objects = append(r.result.Objects, o)
	}
	return listed
}

// deleteBlockingPod deletes a pod unless it must be kept. It reports false if the delete has failed.
func (r *memberReverter) deleteBlockingPod(ctx context.Context, c rollback.Change,
	pod rollback.Dependent) (_ rollback.ObjectResult, hasResult bool) {
	o := rollback.ObjectResult{Ref: pod.Ref, State: rollback.Removed,
		ReasonCode: reasoncode.BlockingPod, Reason: "it was not ready and blocked its StatefulSet"}
	objection := cmp.Or(pod.Objection, r.checkAgent(ctx).Reason)
	if objection != "" {
		o.State = rollback.Kept
		o.Reason = "it blocks its StatefulSet, but " + objection
		return o, true
	}

	result := r.writeIfAllowed(ctx, c, func(ctx context.Context) member.Result {
		return r.sendWrite(ctx, pod.DeleteOperation(false), r.DryRun)
	})
	if r.DryRun && result.IsStale() {
		return o, true // A real rollback would try again.
	}
	return o, result.OK()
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
