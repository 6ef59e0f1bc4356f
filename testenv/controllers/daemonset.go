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

// planDaemonSet keeps one pod on each node that the template fits, and updates them a few at a time.
func planDaemonSet(
	set *appsv1.DaemonSet, owned, orphans []*corev1.Pod, known []*appsv1.ControllerRevision, nodes []*corev1.Node,
	now time.Time,
) (p plan) {
	pods := claim(&p, set, daemonSetKind, set.Spec.Selector, owned, orphans)
	if len(p.changes) > 0 || set.DeletionTimestamp != nil {
		return p
	}
	on, used := map[string][]*corev1.Pod{}, map[string]bool{}
	slices.SortFunc(pods, byAge)
	for _, pod := range pods {
		on[nodeOf(pod)] = append(on[nodeOf(pod)], pod)
		used[set.Name+"-"+pod.Labels[appsv1.ControllerRevisionHashLabelKey]] = true
	}
	hash := templateHash(&set.Spec.Template, set.Status.CollisionCount)
	revise(&p, revised{
		object:    set,
		kind:      daemonSetKind,
		template:  &set.Spec.Template,
		limit:     ptr.Deref(set.Spec.RevisionHistoryLimit, 10),
		hash:      hash,
		hashLabel: appsv1.ControllerRevisionHashLabelKey,
	}, known, used)

	after := set.DeepCopy()
	after.Status = appsv1.DaemonSetStatus{
		ObservedGeneration: set.Generation,
		CollisionCount:     set.Status.CollisionCount,
		Conditions:         set.Status.Conditions,
	}
	var outdated []*corev1.Pod
	for _, node := range nodes {
		here := on[node.Name]
		delete(on, node.Name)
		fresh := daemonPod(set, node.Name, hash)
		if !fits(fresh, node) {
			after.Status.NumberMisscheduled += count(len(here) > 0)
			removeAll(&p, here)
			continue
		}
		after.Status.DesiredNumberScheduled++
		if len(here) == 0 {
			p.add(create, fresh)
			continue
		}
		removeAll(&p, here[1:])
		after.Status.CurrentNumberScheduled++
		leaving := here[0].DeletionTimestamp != nil
		ready, available := readiness(&p, here[0], set.Spec.MinReadySeconds, now)
		after.Status.NumberReady += count(ready && !leaving)
		after.Status.NumberAvailable += count(available && !leaving)
		updated := here[0].Labels[appsv1.ControllerRevisionHashLabelKey] == hash
		after.Status.UpdatedNumberScheduled += count(updated)
		if isOver(here[0]) {
			removeAll(&p, here[:1])
		} else if !updated {
			outdated = append(outdated, here[0])
		}
	}
	for _, lost := range on { // whose nodes have gone
		removeAll(&p, lost)
	}
	after.Status.NumberUnavailable = after.Status.DesiredNumberScheduled - after.Status.NumberAvailable
	if set.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType {
		replaceDaemons(&p, set, outdated, after.Status)
	}
	if !same(after, set) {
		p.add(updateStatus, after)
	}
	return p
}

// replaceDaemons deletes outdated pods: those that are not ready, and of the others as many as may be unavailable.
func replaceDaemons(p *plan, set *appsv1.DaemonSet, outdated []*corev1.Pod, status appsv1.DaemonSetStatus) {
	most := intstr.FromInt32(1)
	if rolling := set.Spec.UpdateStrategy.RollingUpdate; rolling != nil {
		most = *cmp.Or(rolling.MaxUnavailable, &most)
	}
	budget := max(1, scaled(&most, status.DesiredNumberScheduled, true)) - status.NumberUnavailable
	for _, pod := range outdated {
		if readySince(pod) == nil {
			removeAll(p, []*corev1.Pod{pod})
		} else if budget > 0 {
			removeAll(p, []*corev1.Pod{pod})
			budget--
		}
	}
}

func removeAll(p *plan, pods []*corev1.Pod) {
	for _, pod := range pods {
		if pod.DeletionTimestamp == nil {
			p.add(remove, pod)
		}
	}
}

// daemonPod makes the pod for a node; the scheduler puts it there.
func daemonPod(set *appsv1.DaemonSet, node, hash string) *corev1.Pod {
	pod := podOf(set, daemonSetKind, &set.Spec.Template)
	pod.Labels = with(pod.Labels, appsv1.ControllerRevisionHashLabelKey, hash)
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

// nodeOf returns the node that a daemon's pod is on, or is for.
func nodeOf(pod *corev1.Pod) string {
	if required := requiredNodes(pod); pod.Spec.NodeName == "" && required != nil {
		for _, term := range required.NodeSelectorTerms {
			for _, field := range term.MatchFields {
				return field.Values[0]
			}
		}
	}
	return pod.Spec.NodeName
}
