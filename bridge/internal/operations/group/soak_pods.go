package group

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file finds the containers that restart during a soak. The status of a workload is not enough: a container can
// restart between two reads, or so quickly that its pod stays ready.

// restartCheckInterval is how often a soak lists the pods of a workload, in addition to its start and its end.
const restartCheckInterval = 30 * time.Second

// checkRestarts fails if a container of a workload has restarted since the soak first read the workload's pods. Unless
// force is true, it does nothing if the pods were read recently.
func (c *healthChecker) checkRestarts(ctx context.Context, key string, live plan.Object, force bool) rollout.Result {
	t := c.detail.Objects[key]
	if !t.Ref.IsWorkload() || t.RanToCompletion || !force && time.Since(t.Soak.restartsReadAt) < restartCheckInterval {
		return rollout.Result{Code: rollout.Success}
	}
	pods, a := c.listPods(ctx, live)
	if a.failedWith("Forbidden") || errors.Is(a.err, errOutputTooLong) {
		// A retry cannot succeed, so rely on the workload's status, like every other health check.
		c.updateSoak(key, func(s *soakedObject) { s.restartsReadAt = time.Now() })
		return rollout.Result{Code: rollout.Success}
	}
	if !a.ok() {
		return unknownHealth(problemf("%s: cannot list pods: %s", t.Ref, a.toProblem(nil, false).Reason))
	}
	restarts := map[string]int64{}
	for _, pod := range pods {
		status := pod.NestedObject("status")
		for _, container := range slices.Concat(status.ListField("containerStatuses"), sidecarStatuses(pod)) {
			name, count := container.StringField("name"), container.IntField("restartCount")
			id := pod.NestedObject("metadata").StringField("uid") + "/" + name
			if t.Soak.Restarts != nil && count > t.Soak.Restarts[id] {
				return rollout.Result{Problem: restartProblem(t.Ref, pod, container)}
			}
			if count > 0 {
				restarts[id] = count
			}
		}
	}
	c.updateSoak(key, func(s *soakedObject) { s.Restarts, s.restartsReadAt = restarts, time.Now() })
	return rollout.Result{Code: rollout.Success}
}

// sidecarStatuses returns the statuses of the init containers that keep running. The other init containers do not
// count, because a pod that is added during the soak may retry them.
func sidecarStatuses(pod plan.Object) []plan.Object {
	containers := pod.NestedObject("spec").ListField("initContainers")
	return slices.DeleteFunc(pod.NestedObject("status").ListField("initContainerStatuses"), func(s plan.Object) bool {
		return !slices.ContainsFunc(containers, func(c plan.Object) bool {
			return c.StringField("name") == s.StringField("name") && c.StringField("restartPolicy") == "Always"
		})
	})
}

func restartProblem(workload plan.Ref, pod, container plan.Object) rollout.Problem {
	cause := fmt.Sprintf("container %.63q restarted", container.StringField("name"))
	if exit := container.NestedObject("lastState", "terminated"); exit != nil {
		cause += fmt.Sprintf(", last exit code %d", exit.IntField("exitCode"))
	}
	return rollout.Problem{Reason: fmt.Sprintf("%s: pod %.253q, %s", workload, pod.Ref().Name, cause),
		Summary: fmt.Sprintf("%s: %s", workload, cause)}
}

// listPods returns the pods of a workload, except those that are being deleted.
func (c *healthChecker) listPods(ctx context.Context, workload plan.Object) (pods []plan.Object, a memberResult) {
	ref, selector := workload.Ref(), workload.NestedObject("spec", "selector")
	switch {
	case ref.HasKind("pod"):
		return []plan.Object{workload}, successResult(c.memberName)
	case selector == nil:
		return nil, successResult(c.memberName)
	}
	list := &linkv1.List{Kinds: []string{"pod"}, Namespace: ref.Namespace, LabelSelector: workload.PodSelector()}
	a = c.groups.runOnMember(ctx, c.memberName,
		&linkv1.Operation{Operation: &linkv1.Operation_List{List: list}, Caller: callerOf(ctx)}, false)
	if !a.ok() {
		return nil, a
	}
	var response plan.Object
	response, a.err = a.decodeObject()
	return slices.DeleteFunc(response.ListField("items"), func(pod plan.Object) bool {
		return !isPodOf(pod, ref) || pod.NestedObject("metadata")["deletionTimestamp"] != nil
	}), a
}

// isPodOf reports whether a pod belongs to a workload. The selector does not show that, because all versions of a
// ReplicaSet in a blue/green deploy share their selector.
func isPodOf(pod plan.Object, workload plan.Ref) bool {
	return slices.ContainsFunc(pod.NestedObject("metadata").ListField("ownerReferences"),
		func(owner plan.Object) bool {
			name := owner.StringField("name")
			// A Deployment names each ReplicaSet after the hash of its pod template.
			if workload.HasKind("deployment") {
				name = strings.TrimSuffix(name, "-"+pod.Labels()["pod-template-hash"])
			}
			return name == workload.Name
		})
}

// countPods returns the number of ready pods and the number of desired pods of a controller.
func countPods(controller plan.Object) (ready, desired int64) {
	status := controller.NestedObject("status")
	if controller.Ref().HasKind("daemonSet") {
		return status.IntField("numberReady"), status.IntField("desiredNumberScheduled")
	}
	return status.IntField("readyReplicas"), controller.NestedObject("spec").IntField("replicas")
}
