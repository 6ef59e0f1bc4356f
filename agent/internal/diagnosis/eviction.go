package diagnosis

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// storageCheckInterval is the longest time between two of the kubelet's measurements of a pod's volumes.
const storageCheckInterval = 2 * time.Minute

// storageLimitPattern matches the kubelet's messages for the limits of a pod, a container and an emptyDir volume.
var storageLimitPattern = regexp.MustCompile(`exceeds the (total )?limit|exceeded its local ephemeral storage limit`)

// eviction is a pod that exceeded its own storage limit. Unlike an eviction by a drain or by node pressure, it is
// likely to recur in the pod's replacement.
type eviction struct {
	pod, message         string
	createdAt, evictedAt time.Time
}

// isEvictedForOwnLimit reports whether a pod whose containers always restart was evicted for its own storage limit.
func isEvictedForOwnLimit(pod *corev1.Pod) bool {
	if pod.Status.Reason != "" {
		return pod.Status.Reason == "Evicted" && storageLimitPattern.MatchString(pod.Status.Message)
	}
	// If the containers stop gracefully, the pod succeeds without a reason. Other disruptions leave a condition.
	return pod.Status.Phase == corev1.PodSucceeded && hasStorageLimit(pod) &&
		podCondition(pod, corev1.DisruptionTarget).Status != corev1.ConditionTrue
}

func hasStorageLimit(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Volumes, func(v corev1.Volume) bool {
		return v.EmptyDir != nil && v.EmptyDir.SizeLimit != nil
	}) || slices.ContainsFunc(pod.Spec.Containers, func(c corev1.Container) bool {
		return !c.Resources.Limits.StorageEphemeral().IsZero()
	})
}

func newEviction(pod *corev1.Pod) eviction {
	return eviction{pod: pod.Name, createdAt: pod.CreationTimestamp.Time,
		message:   cmp.Or(pod.Status.Message, "the pod probably exceeded its ephemeral-storage limit or a sizeLimit"),
		evictedAt: latest(finishTime(pod), podCondition(pod, corev1.PodReady).LastTransitionTime.Time)}
}

// evictionFindings returns the series of evictions that continues at now. Like a single restart, the series is
// transient until a replacement has been evicted too.
func evictionFindings(evictions []eviction, now time.Time) (findings []finding, isRepeated bool) {
	slices.SortFunc(evictions, func(a, b eviction) int { return b.evictedAt.Compare(a.evictedAt) })
	next, lastCreatedAt := now, time.Time{}
	for _, e := range evictions {
		lifetime := e.evictedAt.Sub(e.createdAt)
		if lifetime >= maxLoopRunPeriod || next.Sub(e.evictedAt) > lifetime+storageCheckInterval {
			continue
		}
		wasReplaced := !lastCreatedAt.Before(e.evictedAt)
		findings = append(findings, finding{causeType: linkv1.Cause_TYPE_EVICTED, pod: e.pod, since: e.evictedAt,
			message: "evicted: " + strings.TrimRight(e.message, ". "), transient: !wasReplaced})
		next, lastCreatedAt, isRepeated = e.evictedAt, latest(lastCreatedAt, e.createdAt), isRepeated || wasReplaced
	}
	return findings, isRepeated
}
