package controllers

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

var statefulSetKind = appsv1.SchemeGroupVersion.WithKind("StatefulSet")

// statefulSetState is a StatefulSet with its pods, keyed by ordinal.
type statefulSetState struct {
	*appsv1.StatefulSet

	pods map[int]*corev1.Pod
	// The desired ordinals are [startOrdinal, endOrdinal).
	startOrdinal, endOrdinal int
	// currentRevision is the revision that pods had before the update. updateRevision is the revision of the template.
	currentRevision, updateRevision *appsv1.ControllerRevision
	// ready and available hold the readiness and availability of each pod.
	ready, available map[*corev1.Pod]bool
}

// planStatefulSet creates, updates and deletes pods in ordinal order. Unless the pod management policy is Parallel,
// each pod waits until its predecessors are available. hasClaim reports whether the named volume claim exists.
func planStatefulSet(
	set *appsv1.StatefulSet, owned, orphans []*corev1.Pod, revisions []*appsv1.ControllerRevision,
	hasClaim func(string) bool, now time.Time,
) (p plan) {
	pods := claimObjects(&p, set, statefulSetKind, set.Spec.Selector, owned, orphans)
	if len(p.changes) > 0 || set.DeletionTimestamp != nil {
		return p
	}
	s := statefulSetState{
		StatefulSet: set, pods: map[int]*corev1.Pod{}, ready: map[*corev1.Pod]bool{}, available: map[*corev1.Pod]bool{},
	}
	if set.Spec.Ordinals != nil {
		s.startOrdinal = int(set.Spec.Ordinals.Start)
	}
	s.endOrdinal = s.startOrdinal + int(ptr.Deref(set.Spec.Replicas, 1))
	used := map[string]bool{set.Status.CurrentRevision: true}
	for _, pod := range pods {
		s.pods[ordinalOf(pod)] = pod
		s.ready[pod], s.available[pod] = checkReadiness(&p, pod, set.Spec.MinReadySeconds, now)
		used[pod.Labels[appsv1.ControllerRevisionHashLabelKey]] = true
	}
	s.updateRevision = syncRevisions(&p, revisionOwner{
		object:       set,
		kind:         statefulSetKind,
		template:     &set.Spec.Template,
		historyLimit: ptr.Deref(set.Spec.RevisionHistoryLimit, 10),
		hash:         patchHash(templatePatch(&set.Spec.Template), ptr.Deref(set.Status.CollisionCount, 0)),
		hashLabel:    "controller.kubernetes.io/hash",
	}, revisions, used)
	s.currentRevision = s.updateRevision
	for _, r := range revisions {
		if r.Name == set.Status.CurrentRevision {
			s.currentRevision = r
		}
	}
	s.syncPods(&p, hasClaim)
	after := set.DeepCopy()
	after.Status = s.status()
	if !isEqual(after, set) {
		p.add(updateStatus, after)
	}
	return p
}

func ordinalOf(pod *corev1.Pod) int {
	n, err := strconv.Atoi(pod.Name[strings.LastIndex(pod.Name, "-")+1:])
	if err != nil {
		return -1
	}
	return n
}

func (s statefulSetState) syncPods(p *plan, hasClaim func(string) bool) {
	ordered := s.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
	for i := s.startOrdinal; i < s.endOrdinal; i++ {
		pod := s.pods[i]
		switch {
		case pod == nil:
			s.createPod(p, i, hasClaim)
		case pod.DeletionTimestamp == nil && isTerminated(pod):
			p.add(remove, pod)
		case pod.DeletionTimestamp == nil && s.available[pod]:
			continue
		}
		if ordered {
			return
		}
	}
	for _, i := range s.surplusOrdinals() {
		if s.pods[i].DeletionTimestamp == nil {
			p.add(remove, s.pods[i])
		}
		if ordered {
			return
		}
	}
	if s.Spec.UpdateStrategy.Type == appsv1.OnDeleteStatefulSetStrategyType {
		return
	}
	for i := s.endOrdinal - 1; i >= s.startOrdinal+s.partition(); i-- {
		pod := s.pods[i]
		outdated := pod != nil && pod.Labels[appsv1.ControllerRevisionHashLabelKey] != s.updateRevision.Name
		if outdated && pod.DeletionTimestamp == nil && !p.hasChangeFor(pod) {
			p.add(remove, pod)
		}
		if outdated || !s.available[pod] {
			return
		}
	}
}

// surplusOrdinals returns the ordinals of pods outside the desired range, highest first.
func (s statefulSetState) surplusOrdinals() (numbers []int) {
	for i := range s.pods {
		if i < s.startOrdinal || i >= s.endOrdinal {
			numbers = append(numbers, i)
		}
	}
	slices.SortFunc(numbers, func(a, b int) int { return cmp.Compare(b, a) })
	return numbers
}

// partition returns the number of pods that keep their current revision.
func (s statefulSetState) partition() int {
	if rolling := s.Spec.UpdateStrategy.RollingUpdate; rolling != nil {
		return int(ptr.Deref(rolling.Partition, 0))
	}
	return 0
}

// createPod plans the creation of a pod and its volume claims.
func (s statefulSetState) createPod(p *plan, ordinal int, hasClaim func(string) bool) {
	revision, template := s.updateRevision, &s.Spec.Template
	if before := templateOf(s.currentRevision); ordinal < s.startOrdinal+s.partition() && before != nil {
		revision, template = s.currentRevision, before
	}
	pod := newPodFromTemplate(s.StatefulSet, statefulSetKind, template)
	pod.Name = fmt.Sprintf("%s-%d", s.Name, ordinal)
	pod.Labels = withEntry(pod.Labels, appsv1.ControllerRevisionHashLabelKey, revision.Name)
	pod.Labels[appsv1.StatefulSetPodNameLabel] = pod.Name
	pod.Labels[appsv1.PodIndexLabel] = strconv.Itoa(ordinal)
	pod.Spec.Hostname, pod.Spec.Subdomain = pod.Name, s.Spec.ServiceName
	for _, t := range s.Spec.VolumeClaimTemplates {
		c := t.DeepCopy()
		c.Namespace, c.Name = s.Namespace, t.Name+"-"+pod.Name
		for name, value := range s.Spec.Selector.MatchLabels {
			c.Labels = withEntry(c.Labels, name, value)
		}
		if !hasClaim(c.Name) {
			p.add(create, c)
		}
		pod.Spec.Volumes = slices.DeleteFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == t.Name })
		pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: t.Name, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: c.Name},
		}})
	}
	p.add(create, pod)
}

func (s statefulSetState) status() appsv1.StatefulSetStatus {
	status := appsv1.StatefulSetStatus{
		ObservedGeneration: s.Generation, CurrentRevision: s.currentRevision.Name,
		UpdateRevision: s.updateRevision.Name,
		CollisionCount: cmp.Or(s.Status.CollisionCount, new(int32)), Conditions: s.Status.Conditions,
	}
	for _, pod := range s.pods {
		status.Replicas++
		status.ReadyReplicas += oneIf(s.ready[pod])
		status.AvailableReplicas += oneIf(s.available[pod])
		if pod.DeletionTimestamp == nil {
			status.CurrentReplicas += oneIf(pod.Labels[appsv1.ControllerRevisionHashLabelKey] == s.currentRevision.Name)
			status.UpdatedReplicas += oneIf(pod.Labels[appsv1.ControllerRevisionHashLabelKey] == s.updateRevision.Name)
		}
	}
	if status.Replicas == int32(s.endOrdinal-s.startOrdinal) &&
		min(status.UpdatedReplicas, status.ReadyReplicas) == status.Replicas {
		status.CurrentRevision, status.CurrentReplicas = status.UpdateRevision, status.UpdatedReplicas
	}
	return status
}
