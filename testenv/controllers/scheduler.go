package controllers

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// autoscaledValue in a node selector makes the simulated cluster autoscaler announce a node for an unschedulable pod.
const autoscaledValue = "autoscaled"

// planScheduling binds a pod to a node, or reports why no node fits. nodeIndex spreads pods over the nodes, and
// getClaim returns the named volume claim in the pod's namespace, or nil.
func planScheduling(
	pod *corev1.Pod, nodes []*corev1.Node, nodeIndex int, getClaim func(string) *corev1.PersistentVolumeClaim,
	now time.Time,
) (p plan) {
	fitting, nodeProblem := filterNodes(pod, nodes)
	claimProblem := findClaimProblem(pod, getClaim)
	after := pod.DeepCopy()
	if claimProblem == "" && len(fitting) > 0 {
		slices.SortFunc(fitting, compareByAge)
		after.Spec.NodeName = fitting[nodeIndex%len(fitting)].Name
		p.add(bind, after)
		return p
	}
	message := fmt.Sprintf("0/%[1]d nodes are available: %[2]s. preemption: 0/%[1]d nodes are available: "+
		"%[1]d Preemption is not helpful for scheduling.", len(nodes), cmp.Or(claimProblem, nodeProblem))
	setPodCondition(after, corev1.PodCondition{
		Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable,
		Message: message,
	}, now)
	if isEqual(after, pod) {
		return p
	}
	p.add(updateStatus, after)

	// The scheduler uses the events.k8s.io API, whose events have eventTime instead of a count and two timestamps.
	involved := referenceTo(pod, podKind)
	event := p.addEvent("default-scheduler", involved, corev1.EventTypeWarning, "FailedScheduling", message, now)
	event.Action, event.ReportingInstance, event.EventTime = "Scheduling", "default-scheduler", metav1.NewMicroTime(now)
	event.Source, event.Count = corev1.EventSource{}, 0
	event.FirstTimestamp, event.LastTimestamp = metav1.Time{}, metav1.Time{}

	if slices.Contains(slices.Collect(maps.Values(pod.Spec.NodeSelector)), autoscaledValue) {
		p.addEvent("cluster-autoscaler", involved, corev1.EventTypeNormal, "TriggeredScaleUp",
			"pod triggered scale-up: [{autoscaled 0->1 (max: 10)}]", now)
	}
	return p
}

// findClaimProblem returns why the volume claims of pod prevent scheduling, or "" if they do not.
func findClaimProblem(pod *corev1.Pod, getClaim func(string) *corev1.PersistentVolumeClaim) (problem string) {
	for _, volume := range pod.Spec.Volumes {
		if volume.PersistentVolumeClaim == nil {
			continue
		}
		switch claim := getClaim(volume.PersistentVolumeClaim.ClaimName); {
		case claim == nil:
			return fmt.Sprintf("persistentvolumeclaim %q not found", volume.PersistentVolumeClaim.ClaimName)
		case claim.Status.Phase != corev1.ClaimBound:
			problem = "pod has unbound immediate PersistentVolumeClaims"
		}
	}
	return problem
}

// filterNodes returns the nodes that can run pod, and the scheduler's summary of why the other nodes cannot.
func filterNodes(pod *corev1.Pod, nodes []*corev1.Node) (fitting []*corev1.Node, summary string) {
	counts := map[string]int{}
	for _, node := range nodes {
		reasons := findNodeProblems(pod, node)
		if len(reasons) == 0 {
			fitting = append(fitting, node)
		}
		for _, reason := range reasons {
			counts[reason]++
		}
	}
	var parts []string
	for reason, count := range counts {
		parts = append(parts, fmt.Sprint(count, " ", reason))
	}
	slices.Sort(parts)
	return fitting, strings.Join(parts, ", ")
}

// findNodeProblems returns why node cannot run pod. It ignores the resources that other pods use.
func findNodeProblems(pod *corev1.Pod, node *corev1.Node) (reasons []string) {
	switch {
	case node.Spec.Unschedulable && !isDaemonSetPod(pod):
		return []string{"node(s) were unschedulable"}
	case !fitsNode(pod, node):
		return []string{"node(s) didn't match Pod's node affinity/selector"}
	}
	for _, name := range []corev1.ResourceName{corev1.ResourceCPU, corev1.ResourceMemory} {
		allocatable, isKnown := node.Status.Allocatable[name]
		free := allocatable
		for _, c := range pod.Spec.Containers {
			free.Sub(c.Resources.Requests[name])
		}
		if isKnown && free.Sign() < 0 {
			reasons = append(reasons, "Insufficient "+string(name))
		}
	}
	return reasons
}
