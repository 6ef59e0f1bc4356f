package controllers

import (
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
	tagCrash   = "crash"   // The container exits immediately with an error.
	tagUnready = "unready" // The container runs, but its readiness probe fails.
)

// containerRunDuration is how long a container runs if its pod's restart policy is not Always. Start times have a
// precision of one second, so the container runs for at least one second.
const containerRunDuration = 2 * time.Second

// containerStatuses returns the next status of each container in specs, given the previous statuses. An init container
// that is not ready blocks the containers after it. canContinue reports whether later containers may start.
func containerStatuses(
	p *plan, pod *corev1.Pod, specs []corev1.Container, before []corev1.ContainerStatus, canStart, isInit bool,
	now time.Time,
) (after []corev1.ContainerStatus, canContinue bool) {
	for _, spec := range specs {
		var last corev1.ContainerStatus
		for _, b := range before {
			if b.Name == spec.Name && b.Image == spec.Image {
				last = b
			}
		}
		c := corev1.ContainerStatus{Name: spec.Name, Image: spec.Image, Started: new(false)}
		if !canStart {
			c.State.Waiting = &corev1.ContainerStateWaiting{Reason: "PodInitializing"}
			after = append(after, c)
			continue
		}
		sidecar := isInit && spec.RestartPolicy != nil && *spec.RestartPolicy == corev1.ContainerRestartPolicyAlways
		simulateContainer(p, &c, &last, pod, isInit && !sidecar, now)
		if isInit && !c.Ready {
			canStart = false
		}
		after = append(after, c)
	}
	return after, canStart
}

// simulateContainer sets the status c of a container that is not blocked. An init container completes immediately.
func simulateContainer(p *plan, c, last *corev1.ContainerStatus, pod *corev1.Pod, isInit bool, now time.Time) {
	tag := tagOf(c.Image)
	if tag == tagMissing {
		c.State.Waiting = &corev1.ContainerStateWaiting{
			Reason: "ImagePullBackOff", Message: fmt.Sprintf("Back-off pulling image %q", c.Image),
		}
		return
	}
	c.ImageID = fmt.Sprintf("%s@sha256:%x", strings.TrimSuffix(c.Image, ":"+tag), sha256.Sum256([]byte(c.Image)))
	c.ContainerID = fmt.Sprintf("containerd://%x", sha256.Sum256([]byte(string(pod.UID)+c.Name+c.Image)))
	started := metav1.NewTime(now)
	switch {
	case last.State.Running != nil:
		started = last.State.Running.StartedAt
	case last.State.Terminated != nil:
		started = last.State.Terminated.StartedAt
	case last.LastTerminationState.Terminated != nil:
		started = last.LastTerminationState.Terminated.StartedAt
	}
	terminated := &corev1.ContainerStateTerminated{
		Reason: "Completed", StartedAt: started, FinishedAt: started, ContainerID: c.ContainerID,
	}
	always := pod.Spec.RestartPolicy == corev1.RestartPolicyAlways || pod.Spec.RestartPolicy == ""
	switch {
	case tag == tagCrash:
		terminated.Reason, terminated.ExitCode = "Error", 1
		if pod.Spec.RestartPolicy == corev1.RestartPolicyNever {
			c.State.Terminated = terminated
			return
		}
		c.LastTerminationState.Terminated, c.RestartCount = terminated, 1
		const message = "back-off 10s restarting failed container=%s pod=%s_%s(%s)"
		c.State.Waiting = &corev1.ContainerStateWaiting{
			Reason: "CrashLoopBackOff", Message: fmt.Sprintf(message, c.Name, pod.Name, pod.Namespace, pod.UID),
		}
	case isInit:
		c.State.Terminated, c.Ready = terminated, true
	case !always && last.State.Running != nil && now.Sub(started.Time) >= containerRunDuration:
		terminated.FinishedAt = metav1.NewTime(now)
		c.State.Terminated = terminated
	case !always && last.State.Terminated != nil:
		c.State.Terminated = last.State.Terminated
	default:
		c.State.Running = &corev1.ContainerStateRunning{StartedAt: started}
		c.Started, c.Ready = new(true), tag != tagUnready
		if !always {
			p.requeueAfter(containerRunDuration - now.Sub(started.Time))
		}
	}
}

// tagOf returns the tag of image, or "latest" if the image has no tag.
func tagOf(image string) string {
	image, _, _ = strings.Cut(image, "@")
	if _, tag, ok := strings.Cut(image[strings.LastIndex(image, "/")+1:], ":"); ok {
		return tag
	}
	return "latest"
}
