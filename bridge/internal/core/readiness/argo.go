package readiness

import (
	"cmp"

	"github.com/fairlead/fairlead/internal/health"
)

// This file has the rules for the Rollouts of Argo Rollouts.

// checkArgoRollout reads the phase that Argo Rollouts 1.0 and later report. A paused Rollout is Progressing.
func checkArgoRollout(object map[string]any, _ health.Status) health.Status {
	status := mapField(object, "status")
	switch phase := stringField(status, "phase"); {
	case !hasGeneration(status):
		return progressing(notObservedReason)
	case phase == "Healthy":
		return healthy()
	case phase == "Degraded":
		return failed(describeStatus(object))
	}
	return progressing(cmp.Or(describeStatus(object), "the status has no phase yet"))
}

// argoWorkloadRef returns a Rollout's reference to its template source. It returns nil for any other object.
func argoWorkloadRef(object map[string]any) map[string]any {
	if t := typeOf(object); t.kind+"."+t.group != TemplateUserKind {
		return nil
	}
	return mapField(mapField(object, "spec"), "workloadRef")
}

// argoHasObserved compares the status with the source's own generation. The annotation workload-generation cannot
// serve, because the same controller writes it, so it agrees with the status until that controller reacts.
func argoHasObserved(rollout, source map[string]any) bool {
	observed, _ := intField(mapField(rollout, "status"), "workloadObservedGeneration")
	generation, _ := intField(mapField(source, "metadata"), "generation")
	return observed == generation
}

// argoScalesSource reports whether the controller scales the Deployment down when the Rollout replaces it.
func argoScalesSource(rollout map[string]any) bool {
	policy := stringField(argoWorkloadRef(rollout), "scaleDown")
	return policy == "onsuccess" || policy == "progressively"
}
