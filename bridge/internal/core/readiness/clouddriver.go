package readiness

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/internal/health"
)

// This file has the checks that Clouddriver applies to resources other than workloads. A wave applies them too, or else
// a stage could fail on a resource that has already reached every member.

// checkAutoscaler waits until a HorizontalPodAutoscaler has the replicas that it wants.
func checkAutoscaler(object map[string]any) health.Status {
	current, _ := intField(mapField(object, "status"), "currentReplicas")
	desired, _ := intField(mapField(object, "status"), "desiredReplicas")
	if current == desired {
		return healthy()
	}

	reason := fmt.Sprintf("the autoscaler has %d replicas, but wants %d", current, desired)
	if active := findCondition(object, "ScalingActive"); isFalse(active) {
		reason = joinDetails(reason, describeCondition(active))
	}
	return progressing(reason)
}

// checkConventions returns the health of a resource whose kind has no rule. It follows Clouddriver's
// CustomResourceStatusEvaluator, whether or not kubernetes.customResourceStatus.enabled is set. Many kinds have no
// status, so such a resource is healthy unless its status says otherwise.
func checkConventions(object map[string]any) health.Status {
	status := mapField(object, "status")
	generation, hasOwnGeneration := intField(mapField(object, "metadata"), "generation")
	observed, hasObserved := intField(status, "observedGeneration")
	if hasOwnGeneration && hasObserved && observed != generation {
		return progressing(notObservedReason)
	}

	if stalled := findCondition(object, "Stalled"); isTrue(stalled) {
		isCurrent := (hasObserved || hasGeneration(stalled)) && !isStale(object, stalled)
		return failIfCurrent(isCurrent, describeWithReady(stalled, status))
	}
	if reconciling := findCondition(object, "Reconciling"); isTrue(reconciling) {
		return progressing(describeCondition(reconciling))
	}
	if findCondition(object, "Ready") != nil {
		return conditionRule{required: onlyReady}.check(object, status)
	}

	switch strings.ToLower(stringField(status, "phase")) {
	case "failed", "degraded":
		return failIfCurrent(hasObserved, describeStatus(object))
	case "pending", "progressing":
		return progressing(describeStatus(object))
	}
	return healthy()
}

// failIfCurrent keeps waiting if a failure may be that of the previous spec, which the change may correct.
func failIfCurrent(isCurrent bool, reason string) health.Status {
	if isCurrent {
		return failed(reason)
	}
	return progressing(reason)
}
