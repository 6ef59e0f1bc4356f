package diagnosis

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/health"
)

const (
	// maxPods limits the pods that may have a cause in a Snapshot. Additional pods are not examined or counted.
	maxPods = 500

	revisionAnnotation      = "deployment.kubernetes.io/revision"
	templateGenerationLabel = "pod-template-generation"
)

// Snapshot holds a workload and the related objects. Add ReplicaSets and ControllerRevisions first, then pods, then
// claims, and events last, because each step determines what the next one needs. Any step may be omitted.
type Snapshot struct {
	// WaitsForEveryPod makes each young container wait, even if the same container has stayed up in another pod.
	WaitsForEveryPod bool
	// ChangeAge is the time since the reader's last change, or zero if the reader has changed nothing.
	ChangeAge time.Duration

	workload metav1.Object
	// isReady and hasFailed are set if the workload's own status is healthy or has failed.
	isReady, hasFailed bool
	// replicaSet is the workload itself, or the current ReplicaSet of a Deployment. It is nil for other kinds.
	replicaSet *appsv1.ReplicaSet
	// revision is the newest ControllerRevision of a StatefulSet or DaemonSet.
	revision *appsv1.ControllerRevision
	// pods holds the pods that may have a cause.
	pods []*corev1.Pod
	// podNames holds the names of all pods that the workload owns, and lastPodCreatedAt is the latest creation time.
	podNames         map[string]bool
	lastPodCreatedAt time.Time
	podsIncomplete   bool
	jobAttempts      jobAttempts
	evictions        []eviction
	restartCount     uint64
	// longestUptimes has the longest uptime of each container in the ready pods of the current revision.
	longestUptimes map[string]time.Duration
	// claims has a key for each claim of an unscheduled pod. The value is nil until the claim is added.
	claims map[string]*corev1.PersistentVolumeClaim
	// events has a key for each object whose events are known.
	events map[types.UID]eventList
}

// NewSnapshot returns a Snapshot of object, which is decoded JSON. It returns nil if there is nothing to explain: the
// object is not a workload or is being deleted, or its status describes an older generation.
func NewSnapshot(object map[string]any) *Snapshot {
	apiVersion, _ := object["apiVersion"].(string)
	kind, _ := object["kind"].(string)
	if !health.HasRule(apiVersion, kind) {
		return nil
	}
	workload := newWorkload(kind)
	if workload == nil || runtime.DefaultUnstructuredConverter.FromUnstructured(object, workload) != nil ||
		workload.GetDeletionTimestamp() != nil || !isGenerationObserved(workload) {
		return nil
	}
	state := health.Check(object).State
	s := &Snapshot{
		workload: workload, podNames: map[string]bool{}, claims: map[string]*corev1.PersistentVolumeClaim{},
		events: map[types.UID]eventList{}, longestUptimes: map[string]time.Duration{},
		isReady: state == health.Healthy, hasFailed: state == health.Failed,
	}
	switch w := workload.(type) {
	case *appsv1.ReplicaSet:
		s.replicaSet = w
	case *corev1.Pod:
		s.restartCount = countRestarts(w)
		if w.Status.Phase != corev1.PodSucceeded {
			s.keepPod(w)
		}
	}
	return s
}

// NeedsConfirmation reports whether the workload's own status is healthy, so that its health depends on its pods.
func (s *Snapshot) NeedsConfirmation() bool {
	_, isJob := s.workload.(*batchv1.Job)
	return s.isReady && !isJob
}

// RestartCount returns the restarts of the containers and native sidecars in the pods that are not being deleted. It
// returns nil if some pods are unknown.
func (s *Snapshot) RestartCount() *uint64 {
	if s.podsIncomplete {
		return nil
	}
	return new(s.restartCount)
}

func newWorkload(kind string) metav1.Object {
	switch kind {
	case "Deployment":
		return &appsv1.Deployment{}
	case "ReplicaSet":
		return &appsv1.ReplicaSet{}
	case "StatefulSet":
		return &appsv1.StatefulSet{}
	case "DaemonSet":
		return &appsv1.DaemonSet{}
	case "Job":
		return &batchv1.Job{}
	case "Pod":
		return &corev1.Pod{}
	}
	return nil
}

func isGenerationObserved(workload metav1.Object) bool {
	switch w := workload.(type) {
	case *appsv1.Deployment:
		return w.Status.ObservedGeneration == w.Generation
	case *appsv1.ReplicaSet:
		return w.Status.ObservedGeneration == w.Generation
	case *appsv1.StatefulSet:
		return w.Status.ObservedGeneration == w.Generation
	case *appsv1.DaemonSet:
		return w.Status.ObservedGeneration == w.Generation
	case *corev1.Pod:
		// Older kubelets do not report a generation.
		return w.Status.ObservedGeneration == 0 || w.Status.ObservedGeneration == w.Generation
	}
	return true // A Job's status has no generation.
}

// ReplicaSetSelector returns the selector of the ReplicaSets to add. It returns nil if none are needed.
func (s *Snapshot) ReplicaSetSelector() *metav1.LabelSelector {
	if d, ok := s.workload.(*appsv1.Deployment); ok {
		return d.Spec.Selector
	}
	return nil
}

// AddReplicaSet keeps set if it is the Deployment's current ReplicaSet. Like the controller, it compares pod templates.
// The Deployment's revision annotation still names the old ReplicaSet while the Deployment is paused or recreated.
func (s *Snapshot) AddReplicaSet(set *appsv1.ReplicaSet) {
	d, ok := s.workload.(*appsv1.Deployment)
	if !ok || !metav1.IsControlledBy(set, d) || set.DeletionTimestamp != nil {
		return
	}
	current, candidate := d.Spec.Template.DeepCopy(), set.Spec.Template.DeepCopy()
	delete(current.Labels, appsv1.DefaultDeploymentUniqueLabelKey)
	delete(candidate.Labels, appsv1.DefaultDeploymentUniqueLabelKey)
	// Several templates can be equal if they differ only in fields that this agent does not know.
	if equality.Semantic.DeepEqual(current, candidate) &&
		(s.replicaSet == nil || revisionNumber(set) > revisionNumber(s.replicaSet)) {
		s.replicaSet = set
	}
}

func revisionNumber(set *appsv1.ReplicaSet) int64 {
	number, _ := strconv.ParseInt(set.Annotations[revisionAnnotation], 10, 64) // An invalid number is the oldest.
	return number
}

// RevisionSelector returns the selector of the ControllerRevisions to add. It returns nil if none are needed.
func (s *Snapshot) RevisionSelector() *metav1.LabelSelector {
	switch w := s.workload.(type) {
	case *appsv1.StatefulSet:
		if s.isMissingPods() {
			return w.Spec.Selector
		}
	case *appsv1.DaemonSet:
		return w.Spec.Selector
	}
	return nil
}

// AddRevision keeps revision if it is the workload's newest one so far.
func (s *Snapshot) AddRevision(revision *appsv1.ControllerRevision) {
	if metav1.IsControlledBy(revision, s.workload) && (s.revision == nil || revision.Revision > s.revision.Revision) {
		s.revision = revision
	}
}

// ClearRevision discards the ControllerRevisions that were added.
func (s *Snapshot) ClearRevision() { s.revision = nil }

// PodSelector returns the selector of the pods to add. It returns nil if none are needed.
func (s *Snapshot) PodSelector() *metav1.LabelSelector {
	switch w := s.workload.(type) {
	case *appsv1.StatefulSet:
		return w.Spec.Selector
	case *appsv1.DaemonSet:
		return w.Spec.Selector
	case *batchv1.Job:
		return w.Spec.Selector
	}
	if s.replicaSet != nil {
		return s.replicaSet.Spec.Selector
	}
	return nil
}

// AddPod keeps pod if it may explain the workload's health. now is the API server's time.
func (s *Snapshot) AddPod(pod *corev1.Pod, now time.Time) {
	owner := s.workload
	if s.replicaSet != nil {
		owner = s.replicaSet
	}
	if !metav1.IsControlledBy(pod, owner) {
		return
	}
	s.podNames[pod.Name] = true
	s.lastPodCreatedAt = latest(s.lastPodCreatedAt, pod.CreationTimestamp.Time)
	if pod.DeletionTimestamp != nil {
		return
	}
	s.restartCount += countRestarts(pod)
	isPodReady := podCondition(pod, corev1.PodReady).Status == corev1.ConditionTrue
	hasFinished := pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
	switch _, isJob := s.workload.(*batchv1.Job); {
	case isJob:
		s.jobAttempts.add(pod)
		if !s.isReady && !isPodReady && pod.Status.Phase != corev1.PodSucceeded {
			s.keepPod(pod)
		}
	case !s.hasCurrentRevision(pod):
		if !s.isReady && !isPodReady && !hasFinished && s.isUpdateOrdered() {
			s.keepPod(pod)
		}
	case isEvictedForOwnLimit(pod):
		s.evictions = append(s.evictions, newEviction(pod))
	case hasFinished: // The controller replaces the pod, such as after a node shutdown.
	case isPodReady:
		s.addReadyPod(pod, now)
	default:
		s.keepPod(pod)
	}
}

// addReadyPod records the uptimes of a pod's containers, and keeps the pod if one of them must stay up longer.
func (s *Snapshot) addReadyPod(pod *corev1.Pod, now time.Time) {
	isYoung := false
	for _, c := range containersOf(pod, nil, now) {
		if c.isUp() {
			s.longestUptimes[c.spec.Name] = max(s.longestUptimes[c.spec.Name], c.uptime())
			isYoung = isYoung || c.remainingUptime() > 0
		}
	}
	// Pods that have only just started leave room for those that crash.
	if isYoung && (countRestarts(pod) > 0 || s.isReady && len(s.pods) < maxPods/2) {
		s.keepPod(pod)
	}
}

// MarkPodsIncomplete records that some pods could not be added. Those pods may show that the workload is progressing.
func (s *Snapshot) MarkPodsIncomplete() { s.podsIncomplete = true }

func (s *Snapshot) keepPod(pod *corev1.Pod) {
	if len(s.pods) == maxPods {
		return
	}
	s.pods = append(s.pods, pod)
	if pod.Spec.NodeName == "" {
		for _, name := range claimNames(pod) {
			s.claims[name] = nil
		}
	}
}

// hasCurrentRevision reports whether a pod that the workload owns has the current revision.
func (s *Snapshot) hasCurrentRevision(pod *corev1.Pod) bool {
	hash := pod.Labels[appsv1.ControllerRevisionHashLabelKey]
	switch w := s.workload.(type) {
	case *appsv1.StatefulSet:
		return hash == w.Status.UpdateRevision
	case *appsv1.DaemonSet:
		// After a rollback, a pod that was never updated has the current hash but an older generation.
		generation := w.Annotations[appsv1.DeprecatedTemplateGeneration]
		return generation != "" && pod.Labels[templateGenerationLabel] == generation ||
			s.revision != nil && hash == s.revision.Labels[appsv1.ControllerRevisionHashLabelKey]
	}
	return true
}

// isUpdateOrdered reports whether the workload is a StatefulSet that updates no pod while any pod is not ready. With
// the Recreate strategy, the controller deletes all old pods at once, whether or not they are ready.
func (s *Snapshot) isUpdateOrdered() bool {
	set, ok := s.workload.(*appsv1.StatefulSet)
	return ok && set.Spec.PodManagementPolicy != appsv1.ParallelPodManagement &&
		set.Spec.UpdateStrategy.Type != appsv1.RecreateStatefulSetStrategyType
}

// NeedsClaims reports whether the namespace's PersistentVolumeClaims should be added.
func (s *Snapshot) NeedsClaims() bool { return len(s.claims) > 0 }

// AddClaim keeps claim if an unscheduled pod uses it.
func (s *Snapshot) AddClaim(claim *corev1.PersistentVolumeClaim) {
	if _, needed := s.claims[claim.Name]; needed {
		s.claims[claim.Name] = claim
	}
}

// EventSubjects returns the UIDs of the objects whose events are needed, by kind. The most useful objects of each kind
// are first.
func (s *Snapshot) EventSubjects() (workload, pods, claims []types.UID) {
	if !s.isReady && s.isMissingPods() {
		workload = []types.UID{s.workload.GetUID()}
	}
	s.sortPods()
	for _, pod := range s.pods {
		// The events of a bare Pod are always needed, because no other request provides the API server's time.
		if pod != s.workload && (pod.Status.Phase == corev1.PodFailed || s.isReady && countRestarts(pod) == 0) {
			continue // The status of a Job's failed pod or of a pod that has just started is sufficient.
		}
		pods = append(pods, pod.UID)
		for _, claim := range s.pendingClaims(pod) {
			if !slices.Contains(claims, claim.UID) {
				claims = append(claims, claim.UID)
			}
		}
	}
	return workload, pods, claims
}

// sortPods puts pods of the current revision first, and older pods before newer ones.
func (s *Snapshot) sortPods() {
	slices.SortFunc(s.pods, func(a, b *corev1.Pod) int {
		return cmp.Or(compareBools(!s.hasCurrentRevision(a), !s.hasCurrentRevision(b)),
			a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
}

// SetEvents sets all events of an object. Do not call it with a partial list, because the absence of an event matters.
func (s *Snapshot) SetEvents(subject types.UID, events []*corev1.Event) {
	s.events[subject] = newEventList(events)
}

// podCondition returns the condition of a type, or the zero value if the pod has none.
func podCondition(pod *corev1.Pod, conditionType corev1.PodConditionType) corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == conditionType {
			return c
		}
	}
	return corev1.PodCondition{}
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
