package diagnosis

import (
	"regexp"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// creationEventTTL is how long a FailedCreate event stays current. Controllers retry at least every 1,000 seconds.
const creationEventTTL = 20 * time.Minute

var (
	// statefulSetErrorPattern matches the start of a StatefulSet's event, and captures the name of the pod.
	statefulSetErrorPattern = regexp.MustCompile(`^[Cc]reate (?:Claim \S+ for )?Pod (\S+) in StatefulSet \S+ failed error: `)
	// deniedObjectPattern matches the start of the API server's error, which names the object.
	deniedObjectPattern = regexp.MustCompile(`^(?:failed to create PVC \S+ )?[\w.]+ "[^"]*" is (?:forbidden|invalid): `)
	quotaUsagePattern   = regexp.MustCompile(`, used: \S+,`)
	// rejectionPattern matches the errors of validation and admission, but not those of an unavailable webhook.
	rejectionPattern = regexp.MustCompile(` is (forbidden|invalid): |denied the request`)
)

// creationFindings returns why the workload's controller cannot create pods.
func (s *Snapshot) creationFindings(now time.Time) []finding {
	f := finding{causeType: linkv1.Cause_TYPE_CREATION_DENIED}
	deployment, isDeployment := s.workload.(*appsv1.Deployment)
	switch {
	case s.replicaSet != nil:
		for _, c := range s.replicaSet.Status.Conditions {
			if c.Type == appsv1.ReplicaSetReplicaFailure && c.Status == corev1.ConditionTrue &&
				c.Reason == "FailedCreate" && isGenerationObserved(s.replicaSet) {
				// The condition remains while the controller creates some of the pods, but each new pod is progress.
				f.message = "cannot create pods: " + s.describeDenial(c.Message)
				f.since = latest(c.LastTransitionTime.Time, s.lastPodCreatedAt)
				f.waiting = !isRejection(c.Message)
				// Terminating pods release their quota when they are gone.
				f.transient = s.podsIncomplete || isDeployment &&
					ptr.Deref(deployment.Status.TerminatingReplicas, 0) > 0 && isQuotaExceeded(c.Message)
				return []finding{f}
			}
		}
	case isDeployment:
		for _, c := range deployment.Status.Conditions {
			if c.Type == appsv1.DeploymentProgressing && c.Reason == "ReplicaSetCreateError" {
				_, reason, _ := strings.Cut(c.Message, ": ")
				f.message, f.since = "cannot create a ReplicaSet: "+s.describeDenial(reason), c.LastTransitionTime.Time
				f.waiting = !isRejection(c.Message)
				return []finding{f}
			}
		}
	case s.isMissingPods():
		// An event is stale if the controller has created a pod or a revision since.
		progressed := s.lastPodCreatedAt
		if s.revision != nil {
			progressed = latest(progressed, s.revision.CreationTimestamp.Time)
		}
		events := s.events[s.workload.GetUID()].withReason("FailedCreate").notBefore(progressed).
			filter(func(e event) bool {
				m := statefulSetErrorPattern.FindStringSubmatch(e.message)
				return m == nil || !s.podNames[m[1]]
			})
		if len(events) > 0 && now.Sub(events.newest().lastSeenAt) <= creationEventTTL {
			reason := s.describeDenial(events.newest().message)
			same := events.filter(func(e event) bool { return s.describeDenial(e.message) == reason })
			f.message, f.since = "cannot create pods: "+reason, latest(same.firstSeenAt(), progressed)
			f.transient = s.podsIncomplete
			f.waiting = !isRejection(events.newest().message)
			return []finding{f}
		}
	}
	return nil
}

// isRejection reports whether the API server's error is about the object itself, so that a retry fails too.
func isRejection(message string) bool {
	return rejectionPattern.MatchString(message) && !isQuotaExceeded(message)
}

func isQuotaExceeded(message string) bool { return strings.Contains(message, "exceeded quota") }

// isMissingPods reports whether the workload is a StatefulSet, DaemonSet or Job that needs more pods. These kinds
// report a denied creation only in events.
func (s *Snapshot) isMissingPods() bool {
	switch w := s.workload.(type) {
	case *appsv1.StatefulSet:
		return w.Status.Replicas < ptr.Deref(w.Spec.Replicas, 1)
	case *appsv1.DaemonSet:
		return w.Status.UpdatedNumberScheduled < w.Status.DesiredNumberScheduled
	case *batchv1.Job:
		wanted := ptr.Deref(w.Spec.Parallelism, 1)
		if w.Spec.Completions != nil {
			wanted = min(wanted, *w.Spec.Completions-w.Status.Succeeded)
		} else if w.Status.Succeeded > 0 {
			return false
		}
		return w.Status.Active < wanted && !ptr.Deref(w.Spec.Suspend, false)
	}
	return false
}

// describeDenial returns the API server's reason without the name of the pod and without the current quota usage.
func (s *Snapshot) describeDenial(message string) string {
	message = statefulSetErrorPattern.ReplaceAllString(strings.TrimPrefix(message, "Error creating: "), "")
	message = quotaUsagePattern.ReplaceAllString(deniedObjectPattern.ReplaceAllString(message, ""), ",")
	// An admission webhook can repeat the generated name of the pod.
	prefix := s.workload.GetName()
	if s.replicaSet != nil {
		prefix = s.replicaSet.Name
	}
	if podName, err := regexp.Compile(`\b` + regexp.QuoteMeta(prefix) + `-(\d+-)?([b-df-hj-np-tv-z0-9]{5}|\d+)\b`); err == nil {
		message = podName.ReplaceAllLiteralString(message, s.workload.GetName()+"-*")
	}
	return removeCredentialsAndIPs(message)
}
