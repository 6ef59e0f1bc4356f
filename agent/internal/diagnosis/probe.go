package diagnosis

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// slowStartPeriod is how long a container without a startup probe may take to pass its readiness probe, even if its
// workload has a shorter fail-after annotation.
const slowStartPeriod = 2 * time.Minute

// These are the exit codes of a process that SIGKILL or SIGTERM ended.
const exitCodeKilled, exitCodeTerminated = 137, 143

type probeType string

const (
	readinessProbe probeType = "readiness"
	livenessProbe  probeType = "liveness"
	startupProbe   probeType = "startup"
)

// probeFinding returns the probe that keeps a running container from being ready, or nil if none has failed.
func (c container) probeFinding(started time.Time) *finding {
	if c.isInit && !c.isSidecar() {
		return nil
	}
	if c.spec.StartupProbe != nil && !ptr.Deref(c.status.Started, false) {
		// The probe is within its failure threshold, because otherwise the kubelet would have killed the container.
		return c.toleratedProbeFinding(startupProbe, "has not succeeded yet", started)
	}
	return cmp.Or(c.readinessFinding(started), c.toleratedProbeFinding(livenessProbe, "failed", started))
}

func (c container) toleratedProbeFinding(probe probeType, result string, started time.Time) *finding {
	failures := c.probeFailures(probe).notBefore(started)
	if len(failures) == 0 {
		return nil
	}
	return &finding{
		causeType: linkv1.Cause_TYPE_PROBE_FAILURE, message: c.describeProbe(probe, result),
		since: latest(failures.firstSeenAt(), started), transient: true, detail: failures.newest().message,
	}
}

// readinessFinding does not require a recent event. The kubelet drops most events after the first 25, and the status
// shows that the probe has not recovered.
func (c container) readinessFinding(started time.Time) *finding {
	f := &finding{
		causeType: linkv1.Cause_TYPE_PROBE_FAILURE, message: c.describeProbe(readinessProbe, "failed"), waiting: true,
	}
	probe := ptr.Deref(c.spec.ReadinessProbe, corev1.Probe{})
	firstProbe := started.Add(seconds(probe.InitialDelaySeconds))
	if failures := c.probeFailures(readinessProbe).notBefore(firstProbe); len(failures) > 0 {
		f.since = latest(failures.firstSeenAt(), firstProbe, c.probeFailures(startupProbe).newest().lastSeenAt)
		f.detail = failures.newest().message
	} else {
		// Without an event, the probe has failed only if it has had enough time to succeed.
		f.since = started.Add(probeDuration(c.spec.ReadinessProbe, probe.SuccessThreshold))
		if startup := c.spec.StartupProbe; startup != nil {
			f.since = f.since.Add(probeDuration(startup, startup.FailureThreshold))
		}
		if c.spec.ReadinessProbe == nil || !c.now.After(f.since) {
			return nil
		}
	}
	f.since = latest(f.since, c.unreadySince())
	wasReady := c.unreadySince().Sub(started) > briefRunPeriod
	if c.spec.ReadinessProbe != nil && c.spec.StartupProbe == nil && !wasReady {
		if f.transient = c.uptime() < slowStartPeriod; !f.transient {
			f.message += "; if the container needs more time to start, add a startup probe"
		}
	}
	return f
}

// probeDuration returns the longest time from the start of a container until a probe has run the given number of times.
func probeDuration(probe *corev1.Probe, runs int32) time.Duration {
	if probe == nil {
		return 0
	}
	return seconds(probe.InitialDelaySeconds) + time.Duration(runs)*seconds(max(probe.PeriodSeconds,
		probe.TimeoutSeconds)) +
		seconds(probe.TimeoutSeconds)
}

func seconds(count int32) time.Duration { return time.Duration(count) * time.Second }

// probeThatCausedExit returns the probe whose failure made the kubelet kill the container, or "" if there is none.
func (c container) probeThatCausedExit(exit *corev1.ContainerStateTerminated) probeType {
	var inferred probeType
	for _, probe := range []probeType{livenessProbe, startupProbe} {
		kills := c.probeKills(probe).filter(func(e event) bool {
			return !e.firstSeenAt.After(exit.FinishedAt.Add(time.Second))
		})
		// A kill in the second in which the container started ended the previous run.
		if kills.newest().lastSeenAt.After(exit.StartedAt.Time) {
			return probe
		}
		// The kubelet drops most events after about six restarts, so an earlier kill also explains a similar exit.
		if len(kills) > 0 && resemblesProbeKill(exit, c.probeSpec(probe)) {
			inferred = cmp.Or(inferred, probe)
		}
	}
	return inferred
}

// resemblesProbeKill reports whether a container was stopped after the probe had time to reach its failure threshold.
func resemblesProbeKill(exit *corev1.ContainerStateTerminated, probe *corev1.Probe) bool {
	wasStopped := exit.ExitCode == 0 || exit.ExitCode == exitCodeKilled || exit.ExitCode == exitCodeTerminated
	return probe != nil && wasStopped && exit.Reason != "OOMKilled" && runDuration(exit) >=
		seconds(probe.InitialDelaySeconds)+time.Duration(probe.FailureThreshold-1)*seconds(probe.PeriodSeconds)
}

func (c container) probeKills(probe probeType) eventList {
	return c.events.withReason("Killing").containing("failed " + string(probe) + " probe")
}

func (c container) probeSpec(probe probeType) *corev1.Probe {
	return map[probeType]*corev1.Probe{
		readinessProbe: c.spec.ReadinessProbe, livenessProbe: c.spec.LivenessProbe, startupProbe: c.spec.StartupProbe,
	}[probe]
}

func (c container) probeFailures(probe probeType) eventList {
	return c.events.withReason("Unhealthy").filter(func(e event) bool {
		name, _, _ := strings.Cut(e.message, " probe ")
		return strings.EqualFold(name, string(probe))
	})
}

// describeProbe describes a probe from its spec. It omits commands, headers and queries, which may hold credentials.
func (c container) describeProbe(probe probeType, result string) string {
	text := fmt.Sprintf("%s probe %s", probe, result)
	switch spec := c.probeSpec(probe); {
	case spec == nil:
		return text
	case spec.HTTPGet != nil:
		path, _, _ := strings.Cut(spec.HTTPGet.Path, "?")
		return fmt.Sprintf("%s (HTTP GET %s on port %s)", text, cmp.Or(path, "/"), spec.HTTPGet.Port.String())
	case spec.TCPSocket != nil:
		return fmt.Sprintf("%s (TCP port %s)", text, spec.TCPSocket.Port.String())
	case spec.GRPC != nil:
		return fmt.Sprintf("%s (gRPC port %d)", text, spec.GRPC.Port)
	}
	return text + " (command)"
}

// readinessGateFinding reports a pod that waits only for another controller, such as that of a load balancer.
func readinessGateFinding(pod *corev1.Pod) *finding {
	containers := podCondition(pod, corev1.ContainersReady)
	for _, gate := range pod.Spec.ReadinessGates {
		if containers.Status == corev1.ConditionTrue &&
			podCondition(pod, gate.ConditionType).Status != corev1.ConditionTrue {
			return &finding{
				causeType: linkv1.Cause_TYPE_PROBE_FAILURE, since: containers.LastTransitionTime.Time, transient: true,
				message: fmt.Sprintf("waiting for readiness gate %q", gate.ConditionType),
			}
		}
	}
	return nil
}
