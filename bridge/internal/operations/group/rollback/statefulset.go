package rollback

import (
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
)

// This file finds the pods that keep a StatefulSet from rolling back.

// BlockingPods returns the pods that keep a restored StatefulSet from rolling back. The controller waits for a pod to
// become ready before it replaces the pod, so a broken pod of the rollout's revision must be deleted. See "Forced
// rollback" in the Kubernetes documentation of StatefulSets.
func (c Change) BlockingPods(set plan.Object, pods []plan.Object) (blocking []plan.Object) {
	spec, status := set.NestedObject("spec"), set.NestedObject("status")
	if spec.NestedObject("updateStrategy").StringField("type") == "OnDelete" ||
		status.IntField("observedGeneration") < set.NestedObject("metadata").IntField("generation") ||
		!equal(spec["template"], c.before.NestedObject("spec")["template"]) {
		return nil
	}
	previous := c.before.NestedObject("status")
	goodRevisions := []string{"", status.StringField("updateRevision"), previous.StringField("currentRevision"),
		previous.StringField("updateRevision")}
	partition := spec.NestedObject("updateStrategy", "rollingUpdate").IntField("partition")
	for _, pod := range pods {
		ordinal, err := strconv.ParseInt(strings.TrimPrefix(pod.Ref().Name, c.Ref.Name+"-"), 10, 64)
		if err == nil && ordinal >= partition && isOwnedBy(pod, set) && !isTerminating(pod) &&
			!hasCondition(pod, "Ready") && !slices.Contains(goodRevisions, pod.Labels()["controller-revision-hash"]) {
			blocking = append(blocking, pod)
		}
	}
	return blocking
}
