package rollback

import (
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file finds the pods that keep a StatefulSet from rolling back.

// BlockingPods returns the pods that keep a restored StatefulSet from rolling back. The controller waits for a pod to
// become ready before it replaces the pod, so a broken pod of the rollout's revision must be deleted. See "Forced
// rollback" in the Kubernetes documentation of StatefulSets.
func (c Change) BlockingPods(set kube.Object, pods []kube.Object) []Dependent {
	spec, status := set.NestedObject("spec"), set.NestedObject("status")
	if !hasRollingUpdate(set) || status.IntField("observedGeneration") < set.Generation() ||
		!equal(spec["template"], c.before.NestedObject("spec")["template"]) {
		return nil
	}
	return c.findBrokenPods(set, pods, status.StringField("updateRevision"))
}

// PredictBlockingPods returns the pods that would block a StatefulSet that is not restored yet.
func (c Change) PredictBlockingPods(set kube.Object, pods []kube.Object) []Dependent {
	if !hasRollingUpdate(c.before) {
		return nil
	}
	return c.findBrokenPods(set.With(c.before["spec"], "spec"), pods, "")
}

// hasRollingUpdate reports whether a StatefulSet has the only strategy that a broken pod blocks. OnDelete replaces no
// pods, and Recreate deletes the old pods whether or not they are ready.
func hasRollingUpdate(set kube.Object) bool {
	strategy := set.NestedObject("spec", "updateStrategy").StringField("type")
	return strategy == "" || strategy == "RollingUpdate"
}

func (c Change) findBrokenPods(set kube.Object, pods []kube.Object, restoredRevision string) (broken []Dependent) {
	previous := c.before.NestedObject("status")
	goodRevisions := []string{"", restoredRevision, previous.StringField("currentRevision"),
		previous.StringField("updateRevision")}
	partition := set.NestedObject("spec", "updateStrategy", "rollingUpdate").IntField("partition")
	for _, pod := range pods {
		ordinal, err := strconv.ParseInt(strings.TrimPrefix(pod.Ref().Name, c.Ref.Name+"-"), 10, 64)
		if err == nil && ordinal >= partition && isOwnedBy(pod, set) && !pod.IsTerminating() &&
			!pod.HasCondition("Ready") && !slices.Contains(goodRevisions, pod.Labels()["controller-revision-hash"]) {
			broken = append(broken, Dependent{Identity: IdentityOf(pod), Objection: c.findPodObjection(pod)})
		}
	}
	return broken
}

// findPodObjection returns why a blocking pod must not be deleted, or "". If all pods had the same revision before the
// rollout, the pod's other revision shows that it is new.
func (c Change) findPodObjection(pod kube.Object) string {
	switch previous := c.before.NestedObject("status"); {
	case previous.IntField("updatedReplicas") != previous.IntField("replicas") && c.period.startsAfter(pod):
		return "it existed before the rollout"
	case hasUnknownFinalizers(pod):
		return reasonFinalizers
	case hasEphemeralClaims(pod):
		return reasonClaims
	}
	return ""
}
