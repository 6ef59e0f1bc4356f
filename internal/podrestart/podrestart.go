// Package podrestart recognizes the restarts that the kubelet causes, such as for an in-place resize. It does no I/O.
//
// A pod's status does not distinguish such a restart from a crash, so the kubelet's event is the only evidence. Without
// that event, a restart counts as a crash.
package podrestart

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// EventReason is the reason of the kubelet's event.
const EventReason = "Killing"

// ResizeMessage returns the message of the event for a resize, which has no reason of its own.
func ResizeMessage(container string) string {
	return "Container " + container + " resize requires restart"
}

// CausedExit reports whether an event at killedAt explains an exit, which can be nil. Times are in whole seconds, so an
// event in the second in which a run started belongs to the previous run.
func CausedExit(killedAt time.Time, exit *corev1.ContainerStateTerminated) bool {
	return exit != nil && exit.Reason != "OOMKilled" && exit.StartedAt.Unix() > 0 &&
		killedAt.After(exit.StartedAt.Time) && !killedAt.After(exit.FinishedAt.Time)
}

// Resizes describes the resizes of one pod.
type Resizes struct {
	// Containers is the set of containers for which a resize explains the only new restart.
	Containers map[string]bool
	// IsDisrupted is true if the pod has such a container, or a resize is stopping one.
	IsDisrupted bool
}

// FindResizes returns the resizes of a pod, which is decoded JSON, since its containers had the given restart counts.
// listEvents returns a JSON list of the events that match a field selector. It is called only for a container that a
// resize can restart, and that has restarted or is not ready.
func FindResizes(object map[string]any, previousCount func(container string) int64,
	listEvents func(fieldSelector string) []byte) Resizes {
	var pod corev1.Pod
	content, err := json.Marshal(object)
	if err != nil || !bytes.Contains(content, []byte(corev1.RestartContainer)) || json.Unmarshal(content, &pod) != nil {
		return Resizes{}
	}
	found := Resizes{Containers: map[string]bool{}}
	for _, s := range slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses) {
		added := int64(s.RestartCount) - previousCount(s.Name)
		if added == 0 && s.Ready || !hasRestartPolicy(&pod, s.Name) {
			continue
		}
		killedAt := LastKillTime(listEvents(EventSelector(string(pod.UID))), ResizeMessage(s.Name))
		endedLastRun := CausedExit(killedAt, s.LastTerminationState.Terminated)
		isStopping := CausedExit(killedAt, s.State.Terminated) || s.State.Waiting != nil && endedLastRun ||
			s.State.Running != nil && killedAt.After(s.State.Running.StartedAt.Time)
		// During a backoff, the last exit is not counted yet, so it cannot explain a new restart.
		isInBackOff := s.State.Waiting != nil && s.State.Waiting.Reason == "CrashLoopBackOff"
		found.Containers[s.Name] = added == 1 && endedLastRun && !isInBackOff
		found.IsDisrupted = found.IsDisrupted || isStopping || found.Containers[s.Name]
	}
	return found
}

func hasRestartPolicy(pod *corev1.Pod, name string) bool {
	return slices.ContainsFunc(slices.Concat(pod.Spec.Containers, pod.Spec.InitContainers),
		func(c corev1.Container) bool {
			return c.Name == name && slices.ContainsFunc(c.ResizePolicy,
				func(p corev1.ContainerResizePolicy) bool { return p.RestartPolicy == corev1.RestartContainer })
		})
}

// EventSelector returns the field selector for the events in which the kubelet stops a container of a pod.
func EventSelector(podUID string) string {
	return "reason=" + EventReason + ",involvedObject.uid=" + podUID
}

// LastKillTime returns the time of the last event that contains message, by the node's clock, or the zero time.
func LastKillTime(eventList []byte, message string) (last time.Time) {
	var events corev1.EventList
	if json.Unmarshal(eventList, &events) != nil {
		return last
	}
	for _, e := range events.Items {
		if strings.Contains(e.Message, message) && e.LastTimestamp.After(last) {
			last = e.LastTimestamp.Time
		}
	}
	return last
}
