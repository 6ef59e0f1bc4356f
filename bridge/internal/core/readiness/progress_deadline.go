package readiness

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/health"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file gives each change of a Deployment the full progress deadline. The controller observes a fix or an undo in
// one write, and replaces the condition ProgressDeadlineExceeded only when that change makes progress. If it never
// does, the condition stays as it is, so the object alone cannot show which change has failed.

func isNoProgress(cause *linkv1.Cause) bool { return cause.GetType() == linkv1.Cause_TYPE_NO_PROGRESS }

// remainingProgressDeadline returns how much of its deadline the reader's change of a failed Deployment has left. The
// result is not positive if the failure counts, or if the object is not a failed Deployment.
func remainingProgressDeadline(object map[string]any, causes []*linkv1.Cause) time.Duration {
	index := slices.IndexFunc(causes, isNoProgress)
	if index < 0 {
		return 0
	}
	seconds, found := intField(mapField(object, "spec"), "progressDeadlineSeconds")
	if !found {
		seconds = health.DefaultProgressDeadlineSeconds
	}
	return time.Duration(seconds)*time.Second - causeAge(causes[index])
}

func outdatedFailureAssessment(remaining time.Duration) Assessment {
	a := overridingAssessment(progressing("the Deployment has made no progress since this change"))
	a.HasOutdatedFailure = true
	a.TimeUntilFailure = remaining
	return a
}

// RemoveOutdatedFailure removes the condition from an object whose assessment has HasOutdatedFailure.
func RemoveOutdatedFailure(object map[string]any) {
	status := mapField(object, "status")
	conditions, found := status["conditions"].([]any)
	if !found {
		return
	}
	status["conditions"] = slices.DeleteFunc(conditions, func(item any) bool {
		condition, _ := item.(map[string]any)
		return stringField(condition, "reason") == health.ProgressDeadlineExceeded
	})
}
