package diagnosis

import (
	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/utils/ptr"

	"github.com/fairlead/fairlead/internal/health"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// NoProgressCause returns the cause for a Deployment that has exceeded its progress deadline, or nil for any other
// workload. The cause is as old as the deadline. Like every age, that one is then limited to the age of the reader's
// change, which shows the bridge whether the change has had the full deadline.
func (s *Snapshot) NoProgressCause() *linkv1.Cause {
	deployment, isDeployment := s.workload.(*appsv1.Deployment)
	if !isDeployment || !s.hasFailed {
		return nil
	}
	deadline := seconds(ptr.Deref(deployment.Spec.ProgressDeadlineSeconds, health.DefaultProgressDeadlineSeconds))
	return &linkv1.Cause{
		Type: linkv1.Cause_TYPE_NO_PROGRESS, Message: "no progress", AgeMs: uint64(deadline.Milliseconds()),
		Transient: true, // The Deployment's own deadline applies, not a fail-after limit.
	}
}
