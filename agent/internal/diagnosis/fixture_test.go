package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// The messages in these tests follow the format strings of Kubernetes 1.37 and containerd. Times are seconds since the
// workload was created.

const testImage = "registry.example/shop/web:v2"

func at(second int) metav1.Time {
	return metav1.NewTime(time.Date(2026, 3, 1, 12, 0, second, 0, time.UTC))
}

// objectMeta returns metadata whose UID is the name. owner is the UID of the controller, or "".
func objectMeta(name, owner string) metav1.ObjectMeta {
	m := metav1.ObjectMeta{Name: name, Namespace: "shop", UID: types.UID(name), Generation: 1, CreationTimestamp: at(0),
		Labels: map[string]string{"app": "web"}}
	if owner != "" {
		m.OwnerReferences = []metav1.OwnerReference{{UID: types.UID(owner), Controller: new(true)}}
	}
	return m
}

type podOption func(*corev1.Pod)

// newPod returns a scheduled pod whose container "app" is being created.
func newPod(name, owner string, options ...podOption) *corev1.Pod {
	pod := &corev1.Pod{
		TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Pod"}, ObjectMeta: objectMeta(name, owner),
		Spec: corev1.PodSpec{NodeName: "node", RestartPolicy: corev1.RestartPolicyAlways,
			Containers: []corev1.Container{{Name: "app", Image: testImage}}},
		Status: corev1.PodStatus{
			Phase: corev1.PodPending, ContainerStatuses: []corev1.ContainerStatus{{Name: "app"}},
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: "False", LastTransitionTime: at(0)}},
		},
	}
	waiting("ContainerCreating", "")(pod)
	for _, option := range options {
		option(pod)
	}
	return pod
}

func barePod(options ...podOption) *corev1.Pod { return newPod("web", "", options...) }

func appStatus(pod *corev1.Pod) *corev1.ContainerStatus { return &pod.Status.ContainerStatuses[0] }

func waiting(reason, message string) podOption {
	return func(pod *corev1.Pod) {
		appStatus(pod).State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: reason,
			Message: message}}
	}
}

func backOff(delay string) podOption {
	return waiting("CrashLoopBackOff", "back-off "+delay+" restarting failed container=app pod=web_shop(web)")
}

func running(started int) podOption {
	return func(pod *corev1.Pod) {
		pod.Status.Phase = corev1.PodRunning
		appStatus(pod).State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: at(started)}}
	}
}

func exitState(reason string, code int32, started, finished int) corev1.ContainerState {
	return corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{
		Reason: reason, ExitCode: code, StartedAt: at(started), FinishedAt: at(finished), Message: "password=hunter2",
	}}
}

func exited(code int32, started, finished int) podOption {
	return func(pod *corev1.Pod) { appStatus(pod).State = exitState("Error", code, started, finished) }
}

func lastExit(restarts int32, reason string, code int32, started, finished int) podOption {
	return func(pod *corev1.Pod) {
		appStatus(pod).RestartCount = restarts
		appStatus(pod).LastTerminationState = exitState(reason, code, started, finished)
	}
}

// crashing is a container that first exited at second 10, and is in its first backoff.
func crashing(pod *corev1.Pod) { lastExit(1, "Error", 1, 10, 11)(pod); backOff("10s")(pod) }

func ready(pod *corev1.Pod) { appStatus(pod).Ready, pod.Status.Conditions[0].Status = true, "True" }

func unreadySince(second int) podOption {
	return func(pod *corev1.Pod) { pod.Status.Conditions[0].LastTransitionTime = at(second) }
}

func created(second int) podOption {
	return func(pod *corev1.Pod) { pod.CreationTimestamp = at(second) }
}

func phase(p corev1.PodPhase) podOption {
	return func(pod *corev1.Pod) { pod.Spec.RestartPolicy, pod.Status.Phase = corev1.RestartPolicyNever, p }
}

func label(key, value string) podOption { return func(pod *corev1.Pod) { pod.Labels[key] = value } }

func condition(conditionType corev1.PodConditionType) podOption {
	return func(pod *corev1.Pod) {
		pod.Status.Conditions = append(pod.Status.Conditions,
			corev1.PodCondition{Type: conditionType, Status: "True", LastTransitionTime: at(0)})
	}
}

// asInit turns the container into an init container. It must be the last option.
func asInit(pod *corev1.Pod) {
	pod.Spec.InitContainers, pod.Spec.Containers = pod.Spec.Containers, []corev1.Container{{Name: "main"}}
	pod.Status.InitContainerStatuses = pod.Status.ContainerStatuses
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "main"}}
	waiting("PodInitializing", "")(pod)
}

func withProbe(probe probeType) podOption {
	return func(pod *corev1.Pod) {
		c := &pod.Spec.Containers[0]
		spec := &corev1.Probe{PeriodSeconds: 10, TimeoutSeconds: 1, SuccessThreshold: 1, FailureThreshold: 3}
		spec.HTTPGet = &corev1.HTTPGetAction{Path: "/healthz?token=hunter2"}
		spec.HTTPGet.Port.IntVal = 8080
		*map[probeType]**corev1.Probe{
			readinessProbe: &c.ReadinessProbe, livenessProbe: &c.LivenessProbe, startupProbe: &c.StartupProbe,
		}[probe] = spec
	}
}

func unscheduled(reason, message string) podOption {
	return func(pod *corev1.Pod) {
		pod.Spec.NodeName, pod.Status.ContainerStatuses, pod.Status.Conditions = "", nil, nil
		if reason != "" {
			pod.Status.Conditions = []corev1.PodCondition{
				{Type: corev1.PodScheduled, Status: "False", Reason: reason, Message: message,
					LastTransitionTime: at(1)},
			}
		}
	}
}

func withClaim(name string) podOption {
	return func(pod *corev1.Pod) {
		pod.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: name}}}}
	}
}

func newClaim(name string, phase corev1.PersistentVolumeClaimPhase) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: objectMeta(name, ""),
		Spec:   corev1.PersistentVolumeClaimSpec{StorageClassName: new("fast")},
		Status: corev1.PersistentVolumeClaimStatus{Phase: phase}}
}

// newEvent returns an event about the object named subject.
func newEvent(subject, reason, message string, first, last int) *corev1.Event {
	return &corev1.Event{
		ObjectMeta: metav1.ObjectMeta{CreationTimestamp: at(first)}, Reason: reason, Message: message,
		InvolvedObject: corev1.ObjectReference{UID: types.UID(subject)}, FirstTimestamp: at(first),
		LastTimestamp: at(last),
	}
}

// appEvent returns an event about the container "app" of the pod "web".
func appEvent(reason, message string, first, last int) *corev1.Event {
	return with(newEvent("web", reason, message, first, last),
		func(e *corev1.Event) { e.InvolvedObject.FieldPath = "spec.containers{app}" })
}

func with[T any](object T, change func(T)) T {
	change(object)
	return object
}

func selector() *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}
}

func template(image string) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": "web"}},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: image}}}}
}

func newDeployment() *appsv1.Deployment {
	return &appsv1.Deployment{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "Deployment"}, ObjectMeta: objectMeta("web", ""),
		Spec:   appsv1.DeploymentSpec{Selector: selector(), Template: template(testImage)},
		Status: appsv1.DeploymentStatus{ObservedGeneration: 1},
	}
}

func newReplicaSet(name, image string) *appsv1.ReplicaSet {
	set := &appsv1.ReplicaSet{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "ReplicaSet"}, ObjectMeta: objectMeta(name, "web"),
		Spec:   appsv1.ReplicaSetSpec{Selector: selector(), Template: template(image)},
		Status: appsv1.ReplicaSetStatus{ObservedGeneration: 1},
	}
	set.Spec.Template.Labels["pod-template-hash"] = name
	return set
}

func newStatefulSet() *appsv1.StatefulSet {
	return &appsv1.StatefulSet{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSet"}, ObjectMeta: objectMeta("web", ""),
		Spec:   appsv1.StatefulSetSpec{Selector: selector(), Replicas: new(int32(2))},
		Status: appsv1.StatefulSetStatus{ObservedGeneration: 1, Replicas: 1, UpdateRevision: "new"},
	}
}

func newDaemonSet() *appsv1.DaemonSet {
	set := &appsv1.DaemonSet{
		TypeMeta: metav1.TypeMeta{APIVersion: "apps/v1", Kind: "DaemonSet"}, ObjectMeta: objectMeta("web", ""),
		Spec:   appsv1.DaemonSetSpec{Selector: selector()},
		Status: appsv1.DaemonSetStatus{ObservedGeneration: 1, DesiredNumberScheduled: 3},
	}
	set.Annotations = map[string]string{appsv1.DeprecatedTemplateGeneration: "3"}
	return set
}

func newRevision(hash string, number int64, second int) *appsv1.ControllerRevision {
	revision := &appsv1.ControllerRevision{ObjectMeta: objectMeta(hash, "web"), Revision: number}
	revision.Labels[appsv1.ControllerRevisionHashLabelKey], revision.CreationTimestamp = hash, at(second)
	return revision
}

func newJob() *batchv1.Job {
	return &batchv1.Job{TypeMeta: metav1.TypeMeta{APIVersion: "batch/v1", Kind: "Job"}, ObjectMeta: objectMeta("web",
		""),
		Spec: batchv1.JobSpec{Selector: selector()}}
}

type testCase struct {
	name string
	// objects holds the workload, followed by the other objects in the order in which a Snapshot needs them.
	objects          []any
	eventsDenied     bool
	waitsForEveryPod bool
	changeAge        time.Duration
	now              int
	// want has one line for each cause, as formatCause prints it.
	want string
}

func (c testCase) causes(t *testing.T) []Cause {
	t.Helper()
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(c.objects[0])
	must.NoError(t, err)
	s := NewSnapshot(object)
	if s == nil {
		return nil
	}
	s.WaitsForEveryPod = c.waitsForEveryPod
	s.ChangeAge = c.changeAge
	events := map[types.UID][]*corev1.Event{}
	for _, object := range c.objects[1:] {
		switch o := object.(type) {
		case *appsv1.ReplicaSet:
			s.AddReplicaSet(o)
		case *appsv1.ControllerRevision:
			s.AddRevision(o)
		case *corev1.Pod:
			s.AddPod(o, at(c.now).Time)
		case *corev1.PersistentVolumeClaim:
			s.AddClaim(o)
		case *corev1.Event:
			events[o.InvolvedObject.UID] = append(events[o.InvolvedObject.UID], o)
		}
	}
	if workload, pods, claims := s.EventSubjects(); !c.eventsDenied {
		for _, uid := range slices.Concat(workload, pods, claims) {
			s.SetEvents(uid, events[uid])
		}
	}
	return s.Causes(at(c.now).Time)
}

// formatCause returns a line such as "CRASH_LOOP web/app x2 30s transient: message".
func formatCause(c Cause) string {
	text := strings.TrimSpace(strings.TrimPrefix(c.Type.String(), "TYPE_") + " " + strings.TrimSuffix(c.Pod+"/"+
		c.Container, "/"))
	if c.PodCount > 1 {
		text += fmt.Sprintf(" x%d", c.PodCount)
	}
	text += fmt.Sprintf(" %ds", c.AgeMs/1000)
	if c.Transient {
		text += " transient"
	}
	if c.ResolvesInMs > 0 {
		text += fmt.Sprintf(" for %ds", c.ResolvesInMs/1000)
	}
	return text + ": " + c.Message
}

func runCases(t *testing.T, cases []testCase) {
	t.Helper()
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			var lines []string
			for _, cause := range c.causes(t) {
				lines = append(lines, formatCause(cause))
			}
			if got := strings.Join(lines, "\n"); got != c.want {
				t.Errorf("\n got: %s\nwant: %s", got, c.want)
			}
		})
	}
}
