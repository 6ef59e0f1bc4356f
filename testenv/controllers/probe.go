package controllers

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// probe applies the probes of a running container that was started at the given time.
func (c *container) probe(started metav1.Time) {
	c.status.Started = new(true)
	readiness := cmp.Or(c.spec.ReadinessProbe, &corev1.Probe{})
	switch tag := c.tag(); {
	case tag == tagFlaky:
		c.status.Ready = c.hasElapsed(started, seconds(readiness.InitialDelaySeconds))
	case tag != tagUnready:
		c.status.Ready = true
	case c.spec.StartupProbe != nil: // The other probes do not run until the startup probe succeeds.
		c.status.Started = new(false)
		c.failProbeAndKill("Startup", c.spec.StartupProbe, started)
	case c.spec.LivenessProbe != nil && c.isReadyWhenRunning():
		c.status.Ready = true
		c.failProbeAndKill("Liveness", c.spec.LivenessProbe, started)
	default:
		c.failProbe("Readiness", readiness, started)
		if c.spec.LivenessProbe != nil {
			c.failProbeAndKill("Liveness", c.spec.LivenessProbe, started)
		}
	}
}

// isReadyWhenRunning reports whether the container has no probe that delays its readiness.
func (c *container) isReadyWhenRunning() bool {
	return c.spec.ReadinessProbe == nil && c.spec.StartupProbe == nil
}

// failProbe plans the event of a probe that always fails. It returns the number of failures since the container
// started.
func (c *container) failProbe(name string, probe *corev1.Probe, started metav1.Time) (failures int32) {
	delay, period := seconds(probe.InitialDelaySeconds), seconds(cmp.Or(probe.PeriodSeconds, 10))
	if !c.hasElapsed(started, delay) {
		return 0
	}
	first := started.Add(delay)
	failures = int32(c.now.Sub(first)/period) + 1
	last := first.Add(time.Duration(failures-1) * period)
	c.plan.requeueAfter(last.Add(period).Sub(c.now))

	output := "HTTP probe failed with statuscode: 503"
	if probe.TCPSocket != nil {
		output = fmt.Sprintf("dial tcp %s:%s: connect: connection refused", c.pod.Status.PodIP, &probe.TCPSocket.Port)
	}
	event := c.addEvent(corev1.EventTypeWarning, "Unhealthy", name+" probe failed: "+output)
	event.Count, event.FirstTimestamp, event.LastTimestamp = failures, metav1.NewTime(first), metav1.NewTime(last)
	return failures
}

// failProbeAndKill fails a probe, and kills the container when the probe reaches its failure threshold.
func (c *container) failProbeAndKill(name string, probe *corev1.Probe, started metav1.Time) {
	if c.failProbe(name, probe, started) < cmp.Or(probe.FailureThreshold, 3) {
		return
	}
	message := fmt.Sprintf("Container %s failed %s probe", c.spec.Name, strings.ToLower(name))
	if c.pod.Spec.RestartPolicy != corev1.RestartPolicyNever {
		message += ", will be restarted"
	}
	c.addEvent(corev1.EventTypeNormal, "Killing", message).Count = c.status.RestartCount + 1
	c.exit(started, "Error", 143) // The process exits because of SIGTERM.
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
