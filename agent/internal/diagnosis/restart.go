package diagnosis

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/fairlead/fairlead/internal/podrestart"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// The kubelet restarts a container immediately after its first exit. It then waits for initialBackOffDelay, and
	// doubles the delay after each exit, up to maxBackOffDelay.
	initialBackOffDelay = 10 * time.Second
	maxBackOffDelay     = 5 * time.Minute
	// restartGracePeriod is how much longer than its backoff the kubelet may take to restart a container.
	restartGracePeriod = 15 * time.Second

	// briefRunPeriod is how long a container can run between two backoffs without a sign of recovery.
	briefRunPeriod = 5 * time.Second
	// minPlannedRunPeriod distinguishes a worker from a container whose command returns right away.
	minPlannedRunPeriod = 10 * time.Second
	// recoveryPeriod is how much longer than its previous run a container must run to count as recovered.
	recoveryPeriod = 10 * time.Second
	// stableRunPeriod is how long a container must have run for its exit not to be part of a crash loop. After several
	// restarts, maxLoopRunPeriod applies instead.
	stableRunPeriod  = time.Minute
	maxLoopRunPeriod = 5 * time.Minute

	// reasonEstimated marks an exit that is no longer in the container's status.
	reasonEstimated = "Estimated"
)

var backOffMessagePattern = regexp.MustCompile(`^[Bb]ack-off (\S+) restarting`)

func (c container) terminatedFinding(exit *corev1.ContainerStateTerminated) *finding {
	policy := cmp.Or(corev1.RestartPolicy(ptr.Deref(c.spec.RestartPolicy, "")), c.pod.Spec.RestartPolicy,
		corev1.RestartPolicyAlways)
	isFinal := policy == corev1.RestartPolicyNever || c.pod.Status.Phase == corev1.PodFailed
	mayComplete := isFinal || policy == corev1.RestartPolicyOnFailure || c.runsBeforeStart()
	switch {
	case exit.ExitCode == 0 && mayComplete:
		return nil
	case c.isSidecar() && (isFinal || isFinishing(c.pod)):
		return nil // The kubelet stops sidecars after the other containers have exited.
	case !isFinal:
		return c.restartFinding(exit)
	}
	f := c.describeExit(exit, fmt.Sprintf("exited with code %d", exit.ExitCode))
	f.since = exit.FinishedAt.Time
	return f
}

// isFinishing reports whether all regular containers of a pod have exited and the pod may complete.
func isFinishing(pod *corev1.Pod) bool {
	return pod.Spec.RestartPolicy != corev1.RestartPolicyAlways &&
		!slices.ContainsFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool {
			return s.State.Terminated == nil
		})
}

// runningFinding returns why a container that has been running since started is not ready.
func (c container) runningFinding(started time.Time) *finding {
	exit, uptime := c.previousExit(), c.now.Sub(started)
	if exit == nil || uptime > runDuration(exit)+recoveryPeriod || c.hasPassedFailedStartupProbe(exit) {
		return c.probeFinding(started)
	}
	f := c.restartFinding(exit)
	f.transient = !c.isStillLooping(exit)
	if probe := c.probeFinding(started); probe != nil && !probe.transient && c.recentExit() == nil {
		return probe // The previous run was long, so its end does not explain why this run is not ready.
	}
	return f
}

// isStillLooping reports whether a running container has restarted repeatedly and shows no sign of recovery. After a
// probe's kill, that holds for the whole run, because the kubelet often restarts such a container without a backoff.
func (c container) isStillLooping(exit *corev1.ContainerStateTerminated) bool {
	if c.status.RestartCount < 2 || c.isStableRun(runDuration(exit)) || c.hasPassedFailedStartupProbe(exit) {
		return false
	}
	return c.uptime() <= briefRunPeriod || c.probeThatCausedExit(exit) != "" && c.uptime() <= runDuration(exit)
}

func (c container) isStableRun(run time.Duration) bool {
	return run >= maxLoopRunPeriod || run >= stableRunPeriod && c.status.RestartCount < 2
}

// previousExit returns the exit before the current run, or nil if there is none. The kubelet's garbage collection can
// remove that exit from the status, and it is then estimated from the average time between restarts.
func (c container) previousExit() *corev1.ContainerStateTerminated {
	exit, running := c.status.LastTerminationState.Terminated, c.status.State.Running
	resize := c.events.withReason(podrestart.EventReason).containing(podrestart.ResizeMessage(c.spec.Name)).newest()
	if podrestart.CausedExit(resize.lastSeenAt, exit) {
		return nil // The container did not fail.
	}
	if exit != nil || running == nil || c.status.RestartCount <= 0 || c.pod.Status.StartTime == nil {
		return exit
	}
	run := running.StartedAt.Sub(c.pod.Status.StartTime.Time) / time.Duration(c.status.RestartCount)
	return &corev1.ContainerStateTerminated{Reason: reasonEstimated, FinishedAt: running.StartedAt,
		StartedAt: metav1.NewTime(running.StartedAt.Add(-run.Round(time.Second)))}
}

// recentExit returns the previous exit if it can be part of a crash loop, and otherwise nil.
func (c container) recentExit() *corev1.ContainerStateTerminated {
	exit := c.previousExit()
	if exit == nil || c.isStableRun(runDuration(exit)) || c.isPlannedExit(exit) {
		return nil
	}
	return exit
}

// restartFinding describes a container that the kubelet restarts after exit. A single exit is transient.
func (c container) restartFinding(exit *corev1.ContainerStateTerminated) *finding {
	message := "crash loop"
	if exit.Reason != reasonEstimated {
		message += fmt.Sprintf(", last exit code %d", exit.ExitCode)
	}
	f := c.describeExit(exit, message)
	f.since, f.transient = c.firstExitTime(exit), c.status.RestartCount == 0
	f.lastFailedAt = exit.FinishedAt.Time
	f.waiting = c.isPlannedExit(exit) || c.isInitRetry(f)
	return f
}

// isInitRetry reports whether an init container has exited by itself. Exiting until a migration has ended or a database
// is up is how such a container waits.
func (c container) isInitRetry(f *finding) bool {
	return c.runsBeforeStart() && f.causeType == linkv1.Cause_TYPE_CRASH_LOOP
}

// isPlannedExit reports whether a container has finished its work, like a worker with a maximum lifetime.
func (c container) isPlannedExit(exit *corev1.ContainerStateTerminated) bool {
	isSuccess := exit.ExitCode == 0 && exit.Reason == "Completed"
	return isSuccess && runDuration(exit) >= minPlannedRunPeriod && c.probeThatCausedExit(exit) == ""
}

// describeExit returns the finding for an exit, without its age. crashMessage is used if the process exited by itself.
func (c container) describeExit(exit *corev1.ContainerStateTerminated, crashMessage string) *finding {
	f := &finding{
		causeType: linkv1.Cause_TYPE_CRASH_LOOP, message: crashMessage, detail: exit.Message,
		isExit: true, hasLog: exit.Reason != reasonEstimated, usePreviousLog: c.status.State.Terminated == nil,
	}
	switch probe := c.probeThatCausedExit(exit); {
	case exit.Reason == "OOMKilled":
		f.causeType = linkv1.Cause_TYPE_OUT_OF_MEMORY
		f.message = fmt.Sprintf("out of memory (OOMKilled), exit code %d", exit.ExitCode)
		if limit, found := c.spec.Resources.Limits[corev1.ResourceMemory]; found {
			f.message += ", memory limit " + limit.String()
		}
	case exit.Reason == "StartError" || exit.Reason == "ContainerCannotRun":
		f.causeType, f.hasLog = linkv1.Cause_TYPE_CONTAINER_ERROR, false
		f.message = withKnownError(fmt.Sprintf("cannot start (%s)", exit.Reason), exit.Message)
	case probe != "":
		f.causeType, f.detail = linkv1.Cause_TYPE_PROBE_FAILURE, c.probeFailures(probe).newest().message
		f.message = c.describeProbe(probe, "failed") + ", so the container was killed"
	case len(c.events.withReason("FailedPostStartHook").notBefore(exit.StartedAt.Time)) > 0:
		f.causeType, f.message = linkv1.Cause_TYPE_CONTAINER_ERROR, "postStart hook failed"
	}
	return f
}

// firstExitTime returns when the series of exits began that ends with exit. A status has at most two exits, so earlier
// ones are inferred from the backoff delay and from events.
func (c container) firstExitTime(exit *corev1.ContainerStateTerminated) time.Time {
	since, run, longestRun := exit.FinishedAt.Time, runDuration(exit), runDuration(exit)
	if previous := c.status.LastTerminationState.Terminated; previous != nil && !c.isStableRun(run) {
		since, longestRun = earliest(since, previous.FinishedAt.Time), max(run, runDuration(previous))
	}
	delay, inBackOff := c.backOffDelay()
	if inBackOff && c.status.RestartCount > 0 {
		// The earlier delays add up to the current delay minus the initial one.
		since = exit.FinishedAt.Add(-run - max(delay-initialBackOffDelay, 0))
	}
	firstExits := []time.Time{c.probeKills(c.probeThatCausedExit(exit)).firstSeenAt()}
	if events := c.backOffEvents(); len(events) > 0 {
		// The first backoff follows the second exit, so the first exit was one run earlier.
		firstBackOff := events.firstSeenAt()
		firstExits = append(firstExits, earliest(firstBackOff,
			latest(firstBackOff.Add(-run), c.events.withReason("Started").firstSeenAt().Add(run))))
	}
	perRestart := run + restartGracePeriod
	if delay >= maxBackOffDelay {
		perRestart += delay
	}
	for _, firstExit := range firstExits {
		// The event of an earlier crash loop is reused, so reject a time that the restarts cannot account for.
		if exit.FinishedAt.Sub(firstExit) <= 2*delay+time.Duration(c.status.RestartCount)*perRestart {
			since = earliest(since, firstExit)
		}
	}
	// A container in a crash loop can be ready in every run, so only readiness in a long run is a recovery.
	if c.isStableRun(longestRun) {
		since = latest(since, c.unreadySince())
	}
	return since
}

// backOffDelay returns the current delay if the container is in a backoff, and otherwise the longest possible delay.
func (c container) backOffDelay() (delay time.Duration, inBackOff bool) {
	if waiting := c.status.State.Waiting; waiting != nil {
		if m := backOffMessagePattern.FindStringSubmatch(waiting.Message); m != nil {
			if delay, err := time.ParseDuration(m[1]); err == nil {
				return min(delay, maxBackOffDelay), true
			}
		}
	}
	return min(initialBackOffDelay<<min(max(c.status.RestartCount-1, 0), 5), maxBackOffDelay), false
}

func (c container) backOffEvents() eventList {
	return c.events.withReason("BackOff").containing("restarting failed container")
}

// runDuration returns how long a container ran. A container that could not start has the Unix epoch as its start time.
func runDuration(exit *corev1.ContainerStateTerminated) time.Duration {
	if exit.StartedAt.Unix() <= 0 {
		return 0
	}
	return max(exit.FinishedAt.Sub(exit.StartedAt.Time), 0)
}
