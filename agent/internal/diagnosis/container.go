package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// assumedPullDuration is how long a container is assumed to have pulled its image before it failed, if no event has the
// time of the failure. A waiting container's status has no timestamp.
const assumedPullDuration = 5 * time.Minute

// container is one container of a scheduled pod.
type container struct {
	pod    *corev1.Pod
	spec   *corev1.Container
	status *corev1.ContainerStatus
	isInit bool
	events eventList
	now    time.Time
}

func containersOf(pod *corev1.Pod, events eventList, now time.Time) []container {
	var containers []container
	add := func(specs []corev1.Container, statuses []corev1.ContainerStatus, isInit bool) {
		for i := range specs {
			name := specs[i].Name
			if j := slices.IndexFunc(statuses, func(s corev1.ContainerStatus) bool { return s.Name == name }); j >= 0 {
				containers = append(containers, container{
					pod: pod, spec: &specs[i], status: &statuses[j], isInit: isInit, now: now,
					events: events.filter(func(e event) bool { return e.container == name || e.container == "" }),
				})
			}
		}
	}
	add(pod.Spec.InitContainers, pod.Status.InitContainerStatuses, true)
	add(pod.Spec.Containers, pod.Status.ContainerStatuses, false)
	return containers
}

// diagnose returns why the container is not healthy, or nil if it is healthy or is starting normally.
func (c container) diagnose() *finding {
	switch state := c.status.State; {
	case state.Terminated != nil:
		return c.terminatedFinding(state.Terminated)
	case c.status.Ready:
		return c.readyFinding()
	case state.Running != nil:
		return c.runningFinding(state.Running.StartedAt.Time)
	case state.Waiting != nil:
		return c.waitingFinding(state.Waiting)
	}
	return nil
}

func (c container) waitingFinding(waiting *corev1.ContainerStateWaiting) *finding {
	switch waiting.Reason {
	case "ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName", "ImageInspectError",
		"RegistryUnavailable", "SignatureValidationFailed":
		return c.imageFinding(waiting)
	case "CrashLoopBackOff", "RunContainerError", "PostStartHookError", "PreStartHookError":
		// A container that cannot start alternates between its error and CrashLoopBackOff.
		if exit := c.status.LastTerminationState.Terminated; exit != nil {
			return c.restartFinding(exit)
		}
		if waiting.Reason == "CrashLoopBackOff" { // The node has already removed the container that exited.
			return &finding{causeType: linkv1.Cause_TYPE_CRASH_LOOP, message: "crash loop", isExit: true,
				since:     latest(c.backOffEvents().newest().firstSeenAt, c.unreadySince()),
				transient: len(c.backOffEvents()) == 0, waiting: c.runsBeforeStart()}
		}
	case "CreateContainerConfigError", "CreateContainerError", "PreCreateHookError":
	default:
		return nil
	}
	f := &finding{since: c.waitingSince(c.events.withReason("Failed").containing(waiting.Message), time.Time{})}
	if missing := describeMissingConfig(waiting.Message); missing != "" {
		f.causeType, f.message = linkv1.Cause_TYPE_MISSING_CONFIG, missing
		f.waiting = isMissingSecret(waiting.Message)
		return f
	}
	f.causeType, f.detail = linkv1.Cause_TYPE_CONTAINER_ERROR, waiting.Message
	f.message = withKnownError(fmt.Sprintf("cannot start (%s)", waiting.Reason), waiting.Message)
	return f
}

// waitingSince returns when a waiting container began to fail, given the events of that failure and the time of the
// last known recovery.
func (c container) waitingSince(failures eventList, recovered time.Time) time.Time {
	if exit := c.status.LastTerminationState.Terminated; exit != nil {
		recovered = latest(recovered, exit.FinishedAt.Time)
	}
	if failures = failures.notBefore(recovered); len(failures) > 0 {
		return latest(failures.firstSeenAt(), recovered)
	}
	start := latest(recovered, c.pod.CreationTimestamp.Time)
	for _, condition := range c.pod.Status.Conditions {
		start = latest(start, condition.LastTransitionTime.Time)
	}
	for _, previous := range c.pod.Status.InitContainerStatuses {
		if exit := previous.State.Terminated; exit != nil {
			start = latest(start, exit.FinishedAt.Time)
		}
	}
	return start.Add(assumedPullDuration)
}

// unreadySince returns the last time at which all containers of the pod were ready, or else when the pod started.
func (c container) unreadySince() time.Time {
	return latest(podCondition(c.pod, corev1.ContainersReady).LastTransitionTime.Time,
		podCondition(c.pod, corev1.PodReady).LastTransitionTime.Time)
}

// runsBeforeStart reports whether the container is an init container that must complete before the pod starts.
func (c container) runsBeforeStart() bool { return c.isInit && !c.isSidecar() }

func (c container) isSidecar() bool {
	return c.isInit && ptr.Deref(c.spec.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways
}

var (
	missingObjectPattern = regexp.MustCompile(`\b(configmap|secret)s? "([a-z0-9.-]+)" not found`)
	missingKeyPattern    = regexp.MustCompile(`^couldn't find key (\S+) in (ConfigMap|Secret) [^/\s]+/(\S+)$`)
	missingSecretPattern = regexp.MustCompile(
		`\bsecrets? "[a-z0-9.-]+" not found|^couldn't find key \S+ in Secret |references non-existent secret key`)
)

// describeMissingConfig rewrites the kubelet's error for a missing ConfigMap, Secret or environment variable key. It
// returns "" for any other error.
func describeMissingConfig(text string) string {
	if m := missingKeyPattern.FindStringSubmatch(text); m != nil {
		return fmt.Sprintf("key %q not found in %s %q", m[1], m[2], m[3])
	}
	switch m := missingObjectPattern.FindStringSubmatch(text); {
	case m == nil:
		return ""
	case m[1] == "secret":
		return fmt.Sprintf("Secret %q not found", m[2])
	default:
		return fmt.Sprintf("ConfigMap %q not found", m[2])
	}
}

// isMissingSecret reports whether the kubelet's error is a Secret, or a key of a Secret, that does not exist. A
// controller may still create or fill that Secret, for example when it has issued a certificate.
func isMissingSecret(text string) bool { return missingSecretPattern.MatchString(text) }
