package controllers

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// planPod simulates the scheduler and the kubelet. It binds the pod to a node, assigns an IP address, starts the
// containers, and completes a deletion. nodeIndex spreads pods over the nodes, and allocateIP returns an unused
// address.
func planPod(pod *corev1.Pod, nodes []*corev1.Node, nodeIndex int, allocateIP func() string, now time.Time) (p plan) {
	switch {
	case pod.DeletionTimestamp != nil:
		if ptr.Deref(pod.DeletionGracePeriodSeconds, 1) > 0 { // Otherwise only finalizers block the deletion.
			p.add(forceDelete, pod)
		}
	case isTerminated(pod):
	case pod.Spec.NodeName == "":
		schedulePod(&p, pod, nodes, nodeIndex, now)
	default:
		after := pod.DeepCopy()
		host := nodeAddress(nodes, pod.Spec.NodeName)
		if after.Status.PodIP == "" {
			after.Status.StartTime = &metav1.Time{Time: now}
			after.Status.HostIP, after.Status.HostIPs = host, []corev1.HostIP{{IP: host}}
			podIP := host
			if !pod.Spec.HostNetwork {
				podIP = allocateIP()
			}
			after.Status.PodIP, after.Status.PodIPs = podIP, []corev1.PodIP{{IP: podIP}}
		}
		updatePodStatus(&p, after, now)
		if !isEqual(after, pod) {
			p.add(updateStatus, after)
			addFailureEvents(&p, after, now)
		}
	}
	return p
}

// addFailureEvents plans events for failing containers. Healthy containers get no events, because thousands of pods
// would flood the cluster with them.
func addFailureEvents(p *plan, pod *corev1.Pod, now time.Time) {
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		switch {
		case c.State.Waiting == nil:
		case c.State.Waiting.Reason == "ImagePullBackOff":
			message := fmt.Sprintf("Failed to pull image %q: not found", c.Image)
			p.addEvent(pod, podKind, corev1.EventTypeWarning, "Failed", message, now)
		case c.State.Waiting.Reason == "CrashLoopBackOff":
			p.addEvent(pod, podKind, corev1.EventTypeWarning, "BackOff", c.State.Waiting.Message, now)
		}
	}
}

var podKind = corev1.SchemeGroupVersion.WithKind("Pod")

func schedulePod(p *plan, pod *corev1.Pod, nodes []*corev1.Node, nodeIndex int, now time.Time) {
	fitting := slices.DeleteFunc(slices.Clone(nodes), func(node *corev1.Node) bool { return !fitsNode(pod, node) })
	after := pod.DeepCopy()
	if len(fitting) > 0 {
		slices.SortFunc(fitting, compareByAge)
		after.Spec.NodeName = fitting[nodeIndex%len(fitting)].Name
		p.add(bind, after)
		return
	}
	const unavailable = "0/%[1]d nodes are available: %[1]d node(s) didn't match Pod's node affinity/selector."
	message := fmt.Sprintf(unavailable, len(nodes))
	setPodCondition(after, corev1.PodCondition{
		Type:    corev1.PodScheduled,
		Status:  corev1.ConditionFalse,
		Reason:  corev1.PodReasonUnschedulable,
		Message: message,
	}, now)
	if !isEqual(after, pod) {
		p.add(updateStatus, after)
		p.addEvent(pod, podKind, corev1.EventTypeWarning, "FailedScheduling", message, now)
	}
}

// updatePodStatus sets the container statuses, phase and conditions of pod as of now.
func updatePodStatus(p *plan, pod *corev1.Pod, now time.Time) {
	status := &pod.Status
	inits, initDone := containerStatuses(p, pod, pod.Spec.InitContainers, status.InitContainerStatuses, true, true, now)
	status.InitContainerStatuses = inits
	status.ContainerStatuses, _ = containerStatuses(p, pod, pod.Spec.Containers, status.ContainerStatuses, initDone,
		false, now)
	status.Phase = phaseOf(pod, initDone)
	status.ObservedGeneration = pod.Generation

	unready := ""
	for _, c := range status.ContainerStatuses {
		if !c.Ready {
			unready += " " + c.Name
		}
	}
	containersReady := corev1.PodCondition{Type: corev1.ContainersReady, Status: corev1.ConditionTrue}
	if unready != "" {
		containersReady.Status, containersReady.Reason = corev1.ConditionFalse, "ContainersNotReady"
		containersReady.Message = fmt.Sprintf("containers with unready status: [%s]", unready[1:])
	}
	if status.Phase == corev1.PodSucceeded {
		containersReady.Reason, containersReady.Message = "PodCompleted", ""
	}
	ready := containersReady
	ready.Type = corev1.PodReady
	if ready.Status == corev1.ConditionTrue && !hasPassedReadinessGates(pod) {
		ready.Status, ready.Reason = corev1.ConditionFalse, "ReadinessGatesNotReady"
	}
	initialized := corev1.PodCondition{Type: corev1.PodInitialized, Status: corev1.ConditionTrue}
	if !initDone {
		initialized.Status, initialized.Reason = corev1.ConditionFalse, "ContainersNotInitialized"
	}
	for _, c := range []corev1.PodCondition{
		{Type: corev1.PodReadyToStartContainers, Status: corev1.ConditionTrue}, initialized, ready, containersReady,
		{Type: corev1.PodScheduled, Status: corev1.ConditionTrue},
	} {
		setPodCondition(pod, c, now)
	}
}

func phaseOf(pod *corev1.Pod, initDone bool) corev1.PodPhase {
	terminated, failed := initDone, false
	for _, c := range pod.Status.ContainerStatuses {
		if c.State.Waiting != nil && c.LastTerminationState.Terminated == nil {
			return corev1.PodPending
		}
		terminated = terminated && c.State.Terminated != nil
		failed = failed || c.State.Terminated != nil && c.State.Terminated.ExitCode != 0
	}
	switch {
	case terminated && failed:
		return corev1.PodFailed
	case terminated:
		return corev1.PodSucceeded
	}
	return corev1.PodRunning
}

func hasPassedReadinessGates(pod *corev1.Pod) bool {
	return !slices.ContainsFunc(pod.Spec.ReadinessGates, func(gate corev1.PodReadinessGate) bool {
		return !slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == gate.ConditionType && c.Status == corev1.ConditionTrue
		})
	})
}

// setPodCondition adds or replaces a condition. It keeps the last transition time if the status is unchanged.
func setPodCondition(pod *corev1.Pod, condition corev1.PodCondition, now time.Time) {
	condition.LastTransitionTime = metav1.NewTime(now)
	condition.ObservedGeneration = pod.Generation
	for i, last := range pod.Status.Conditions {
		if last.Type == condition.Type {
			if last.Status == condition.Status {
				condition.LastTransitionTime = last.LastTransitionTime
			}
			pod.Status.Conditions[i] = condition
			return
		}
	}
	pod.Status.Conditions = append(pod.Status.Conditions, condition)
}
