package controllers

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// burst is how many pods a plan makes or deletes at most, so that the status of a large one moves.
const maxBurst = 250

var replicaSetKind = appsv1.SchemeGroupVersion.WithKind("ReplicaSet")

// planReplicaSet makes or deletes pods until there are as many as wanted, and counts them. owned are its pods, orphans
// those of the namespace that nobody controls.
func planReplicaSet(set *appsv1.ReplicaSet, owned, orphans []*corev1.Pod, now time.Time) (p plan) {
	pods := claimObjects(&p, set, replicaSetKind, set.Spec.Selector, owned, orphans)
	ownershipChanged := len(p.changes) > 0
	active := slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool { return !isActive(pod) })
	if surplus := len(active) - int(replicasOf(set)); set.DeletionTimestamp != nil || ownershipChanged {
		// Nothing is made for one that is leaving, nor before it is known which pods it has.
	} else if surplus > 0 {
		slices.SortFunc(active, compareDeletionOrder)
		for _, pod := range active[:min(surplus, maxBurst)] {
			p.add(remove, pod)
		}
	} else {
		for range min(-surplus, maxBurst) {
			p.add(create, newPodFromTemplate(set, replicaSetKind, &set.Spec.Template))
		}
	}
	after := set.DeepCopy()
	after.Status = appsv1.ReplicaSetStatus{
		ObservedGeneration: set.Generation, Conditions: set.Status.Conditions,
		Replicas: int32(len(active)), TerminatingReplicas: new(int32),
	}
	templateSelector := labels.SelectorFromSet(set.Spec.Template.Labels)
	for _, pod := range active {
		if templateSelector.Matches(labels.Set(pod.Labels)) {
			after.Status.FullyLabeledReplicas++
		}
		ready, available := checkReadiness(&p, pod, set.Spec.MinReadySeconds, now)
		after.Status.ReadyReplicas += oneIf(ready)
		after.Status.AvailableReplicas += oneIf(available)
	}
	for _, pod := range pods {
		*after.Status.TerminatingReplicas += oneIf(pod.DeletionTimestamp != nil && !isTerminated(pod))
	}
	if !isEqual(after, set) {
		p.add(updateStatus, after)
	}
	return p
}

func oneIf(condition bool) int32 {
	if condition {
		return 1
	}
	return 0
}

func isTerminated(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

func isActive(pod *corev1.Pod) bool { return pod.DeletionTimestamp == nil && !isTerminated(pod) }

// readySince returns nil if the pod is not ready.
func readySince(pod *corev1.Pod) *metav1.Time {
	for i := range pod.Status.Conditions {
		if c := &pod.Status.Conditions[i]; c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue {
			return &c.LastTransitionTime
		}
	}
	return nil
}

// readiness tells whether a pod is ready, and whether it has been for long enough. If it will be, the plan looks again
// then.
func checkReadiness(p *plan, pod *corev1.Pod, minReadySeconds int32, now time.Time) (ready, available bool) {
	since := readySince(pod)
	if since == nil {
		return false, false
	}
	if left := since.Add(time.Duration(minReadySeconds) * time.Second).Sub(now); minReadySeconds > 0 && left > 0 {
		p.requeueAfter(left)
		return true, false
	}
	return true, true
}

// leastMissed orders pods as Kubernetes deletes them: those first that do least, that say so by their deletion cost,
// or that are youngest.
func compareDeletionOrder(a, b *corev1.Pod) int {
	return cmp.Or(
		cmp.Compare(oneIf(a.Spec.NodeName != ""), oneIf(b.Spec.NodeName != "")),
		cmp.Compare(oneIf(a.Status.Phase == corev1.PodRunning), oneIf(b.Status.Phase == corev1.PodRunning)),
		cmp.Compare(oneIf(readySince(a) != nil), oneIf(readySince(b) != nil)),
		cmp.Compare(deletionCost(a), deletionCost(b)),
		b.CreationTimestamp.Compare(a.CreationTimestamp.Time),
		cmp.Compare(a.Name, b.Name),
	)
}

func deletionCost(pod *corev1.Pod) int {
	cost, _ := strconv.Atoi(pod.Annotations[corev1.PodDeletionCost])
	return cost
}
