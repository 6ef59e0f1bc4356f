package check

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/podrestart"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file finds the containers that restart and the pods that are replaced after a workload has become healthy. The
// status of a workload is not enough: a container can restart between two reads, or so quickly that its pod stays
// ready.

// podListInterval is how often a soak lists the pods of a workload, in addition to its start and its end.
const podListInterval = 30 * time.Second

// checkRestarts is like readPods, but lists no pods if the agent has found no restart.
func (c *Checker) checkRestarts(ctx context.Context, key string, o objectStatus) rollout.Result {
	if o.restartCount != nil && *o.restartCount == 0 {
		c.updateSoak(key, func(s *history.SoakedObject) { s.Restarts = map[string]int64{} })
		return rollout.Result{Code: rollout.Success}
	}
	_, r := c.readPods(ctx, key, o)
	return r
}

// checkSoakedPods checks that the pods of a healthy workload have not restarted, and have not all been replaced. Unless
// force is true, it does nothing if the pods were read recently and the agent has found no new restart.
func (c *Checker) checkSoakedPods(ctx context.Context, key string, o objectStatus, force bool) rollout.Result {
	t := c.Detail.Objects[key]
	hasNewRestart := o.restartCount != nil && *o.restartCount > t.Soak.RestartCount()
	wasListedRecently := time.Since(t.Soak.PodsListedAt) < podListInterval
	if wasListedRecently && !force && !hasNewRestart {
		return rollout.Result{Code: rollout.Success}
	}
	pods, r := c.readPods(ctx, key, o)
	if r.Code != rollout.Success {
		return r
	}

	ready := map[string]bool{}
	for _, pod := range pods {
		if pod.HasCondition("Ready") && !isDisrupted(pod) {
			ready[pod.UID()] = true
		}
	}
	c.updateSoak(key, func(s *history.SoakedObject) {
		s.ReadyPodUIDs = ready
		s.PodsListedAt = time.Now()
	})

	wereReady := t.Soak.ReadyPodUIDs
	hasLostAllPods := pods != nil && len(wereReady) > 0 && countRemainingPods(wereReady, pods) == 0
	if hasLostAllPods && !readiness.IsScaledToZero(o.live) { // Without replicas, there are no new pods to soak.
		r = unknownHealth(rollout.Problemf(reasoncode.PodsReplaced, "%s: all pods were replaced", t.Ref))
		r.PodsWereReplaced = true
	}
	return r
}

// readPods returns the pods of an object, or nil if it has no list of pods. It fails if a container has restarted since
// the previous call, other than for an in-place resize, or if the pods can never be listed.
func (c *Checker) readPods(ctx context.Context, key string, o objectStatus) ([]kube.Object, rollout.Result) {
	t := c.Detail.Objects[key]
	success := rollout.Result{Code: rollout.Success}
	runsPods := t.Ref.IsWorkload() || plan.HasPodTemplate(o.live)
	if t.RanToCompletion || !runsPods {
		return nil, success
	}

	pods, a := c.listPods(ctx, o.live)
	if a.FailedWith("Forbidden") || errors.Is(a.Err, member.ErrOutputTooLong) {
		return nil, rollout.Result{Problem: podListProblem(t.Ref, a)} // A retry cannot succeed.
	}
	if !a.OK() {
		return nil, unknownHealth(podListProblem(t.Ref, a))
	}

	restarts := map[string]int64{}
	for _, pod := range pods {
		isResized, a := c.findResizes(ctx, key, pod)
		if a.IsTemporary() || a.IsTransient() {
			return nil, unknownHealth(a.ToPollProblem(false).WithPrefix(t.Ref.String() + ": cannot list events: "))
		}
		for _, container := range runningContainerStatuses(pod) {
			name := container.StringField("name")
			if !isResized[name] && hasRestarted(t.Soak, pod, container) {
				if o.namesProbe { // The exit code would not show that a probe killed the container.
					return nil, rollout.Result{Problem: o.problem}
				}
				return nil, rollout.Result{Problem: c.restartProblem(ctx, t.Ref, pod, container)}
			}
			if count := container.IntField("restartCount"); count > 0 || isResized[name] {
				restarts[restartKey(pod, name)] = count
			}
		}
	}
	c.updateSoak(key, func(s *history.SoakedObject) { s.Restarts = restarts })
	return pods, success
}

func podListProblem(workload kube.Ref, list member.Result) rollout.Problem {
	return rollout.Problemf(list.ReasonCode(), "%s: cannot list pods to check them for restarts: %s", workload,
		list.ToPollProblem(false).Reason)
}

// restartKey returns the key of a container in history.SoakedObject.Restarts.
func restartKey(pod kube.Object, container string) string { return pod.UID() + "/" + container }

// hasRestarted reports whether a container has restarted since the pods were last read.
func hasRestarted(soak history.SoakedObject, pod, container kube.Object) bool {
	if soak.Restarts == nil {
		return false // This is the first read.
	}
	// A terminated pod may be left from an older revision, whose restarts the agent's count does not include.
	if phase := pod.NestedObject("status").StringField("phase"); phase == "Failed" || phase == "Succeeded" {
		return false
	}
	return container.IntField("restartCount") > soak.Restarts[restartKey(pod, container.StringField("name"))]
}

// runningContainerStatuses returns the statuses of the containers that run for as long as their pod.
func runningContainerStatuses(pod kube.Object) []kube.Object {
	return slices.Concat(pod.NestedObject("status").ListField("containerStatuses"), sidecarStatuses(pod))
}

// WasOnlyResized reports whether in-place resizes explain all restarts of a workload since its rollout has ended.
func WasOnlyResized(ctx context.Context, client member.Client, account string, t history.TrackedObject,
	live kube.Object) bool {
	c := Checker{Client: client, MemberName: account,
		Detail: &history.MemberDetail{Objects: map[string]history.TrackedObject{"": t}}}
	_, r := c.readPods(ctx, "", objectStatus{live: live})
	return r.Code == rollout.Success && c.Detail.Objects[""].Soak.RestartCount() > t.Soak.RestartCount()
}

// findResizes returns the containers of a pod that have restarted for an in-place resize. Like a drained pod, such a
// pod need not stay ready.
func (c *Checker) findResizes(ctx context.Context, key string, pod kube.Object) (map[string]bool, member.Result) {
	soak := c.Detail.Objects[key].Soak
	a := member.Success(c.MemberName)
	found := podrestart.FindResizes(pod,
		func(container string) int64 { return soak.Restarts[restartKey(pod, container)] },
		func(selector string) []byte {
			a = c.listEvents(ctx, pod, selector)
			return a.Output
		})
	if found.IsDisrupted {
		ready := maps.Clone(soak.ReadyPodUIDs)
		delete(ready, pod.UID())
		c.updateSoak(key, func(s *history.SoakedObject) { s.ReadyPodUIDs = ready })
	}
	return found.Containers, a
}

func (c *Checker) listEvents(ctx context.Context, pod kube.Object, selector string) member.Result {
	return c.Client.List(ctx, c.MemberName, pod.Ref().Namespace,
		rollback.Query{Kind: "event", FieldSelector: selector}, limits.ObjectBytes)
}

// countRemainingPods returns how many of the pods with the given UIDs still exist and are not being disrupted.
func countRemainingPods(uids map[string]bool, pods []kube.Object) (n int64) {
	for _, pod := range pods {
		if uids[pod.UID()] && !isDisrupted(pod) {
			n++
		}
	}
	return n
}

// isDisrupted reports whether the cluster ends a pod, as in a drain, a preemption or a node shutdown. A pod that is
// evicted for exceeding its own limits does not have this condition.
func isDisrupted(pod kube.Object) bool { return pod.HasCondition("DisruptionTarget") }

// sidecarStatuses returns the statuses of the init containers that keep running. The other init containers do not
// count, because a pod that is added during the soak may retry them.
func sidecarStatuses(pod kube.Object) []kube.Object {
	containers := pod.NestedObject("spec").ListField("initContainers")
	return slices.DeleteFunc(pod.NestedObject("status").ListField("initContainerStatuses"), func(s kube.Object) bool {
		return !slices.ContainsFunc(containers, func(c kube.Object) bool {
			return c.StringField("name") == s.StringField("name") && c.StringField("restartPolicy") == "Always"
		})
	})
}

// listPods returns the pods of a workload, except those that are being deleted. The list is nil if the workload has no
// selector.
func (c *Checker) listPods(ctx context.Context, workload kube.Object) (pods []kube.Object, a member.Result) {
	ref := workload.Ref()
	// An Argo Rollout that refers to a Deployment has its selector only in its status.
	selector := cmp.Or(workload.PodSelector(), workload.NestedObject("status").StringField("selector"))
	switch {
	case ref.HasKind("pod"):
		return []kube.Object{workload}, member.Success(c.MemberName)
	case selector == "" && workload.NestedObject("spec", "selector") == nil:
		return nil, member.Success(c.MemberName)
	}
	pods, a = c.Client.ListObjects(ctx, c.MemberName, kube.Ref{Kind: "pod", Namespace: ref.Namespace}, selector)
	return slices.DeleteFunc(append([]kube.Object{}, pods...), func(pod kube.Object) bool {
		return !isPodOf(pod, ref) || pod.IsTerminating()
	}), a
}

// isPodOf reports whether a pod belongs to a workload. The selector does not show that, because all versions of a
// ReplicaSet in a blue/green deploy share their selector.
func isPodOf(pod kube.Object, workload kube.Ref) bool {
	return slices.ContainsFunc(pod.NestedObject("metadata").ListField("ownerReferences"),
		func(owner kube.Object) bool {
			name := owner.StringField("name")
			// A Deployment or an Argo Rollout names each ReplicaSet after the hash of its pod template.
			if labels := pod.Labels(); !workload.HasKind("replicaSet") {
				hash := cmp.Or(labels["rollouts-pod-template-hash"], labels["pod-template-hash"])
				name = strings.TrimSuffix(name, "-"+hash)
			}
			return name == workload.Name
		})
}
