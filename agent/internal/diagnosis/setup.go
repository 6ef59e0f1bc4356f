package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// retryEventTTL is how long the event of a failure that is retried stays current. Kubernetes retries mounts and
// provisioning within five minutes, and its rate limit for events passes one event in five minutes.
const retryEventTTL = 10 * time.Minute

var (
	volumeNamePattern       = regexp.MustCompile(`for volume "([^"]+)"`)
	missingVolumeKeyPattern = regexp.MustCompile(`references non-existent (?:config|secret) key: ([\w.-]+)`)
	hostPathPattern         = regexp.MustCompile(`hostPath type check failed`)
	// lowMemoryPattern matches the errors of a pod whose memory limit is too low for its in-memory volumes or sandbox.
	lowMemoryPattern = regexp.MustCompile(
		`kubernetes\.io~(projected|secret|downward-api)/.*no space left on device|container init was OOM-killed`)
)

// setupFinding returns why the kubelet cannot set up a pod's volumes or sandbox. Only events have that information.
func setupFinding(pod *corev1.Pod, events eventList, now time.Time) *finding {
	if pod.Status.Phase != corev1.PodPending ||
		podCondition(pod, corev1.PodReadyToStartContainers).Status == corev1.ConditionTrue ||
		slices.ContainsFunc(slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses),
			func(s corev1.ContainerStatus) bool { return s.State.Waiting == nil }) ||
		// The kubelet pulls images only after the setup, but may not update the status until the pull has ended.
		len(events.withReason("Pulling", "Pulled")) > 0 {
		return nil
	}
	events = events.notBefore(now.Add(-retryEventTTL))
	if sandbox := events.withReason("FailedCreatePodSandBox"); len(sandbox) > 0 { // All volumes are already mounted.
		return setupErrorFinding("cannot create the pod sandbox", sandbox)
	}
	mounts := events.withReason("FailedMount", "FailedAttachVolume")
	missing := mounts.filter(func(e event) bool { return describeMissingVolume(pod, e.message) != "" })
	if len(missing) > 0 {
		// If several volumes have failed, the one that failed last is the most likely to be still missing.
		message := describeMissingVolume(pod, missing.newest().message)
		same := missing.filter(func(e event) bool { return describeMissingVolume(pod, e.message) == message })
		// The retry delay doubles, so a failure that has not recurred for longer than it has lasted may be resolved.
		// Another volume then keeps the pod waiting.
		last := same.newest().lastSeenAt
		resolved := mounts.newest().lastSeenAt.Sub(last) > last.Sub(same.firstSeenAt())+restartGracePeriod
		return &finding{
			causeType: linkv1.Cause_TYPE_MISSING_CONFIG, message: message, since: same.firstSeenAt(),
			transient: resolved, waiting: isMissingSecret(missing.newest().message),
		}
	}
	if len(mounts) > 0 {
		return setupErrorFinding("cannot attach or mount a volume", mounts)
	}
	return nil
}

// setupErrorFinding describes the newest of events. An error is transient unless the pod's spec is known to cause it,
// because errors are common while a node starts or a volume moves.
func setupErrorFinding(message string, events eventList) *finding {
	detail := events.newest().message
	f := &finding{
		causeType: linkv1.Cause_TYPE_CONTAINER_ERROR, message: withKnownError(message, detail), detail: detail,
		since: events.firstSeenAt(), transient: true,
	}
	for _, pattern := range []*regexp.Regexp{lowMemoryPattern, hostPathPattern} {
		if pattern.MatchString(detail) {
			same := events.filter(func(e event) bool { return pattern.MatchString(e.message) })
			f.since, f.transient = same.firstSeenAt(), false
		}
	}
	if lowMemoryPattern.MatchString(detail) {
		f.message += `; check the memory limit and its unit, such as "Mi"`
	}
	return f
}

// describeMissingVolume rewrites a mount error for a missing ConfigMap, Secret or key. It returns "" for other errors.
func describeMissingVolume(pod *corev1.Pod, text string) string {
	key, volume := missingVolumeKeyPattern.FindStringSubmatch(text), volumeNamePattern.FindStringSubmatch(text)
	if key == nil || volume == nil {
		return describeMissingConfig(text)
	}
	for _, v := range pod.Spec.Volumes {
		switch {
		case v.Name != volume[1]:
		case v.ConfigMap != nil:
			return fmt.Sprintf("key %q not found in ConfigMap %q", key[1], v.ConfigMap.Name)
		case v.Secret != nil:
			return fmt.Sprintf("key %q not found in Secret %q", key[1], v.Secret.SecretName)
		}
	}
	return fmt.Sprintf("key %q not found for volume %q", key[1], volume[1])
}
