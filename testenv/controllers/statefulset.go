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

// ordinals are a stateful set with its pods by their numbers.
type ordinals struct {
	*appsv1.StatefulSet

	pods map[int]*corev1.Pod
	// first and end are the numbers that it should have.
	first, end int
	// current is the revision that pods had before the update, update that of the template.
	current, update *appsv1.ControllerRevision
	// ready and available are the pods that are.
	ready, available map[*corev1.Pod]bool
}

// planStatefulSet makes, updates and deletes pods by their numbers: one at a time, when those before it are available,
// unless it is told to do so in parallel. hasClaim tells whether there is a volume claim of that name.
func planStatefulSet(
	set *appsv1.StatefulSet, owned, orphans []*corev1.Pod, known []*appsv1.ControllerRevision,
	hasClaim func(string) bool, now time.Time,
) (p plan) {
	pods := claim(&p, set, statefulSetKind, set.Spec.Selector, owned, orphans)
	if len(p.changes) > 0 || set.DeletionTimestamp != nil {
		return p
	}
	s := ordinals{
		StatefulSet: set, pods: map[int]*corev1.Pod{}, ready: map[*corev1.Pod]bool{}, available: map[*corev1.Pod]bool{},
	}
	if set.Spec.Ordinals != nil {
		s.first = int(set.Spec.Ordinals.Start)
	}
	s.end = s.first + int(ptr.Deref(set.Spec.Replicas, 1))
	used := map[string]bool{set.Status.CurrentRevision: true}
	for _, pod := range pods {
		s.pods[ordinalOf(pod)] = pod
		s.ready[pod], s.available[pod] = readiness(&p, pod, set.Spec.MinReadySeconds, now)
		used[pod.Labels[appsv1.ControllerRevisionHashLabelKey]] = true
	}
	s.update = revise(&p, revised{
		object:    set,
		kind:      statefulSetKind,
		template:  &set.Spec.Template,
		limit:     ptr.Deref(set.Spec.RevisionHistoryLimit, 10),
		hash:      patchHash(templatePatch(&set.Spec.Template), ptr.Deref(set.Status.CollisionCount, 0)),
		hashLabel: "controller.kubernetes.io/hash",
	}, known, used)
	s.current = s.update
	for _, r := range known {
		if r.Name == set.Status.CurrentRevision {
			s.current = r
		}
	}
	s.step(&p, hasClaim)
	after := set.DeepCopy()
	after.Status = s.status()
	if !same(after, set) {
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

func (s ordinals) step(p *plan, hasClaim func(string) bool) {
	ordered := s.Spec.PodManagementPolicy != appsv1.ParallelPodManagement
	for i := s.first; i < s.end; i++ {
		pod := s.pods[i]
		switch {
		case pod == nil:
			s.make(p, i, hasClaim)
		case pod.DeletionTimestamp == nil && isOver(pod):
			p.add(remove, pod)
		case pod.DeletionTimestamp == nil && s.available[pod]:
			continue
		}
		if ordered {
			return
		}
	}
	for _, i := range s.surplus() {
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
	for i := s.end - 1; i >= s.first+s.partition(); i-- {
		pod := s.pods[i]
		outdated := pod != nil && pod.Labels[appsv1.ControllerRevisionHashLabelKey] != s.update.Name
		if outdated && pod.DeletionTimestamp == nil && !p.touches(pod) {
			p.add(remove, pod)
		}
		if outdated || !s.available[pod] {
			return
		}
	}
}

// surplus are the numbers of pods that are too many, highest first.
func (s ordinals) surplus() (numbers []int) {
	for i := range s.pods {
		if i < s.first || i >= s.end {
			numbers = append(numbers, i)
		}
	}
	slices.SortFunc(numbers, func(a, b int) int { return cmp.Compare(b, a) })
	return numbers
}

// partition is how many pods keep the revision that they have.
func (s ordinals) partition() int {
	if rolling := s.Spec.UpdateStrategy.RollingUpdate; rolling != nil {
		return int(ptr.Deref(rolling.Partition, 0))
	}
	return 0
}

// make makes a pod with its claims.
func (s ordinals) make(p *plan, ordinal int, hasClaim func(string) bool) {
	revision, template := s.update, &s.Spec.Template
	if before := templateOf(s.current); ordinal < s.first+s.partition() && before != nil {
		revision, template = s.current, before
	}
	pod := podOf(s.StatefulSet, statefulSetKind, template)
	pod.Name = fmt.Sprintf("%s-%d", s.Name, ordinal)
	pod.Labels = with(pod.Labels, appsv1.ControllerRevisionHashLabelKey, revision.Name)
	pod.Labels[appsv1.StatefulSetPodNameLabel] = pod.Name
	pod.Labels[appsv1.PodIndexLabel] = strconv.Itoa(ordinal)
	pod.Spec.Hostname, pod.Spec.Subdomain = pod.Name, s.Spec.ServiceName
	for _, t := range s.Spec.VolumeClaimTemplates {
		c := t.DeepCopy()
		c.Namespace, c.Name = s.Namespace, t.Name+"-"+pod.Name
		for name, value := range s.Spec.Selector.MatchLabels {
			c.Labels = with(c.Labels, name, value)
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

func (s ordinals) status() appsv1.StatefulSetStatus {
	status := appsv1.StatefulSetStatus{
		ObservedGeneration: s.Generation, CurrentRevision: s.current.Name, UpdateRevision: s.update.Name,
		CollisionCount: cmp.Or(s.Status.CollisionCount, new(int32)), Conditions: s.Status.Conditions,
	}
	for _, pod := range s.pods {
		status.Replicas++
		status.ReadyReplicas += count(s.ready[pod])
		status.AvailableReplicas += count(s.available[pod])
		if pod.DeletionTimestamp == nil {
			status.CurrentReplicas += count(pod.Labels[appsv1.ControllerRevisionHashLabelKey] == s.current.Name)
			status.UpdatedReplicas += count(pod.Labels[appsv1.ControllerRevisionHashLabelKey] == s.update.Name)
		}
	}
	if status.Replicas == int32(s.end-s.first) && min(status.UpdatedReplicas, status.ReadyReplicas) == status.Replicas {
		status.CurrentRevision, status.CurrentReplicas = status.UpdateRevision, status.UpdatedReplicas
	}
	return status
}
