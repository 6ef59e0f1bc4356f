package check

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/scaling"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides what it means for a rollout that an object has lost replicas.

// checkReplicas returns a conflict if a person has removed replicas that the rollout needs, and an unknown result if it
// cannot tell who has. It updates t.
func (c *Checker) checkReplicas(ctx context.Context, step plan.Step, t *history.TrackedObject,
	live kube.Object) rollout.Result {
	success := rollout.Result{Code: rollout.Success}
	if !lacksNeededReplicas(step, *t, live) {
		return success
	}
	// Decide only once, because the reason for a scale can end before the controller scales up again.
	if t.AutoscaledGeneration != 0 && t.AutoscaledGeneration == live.Generation() {
		return success
	}

	isAutomatic, a := c.isScaledAutomatically(ctx, t.Ref)
	if isAutomatic {
		t.AutoscaledGeneration = live.Generation()
		return success
	}
	if !a.OK() && !a.FailedWith("Forbidden") {
		return unknownHealth(a.ToPollProblem(false).WithPrefix(t.Ref.String() + ": cannot find its autoscaler: "))
	}
	return rollout.Result{Code: rollout.Conflict, Problem: rollout.Problemf(reasoncode.ConcurrentChange,
		"%s was scaled down to %d replicas", t.Ref, replicasOf(live))}
}

// lacksNeededReplicas reports whether an object has lost replicas that matter to the rollout. A broken workload looks
// healthy once all of its pods are gone, and a scale is about the number of pods.
func lacksNeededReplicas(step plan.Step, t history.TrackedObject, live kube.Object) bool {
	replicasAfterChange := t.FingerprintAfter.Replicas
	if !t.Ref.IsNativeKind() && plan.HasPodTemplate(live) { // The fingerprint of a custom resource has no replicas.
		replicasAfterChange = replicasOf(step.Manifest)
	}
	if replicasOf(live) >= replicasAfterChange {
		return false
	}
	return replicasOf(live) == 0 || step.Op.GetScale() != nil
}

func replicasOf(o kube.Object) int64 { return o.NestedObject("spec").IntField("replicas") }

// isScaledAutomatically reads an object again, because a health check omits the managed fields of a workload.
func (c *Checker) isScaledAutomatically(ctx context.Context, ref kube.Ref) (bool, member.Result) {
	get := member.NewGet(ref)
	get.ManagedFields = true
	live, a := c.Client.GetObject(ctx, c.MemberName, get)
	if live == nil {
		return false, a
	}

	inspector := scaling.Inspector{Member: c.MemberName,
		List: func(kind, namespace string, visit func(kube.Object)) member.Result {
			return c.Client.VisitObjects(ctx, c.MemberName, namespace, rollback.Query{Kind: kind}, visit)
		}}
	return inspector.IsAutomatic(live)
}

// isUnproven reports whether a new revision in the member was healthy only because it had no pods.
func (c *Checker) isUnproven() bool {
	for _, t := range c.Detail.Objects {
		if t.WasEmpty {
			return true
		}
	}
	return false
}
