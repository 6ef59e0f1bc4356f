package diagnosis

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file decides when the readiness of a container counts. A container without a readiness probe is ready whenever
// it runs, and a container in a crash loop can pass its probe in every run.

const (
	// minUptime is how long a container without a readiness probe must stay up. It exceeds the 5 seconds between Orca's
	// polls, so the built-in provider would also have seen the container ready.
	minUptime = 6 * time.Second
	// maxStatusDelay is how long an overloaded kubelet may take to report that a container has started.
	maxStatusDelay = 30 * time.Second
)

// readyFinding returns why the readiness of a container does not count yet, or nil if it does.
func (c container) readyFinding() *finding {
	remaining := c.remainingUptime()
	if remaining <= 0 {
		return nil
	}
	f := &finding{
		causeType: linkv1.Cause_TYPE_RECENTLY_STARTED, transient: true,
		message: "has no readiness probe, so it must stay up for " + minUptime.String(),
	}
	switch exit := c.recentExit(); {
	case exit == nil:
	case c.status.RestartCount == 1 && c.probeThatCausedExit(exit) == "":
		f.message = "has restarted, so it must stay up longer than its previous run"
	default:
		f = c.restartFinding(exit)
		f.transient = !c.isStillLooping(exit)
	}
	f.resolvesIn = remaining
	return f
}

func (c container) isUp() bool { return c.status.Ready && c.status.State.Running != nil }

// remainingUptime returns how much longer a ready container must stay up. It is zero for any other container.
func (c container) remainingUptime() time.Duration {
	required := c.requiredUptime()
	if !c.isUp() || required == 0 || c.now.IsZero() {
		return 0
	}
	return max(required-c.uptime(), 0)
}

func (c container) requiredUptime() time.Duration {
	if exit := c.recentExit(); exit != nil && !c.hasPassedFailedStartupProbe(exit) {
		return runDuration(exit) + recoveryPeriod
	}
	if c.spec.ReadinessProbe == nil {
		return minUptime
	}
	return 0
}

// hasPassedFailedStartupProbe reports whether the startup probe caused exit and has succeeded in the current run.
func (c container) hasPassedFailedStartupProbe(exit *corev1.ContainerStateTerminated) bool {
	return ptr.Deref(c.status.Started, false) && c.probeThatCausedExit(exit) == startupProbe
}

// uptime returns how long a running container has been up. Its start time is from the node's clock, so uptime corrects
// that time with times from the control plane.
func (c container) uptime() time.Duration {
	started := c.status.State.Running.StartedAt.Time
	if accepted := c.pod.Status.StartTime; accepted != nil {
		// A node that accepted the pod before it was scheduled has a clock that is at least that far behind.
		scheduled := podCondition(c.pod, corev1.PodScheduled).LastTransitionTime.Time
		started = started.Add(max(latest(scheduled, c.pod.CreationTimestamp.Time).Sub(accepted.Time), 0))
	}
	reported := statusUpdateTime(c.pod)
	// Without readiness probes, the last update is the one that reported the start. A kubelet that reports a start late
	// also reports an exit late.
	if !reported.IsZero() &&
		(reported.Before(started) || !hasReadinessProbe(c.pod) && reported.Sub(started) <= maxStatusDelay) {
		started = reported
	}
	return c.now.Sub(started)
}

// statusUpdateTime returns when the API server last stored a change of the pod's status, or the zero time.
func statusUpdateTime(pod *corev1.Pod) (updated time.Time) {
	for _, entry := range pod.ManagedFields {
		if entry.Subresource == "status" && entry.Time != nil {
			updated = latest(updated, entry.Time.Time)
		}
	}
	return updated
}

func hasReadinessProbe(pod *corev1.Pod) bool {
	hasProbe := func(c corev1.Container) bool { return c.ReadinessProbe != nil }
	return slices.ContainsFunc(pod.Spec.Containers, hasProbe) || slices.ContainsFunc(pod.Spec.InitContainers, hasProbe)
}

// countRestarts returns the sum of the restart counts of a pod's containers and native sidecars.
func countRestarts(pod *corev1.Pod) (count uint64) {
	for _, c := range containersOf(pod, nil, time.Time{}) {
		if !c.isInit || c.isSidecar() {
			count += uint64(max(c.status.RestartCount, 0))
		}
	}
	return count
}
