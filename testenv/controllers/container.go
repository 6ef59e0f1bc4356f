package controllers

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Image tags that simulate a failure.
const (
	tagMissing = "missing" // The image cannot be pulled.
	tagCrash   = "crash"   // The container exits with an error.
	tagOOM     = "oom"     // The container is killed because it is out of memory.
	tagFlaky   = "flaky"   // The container exits with an error once, and runs normally after its restart.
	tagUnready = "unready" // The container runs, but all of its probes fail.
)

// Times in a status have a precision of one second, so each of these durations can end up to one second early.
const (
	// containerRunDuration is how long a container runs if its pod's restart policy is not Always.
	containerRunDuration = 2 * time.Second
	// briefReadyDuration is how long a failing container is ready if no probe prevents that.
	briefReadyDuration = 2 * time.Second
	// kubeletSyncDelay is how long a status shows an exit or a failed pull before the kubelet reacts to it.
	kubeletSyncDelay = 2 * time.Second
	// minBackoffDelay and maxBackoffDelay bound the kubelet's backoff for restarts and image pulls.
	minBackoffDelay, maxBackoffDelay = 10 * time.Second, 5 * time.Minute
)

const reasonCrashLoop = "CrashLoopBackOff"

// backoffDelay returns the delay after a number of consecutive failures, which must be at least one.
func backoffDelay(failures int32) time.Duration {
	return min(minBackoffDelay<<min(failures-1, 5), maxBackoffDelay)
}

// kubelet computes the status of one pod at one time, and adds events and requeues to a plan.
type kubelet struct {
	plan   *plan
	pod    *corev1.Pod
	config configLookup
	now    time.Time
}

// container is a container of the kubelet's pod.
type container struct {
	kubelet

	spec   *corev1.Container
	isInit bool
	// status starts as the previous status and is updated in place.
	status corev1.ContainerStatus
}

// containerStatuses returns the next status of each container in specs, given the previous statuses. An init container
// that is not ready blocks the containers after it. canContinue reports whether later containers may start.
func (k kubelet) containerStatuses(
	specs []corev1.Container, before []corev1.ContainerStatus, canStart, isInit bool,
) (after []corev1.ContainerStatus, canContinue bool) {
	for i, spec := range specs {
		c := container{kubelet: k, spec: &specs[i], isInit: isInit}
		c.status = corev1.ContainerStatus{Name: spec.Name, Image: spec.Image}
		for _, b := range before {
			if b.Name == spec.Name && b.Image == spec.Image {
				c.status = b
			}
		}
		c.status.Started, c.status.Ready = new(false), false
		switch {
		case canStart:
			c.sync()
			canStart = !isInit || c.status.Ready
		case len(k.pod.Spec.InitContainers) > 0:
			c.setWaiting("PodInitializing", "")
		default:
			c.setWaiting("ContainerCreating", "")
		}
		after = append(after, c.status)
	}
	return after, canStart
}

// sync updates the status of a container that nothing else in the pod blocks.
func (c *container) sync() {
	switch state := c.status.State; {
	case c.tag() == tagMissing:
		c.failPull()
	case state.Running != nil:
		c.run(state.Running.StartedAt)
	case state.Terminated != nil:
		c.handleExit()
	case c.status.LastTerminationState.Terminated != nil:
		c.backOff()
	default:
		c.create()
	}
}

// create starts the container for the first time, if its environment can be resolved.
func (c *container) create() {
	if problem := c.config.findEnvProblem(c.pod.Namespace, c.spec); problem != "" {
		c.setWaiting("CreateContainerConfigError", problem)
		c.addEvent(corev1.EventTypeWarning, "Failed", "Error: "+problem)
		return
	}
	image := c.spec.Image
	c.status.ImageID = fmt.Sprintf("%s@sha256:%x", strings.TrimSuffix(image, ":"+c.tag()), sha256.Sum256([]byte(image)))
	c.start()
	if tag := c.tag(); (tag == tagCrash || tag == tagOOM) && c.status.State.Terminated != nil &&
		c.pod.Spec.RestartPolicy != corev1.RestartPolicyNever {
		// The first restart has no backoff, so a crash loop begins with the second exit.
		c.status.LastTerminationState = c.status.State
		c.restart()
		c.status.LastTerminationState = c.status.State
		c.backOff()
	}
}

func (c *container) start() {
	id := sha256.Sum256(fmt.Append(nil, c.pod.UID, c.spec.Name, c.spec.Image, c.status.RestartCount))
	c.status.ContainerID = fmt.Sprintf("containerd://%x", id)
	c.run(metav1.NewTime(c.now))
}

func (c *container) restart() {
	c.status.RestartCount++
	c.start()
}

// run sets the status of a container that was started at the given time. An init container completes immediately.
func (c *container) run(started metav1.Time) {
	tag, policy := c.tag(), cmp.Or(c.pod.Spec.RestartPolicy, corev1.RestartPolicyAlways)
	exits := tag == tagCrash || tag == tagOOM || tag == tagFlaky && c.status.RestartCount == 0
	if exits && policy == corev1.RestartPolicyAlways && !c.isInit && c.isReadyWhenRunning() {
		exits = c.hasElapsed(started, briefReadyDuration)
	}
	switch {
	case exits && tag == tagOOM:
		c.exit(started, "OOMKilled", 137)
	case exits:
		c.exit(started, "Error", 1)
	case c.isInit && !c.isSidecar(),
		policy != corev1.RestartPolicyAlways && c.hasElapsed(started, containerRunDuration):
		c.exit(started, "Completed", 0)
	default:
		c.status.State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: started}}
		c.probe(started)
	}
}

func (c *container) exit(started metav1.Time, reason string, code int32) {
	c.status.State = corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		Reason: reason, ExitCode: code, StartedAt: started, FinishedAt: metav1.NewTime(c.now),
		ContainerID: c.status.ContainerID,
	}}
	c.handleExit()
}

// handleExit restarts a container that has failed, if the restart policy allows it.
func (c *container) handleExit() {
	exit := c.status.State.Terminated
	c.status.Started, c.status.Ready = new(false), c.isInit && !c.isSidecar() && exit.ExitCode == 0
	if exit.ExitCode == 0 || c.pod.Spec.RestartPolicy == corev1.RestartPolicyNever ||
		!c.hasElapsed(exit.FinishedAt, kubeletSyncDelay) {
		return
	}
	c.status.LastTerminationState = c.status.State
	c.backOff()
}

// backOff restarts the container once the backoff after its last exit is over.
func (c *container) backOff() {
	restarts := c.status.RestartCount
	if restarts == 0 || c.hasElapsed(c.status.LastTerminationState.Terminated.FinishedAt, backoffDelay(restarts)) {
		c.restart()
		return
	}
	pod := fmt.Sprintf("%s_%s(%s)", c.pod.Name, c.pod.Namespace, c.pod.UID)
	c.setWaiting(reasonCrashLoop,
		fmt.Sprintf("back-off %s restarting failed container=%s pod=%s", backoffDelay(restarts), c.spec.Name, pod))
	c.addEvent(corev1.EventTypeWarning, "BackOff",
		fmt.Sprintf("Back-off restarting failed container %s in pod %s", c.spec.Name, pod)).Count = restarts
}

// failPull alternates between a failed pull and the backoff after it. The first pull fails when the pod starts.
func (c *container) failPull() {
	pulled, attempts := *c.pod.Status.StartTime, int32(1)
	for c.hasElapsed(pulled, backoffDelay(attempts)) {
		pulled = metav1.NewTime(pulled.Add(backoffDelay(attempts)))
		attempts++
	}
	// This is the error of containerd, which the kubelet passes on.
	failure := fmt.Sprintf("rpc error: code = NotFound desc = failed to pull and unpack image %[1]q: "+
		"failed to resolve reference %[1]q: %[1]s: not found", c.spec.Image)
	addEvent := func(eventType, reason, message string) {
		event := c.addEvent(eventType, reason, message)
		event.Count, event.LastTimestamp = attempts, pulled
	}
	addEvent(corev1.EventTypeWarning, "Failed", fmt.Sprintf("Failed to pull image %q: %s", c.spec.Image, failure))
	addEvent(corev1.EventTypeWarning, "Failed", "Error: ErrImagePull")
	if c.status.State.Waiting == nil || attempts > 1 && !c.hasElapsed(pulled, kubeletSyncDelay) {
		c.setWaiting("ErrImagePull", failure)
		return
	}
	backoff := fmt.Sprintf("Back-off pulling image %q", c.spec.Image)
	c.setWaiting("ImagePullBackOff", backoff+": ErrImagePull: "+failure)
	addEvent(corev1.EventTypeNormal, "BackOff", backoff)
	addEvent(corev1.EventTypeWarning, "Failed", "Error: ImagePullBackOff")
}

func (c *container) setWaiting(reason, message string) {
	c.status.State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason, Message: message}}
}

// addEvent plans an event about the container. Healthy containers get no events, because thousands of pods would flood
// the cluster with them.
func (c *container) addEvent(eventType, reason, message string) *corev1.Event {
	field := "containers"
	if c.isInit {
		field = "initContainers"
	}
	return c.addPodEvent(fmt.Sprintf("spec.%s{%s}", field, c.spec.Name), eventType, reason, message)
}

// addPodEvent plans an event from the kubelet about the pod, or about the part of the pod at fieldPath.
func (k kubelet) addPodEvent(fieldPath, eventType, reason, message string) *corev1.Event {
	involved := referenceTo(k.pod, podKind)
	involved.FieldPath = fieldPath
	event := k.plan.addEvent("kubelet", involved, eventType, reason, message, k.now)
	event.Source.Host, event.ReportingInstance = k.pod.Spec.NodeName, k.pod.Spec.NodeName
	return event
}

// hasElapsed reports whether the delay has passed since a time. If not, it requeues the pod for the end of the delay.
func (k kubelet) hasElapsed(since metav1.Time, delay time.Duration) bool {
	left := since.Add(delay).Sub(k.now)
	if left > 0 {
		k.plan.requeueAfter(left)
	}
	return left <= 0
}

func (c *container) isSidecar() bool {
	return c.isInit && c.spec.RestartPolicy != nil && *c.spec.RestartPolicy == corev1.ContainerRestartPolicyAlways
}

// tag returns the tag of the container's image, or "latest" if the image has no tag.
func (c *container) tag() string {
	image, _, _ := strings.Cut(c.spec.Image, "@")
	if _, tag, ok := strings.Cut(image[strings.LastIndex(image, "/")+1:], ":"); ok {
		return tag
	}
	return "latest"
}
