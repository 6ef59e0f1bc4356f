package controllers

import (
	"cmp"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

var daemonSetKind = appsv1.SchemeGroupVersion.WithKind("DaemonSet")

// planDaemonSet keeps one pod on each node that the template fits, and updates the pods a few at a time.
func planDaemonSet(
	set *appsv1.DaemonSet, owned, orphans []*corev1.Pod, revisions []*appsv1.ControllerRevision, nodes []*corev1.Node,
	now time.Time,
) (p plan) {
	pods := claimObjects(&p, set, daemonSetKind, set.Spec.Selector, owned, orphans)
	if len(p.changes) > 0 || set.DeletionTimestamp != nil {
		return p
	}
	podsByNode, used := map[string][]*corev1.Pod{}, map[string]bool{}
	slices.SortFunc(pods, compareByAge)
	for _, pod := range pods {
		podsByNode[nodeOf(pod)] = append(podsByNode[nodeOf(pod)], pod)
		used[set.Name+"-"+pod.Labels[appsv1.ControllerRevisionHashLabelKey]] = true
	}
	hash := templateHash(&set.Spec.Template, set.Status.CollisionCount)
	syncRevisions(&p, revisionOwner{
		object:       set,
		kind:         daemonSetKind,
		template:     &set.Spec.Template,
		historyLimit: ptr.Deref(set.Spec.RevisionHistoryLimit, 10),
		hash:         hash,
		hashLabel:    appsv1.ControllerRevisionHashLabelKey,
	}, revisions, used)

	after := set.DeepCopy()
	after.Status = appsv1.DaemonSetStatus{
		ObservedGeneration: set.Generation,
		CollisionCount:     set.Status.CollisionCount,
		Conditions:         set.Status.Conditions,
	}
	var outdated []*corev1.Pod
	for _, node := range nodes {
		nodePods := podsByNode[node.Name]
		delete(podsByNode, node.Name)
		newPod := newDaemonPod(set, node.Name, hash)
		if !fitsNode(newPod, node) {
			after.Status.NumberMisscheduled += oneIf(len(nodePods) > 0)
			deletePods(&p, nodePods)
			continue
		}
		after.Status.DesiredNumberScheduled++
		if len(nodePods) == 0 {
			p.add(create, newPod)
			continue
		}
		deletePods(&p, nodePods[1:])
		after.Status.CurrentNumberScheduled++
		deleting := nodePods[0].DeletionTimestamp != nil
		ready, available := checkReadiness(&p, nodePods[0], set.Spec.MinReadySeconds, now)
		after.Status.NumberReady += oneIf(ready && !deleting)
		after.Status.NumberAvailable += oneIf(available && !deleting)
		updated := nodePods[0].Labels[appsv1.ControllerRevisionHashLabelKey] == hash
		after.Status.UpdatedNumberScheduled += oneIf(updated)
		if isTerminated(nodePods[0]) {
			deletePods(&p, nodePods[:1])
		} else if !updated {
			outdated = append(outdated, nodePods[0])
		}
	}
	for _, stranded := range podsByNode { // pods on deleted nodes
		deletePods(&p, stranded)
	}
	after.Status.NumberUnavailable = after.Status.DesiredNumberScheduled - after.Status.NumberAvailable
	if set.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType {
		replaceOutdatedPods(&p, set, outdated, after.Status)
	}
	if !isEqual(after, set) {
		p.add(updateStatus, after)
	}
	return p
}

// replaceOutdatedPods deletes all outdated pods that are not ready, and as many ready ones as maxUnavailable allows.
func replaceOutdatedPods(p *plan, set *appsv1.DaemonSet, outdated []*corev1.Pod, status appsv1.DaemonSetStatus) {
	maxUnavailable := intstr.FromInt32(1)
	if rolling := set.Spec.UpdateStrategy.RollingUpdate; rolling != nil {
		maxUnavailable = *cmp.Or(rolling.MaxUnavailable, &maxUnavailable)
	}
	budget := max(1, resolveIntOrPercent(&maxUnavailable, status.DesiredNumberScheduled,
		true)) - status.NumberUnavailable
	for _, pod := range outdated {
		if readySince(pod) == nil {
			deletePods(p, []*corev1.Pod{pod})
		} else if budget > 0 {
			deletePods(p, []*corev1.Pod{pod})
			budget--
		}
	}
}

func deletePods(p *plan, pods []*corev1.Pod) {
	for _, pod := range pods {
		if pod.DeletionTimestamp == nil {
			p.add(remove, pod)
		}
	}
}

// newDaemonPod returns a pod whose affinity makes the scheduler place it on node.
func newDaemonPod(set *appsv1.DaemonSet, node, hash string) *corev1.Pod {
	pod := newPodFromTemplate(set, daemonSetKind, &set.Spec.Template)
	pod.Labels = withEntry(pod.Labels, appsv1.ControllerRevisionHashLabelKey, hash)
	if generation := set.Annotations[appsv1.DeprecatedTemplateGeneration]; generation != "" {
		pod.Labels["pod-template-generation"] = generation
	}
	if pod.Spec.Affinity == nil {
		pod.Spec.Affinity = &corev1.Affinity{}
	}
	if pod.Spec.Affinity.NodeAffinity == nil {
		pod.Spec.Affinity.NodeAffinity = &corev1.NodeAffinity{}
	}
	required := &pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	if *required == nil {
		*required = &corev1.NodeSelector{NodeSelectorTerms: make([]corev1.NodeSelectorTerm, 1)}
	}
	for i := range (*required).NodeSelectorTerms {
		(*required).NodeSelectorTerms[i].MatchFields = []corev1.NodeSelectorRequirement{
			{Key: metav1.ObjectNameField, Operator: corev1.NodeSelectorOpIn, Values: []string{node}},
		}
	}
	for _, taint := range []struct {
		key    string
		effect corev1.TaintEffect
	}{
		{corev1.TaintNodeNotReady, corev1.TaintEffectNoExecute},
		{corev1.TaintNodeUnreachable, corev1.TaintEffectNoExecute},
		{corev1.TaintNodeDiskPressure, corev1.TaintEffectNoSchedule},
		{corev1.TaintNodeMemoryPressure, corev1.TaintEffectNoSchedule},
		{corev1.TaintNodePIDPressure, corev1.TaintEffectNoSchedule},
		{corev1.TaintNodeUnschedulable, corev1.TaintEffectNoSchedule},
	} {
		pod.Spec.Tolerations = append(pod.Spec.Tolerations, corev1.Toleration{
			Key: taint.key, Operator: corev1.TolerationOpExists, Effect: taint.effect,
		})
	}
	return pod
}

// nodeOf returns the node that a DaemonSet pod runs on or is intended for.
func nodeOf(pod *corev1.Pod) string {
	if required := requiredNodeSelector(pod); pod.Spec.NodeName == "" && required != nil {
		for _, term := range required.NodeSelectorTerms {
			for _, field := range term.MatchFields {
				return field.Values[0]
			}
		}
	}
	return pod.Spec.NodeName
}
