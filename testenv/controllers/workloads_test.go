package controllers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// describePods returns the name, image and phase of each pod, sorted.
func describePods(w *fixture) (lines []string) {
	for _, pod := range w.pods.all() {
		lines = append(lines, fmt.Sprintf("%s %s %s", pod.Name, pod.Spec.Containers[0].Image, pod.Status.Phase))
	}
	slices.Sort(lines)
	return lines
}

const databaseStatefulSet = `
metadata: {namespace: shop, name: db}
spec:
  replicas: 3
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: db, image: "db:1"}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
`

func TestStatefulSet_CreatesPodsInOrderWithVolumes(t *testing.T) {
	w := newFixture(t)
	w.afterRound = func() {
		for _, pod := range w.pods.all() {
			before := key{Namespace: "shop", Name: fmt.Sprintf("db-%d", ordinalOf(pod)-1)}
			if ordinalOf(pod) > 0 && (w.pods.get(before) == nil || readySince(w.pods.get(before)) == nil) {
				t.Errorf("%s exists before %s is ready", pod.Name, before.Name)
			}
		}
	}
	w.put(parseManifest[appsv1.StatefulSet](t, databaseStatefulSet))
	w.converge()
	assertEqual(t, "pods", describePods(w), []string{"db-0 db:1 Running", "db-1 db:1 Running", "db-2 db:1 Running"})
	for _, pod := range w.pods.all() {
		claim := w.claims.get(key{Namespace: "shop", Name: pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName})
		assertEqual(t, "claim", []string{claim.Name, string(claim.Status.Phase)}, []string{"data-" + pod.Name, "Bound"})
	}
	s := w.statefulSets.all()[0].Status
	assertEqual(t, "counts", []int32{s.Replicas, s.ReadyReplicas, s.CurrentReplicas, s.UpdatedReplicas},
		[]int32{3, 3, 3, 3})
}

func TestStatefulSet_UpdatesInReverseOrderAndRollsBack(t *testing.T) {
	w := newFixture(t)
	w.put(parseManifest[appsv1.StatefulSet](t, databaseStatefulSet))
	w.converge()
	first := w.statefulSets.all()[0].Status.CurrentRevision
	setImage := func(image string) {
		s := w.statefulSets.all()[0].DeepCopy()
		s.Spec.Template.Spec.Containers[0].Image = image
		w.put(s)
		w.converge()
	}
	setImage("db:2")
	assertEqual(t, "pods", describePods(w), []string{"db-0 db:2 Running", "db-1 db:2 Running", "db-2 db:2 Running"})
	var deleted []string
	for _, line := range w.log {
		if strings.HasPrefix(line, "delete") {
			deleted = append(deleted, line[strings.LastIndex(line, "/")+1:])
		}
	}
	assertEqual(t, "order of deletions", deleted, []string{"db-2", "db-1", "db-0"})
	setImage("db:1")
	s := w.statefulSets.all()[0].Status
	assertEqual(t, "revisions", []string{s.CurrentRevision, s.UpdateRevision}, []string{first, first})
	for _, r := range w.revisions.all() {
		assertEqual(t, "number of "+r.Name, r.Revision, map[bool]int64{true: 3, false: 2}[r.Name == first])
	}
}

func TestStatefulSet_RespectsPartition(t *testing.T) {
	w := newFixture(t)
	set := parseManifest[appsv1.StatefulSet](t, databaseStatefulSet)
	set.Spec.UpdateStrategy.RollingUpdate = &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(2))}
	w.put(set)
	w.converge()
	set = w.statefulSets.all()[0].DeepCopy()
	set.Spec.Template.Spec.Containers[0].Image = "db:2"
	w.put(set)
	w.converge()
	lost := w.pods.get(key{Namespace: "shop", Name: "db-0"})
	if err := w.pods.Delete(lost); err != nil {
		t.Fatal(err)
	}
	w.converge()
	assertEqual(t, "pods", describePods(w), []string{"db-0 db:1 Running", "db-1 db:1 Running", "db-2 db:2 Running"})
}

func TestDaemonSet_UpdatesOneNodeAtATime(t *testing.T) {
	w := newFixture(t)
	w.put(parseManifest[appsv1.DaemonSet](t, `
metadata: {namespace: shop, name: logs}
spec:
  selector: {matchLabels: {app: logs}}
  template:
    metadata: {labels: {app: logs}}
    spec: {containers: [{name: logs, image: "logs:1"}]}
`))
	w.converge()
	w.afterRound = func() {
		ready := 0
		for _, pod := range w.pods.all() {
			ready += int(oneIf(isActive(pod) && readySince(pod) != nil))
		}
		if ready < 2 {
			t.Errorf("%d daemons are ready; at most one may be unavailable", ready)
		}
	}
	set := w.daemonSets.all()[0].DeepCopy()
	set.Spec.Template.Spec.Containers[0].Image = "logs:2"
	w.put(set)
	w.converge()
	imageByNode := map[string]string{}
	for _, pod := range w.pods.all() {
		imageByNode[pod.Spec.NodeName] = pod.Spec.Containers[0].Image
	}
	assertEqual(t, "pods by node", imageByNode, map[string]string{"node-1": "logs:2", "node-2": "logs:2",
		"node-3": "logs:2"})
	s := w.daemonSets.all()[0].Status
	assertEqual(t, "counts", []int32{s.DesiredNumberScheduled, s.UpdatedNumberScheduled, s.NumberAvailable},
		[]int32{3, 3, 3})
}

func newJob(t *testing.T, image string) *batchv1.Job {
	return parseManifest[batchv1.Job](t, `
metadata: {namespace: shop, name: mail}
spec:
  completions: 3
  parallelism: 2
  backoffLimit: 1
  selector: {matchLabels: {job: mail}}
  template:
    metadata: {labels: {job: mail}}
    spec: {restartPolicy: Never, containers: [{name: mail, image: "`+image+`"}]}
`)
}

func describeJob(w *fixture) string {
	s := w.jobs.all()[0].Status
	text := fmt.Sprintf("active %d, succeeded %d, failed %d", s.Active, s.Succeeded, s.Failed)
	for _, c := range s.Conditions {
		text += fmt.Sprintf(", %s %s", c.Type, c.Reason)
	}
	return text
}

func TestJob_RespectsCompletionsAndParallelism(t *testing.T) {
	w := newFixture(t)
	w.put(newJob(t, "mail:1"))
	next := w.converge()
	assertEqual(t, "outcome", describeJob(w), "active 2, succeeded 0, failed 0")
	w.advance(next)
	assertEqual(t, "outcome", describeJob(w), "active 1, succeeded 2, failed 0")
	w.advance(next)
	assertEqual(t, "outcome", describeJob(w),
		"active 0, succeeded 3, failed 0, SuccessCriteriaMet CompletionsReached, Complete CompletionsReached")
}

func TestJob_FailsAtBackoffLimit(t *testing.T) {
	w := newFixture(t)
	w.put(newJob(t, "mail:crash"))
	w.converge()
	got := describeJob(w)
	if !strings.HasPrefix(got, "active 0, succeeded 0") || !strings.HasSuffix(got, "Failed BackoffLimitExceeded") {
		t.Error(got)
	}
}

func TestCronJob_CreatesJobsOnSchedule(t *testing.T) {
	w := newFixture(t)
	cron := parseManifest[batchv1.CronJob](t, `
metadata: {namespace: shop, name: report}
spec: {schedule: "*/5 * * * *"}
`)
	cron.Spec.JobTemplate.Spec = newJob(t, "mail:1").Spec
	w.put(cron)
	w.converge()
	assertEqual(t, "jobs at first", len(w.jobs.all()), 0)
	for range 11 {
		w.advance(time.Minute)
	}
	assertEqual(t, "jobs", len(w.jobs.all()), 2)
	assertEqual(t, "last", w.cronJobs.all()[0].Status.LastScheduleTime.UTC().Format("15:04"), "08:10")
}

func TestIsDue_FollowsCronSyntax(t *testing.T) {
	at := time.Date(2026, 12, 1, 8, 30, 0, 0, time.UTC) // a Tuesday
	for schedule, want := range map[string]bool{
		"* * * * *": true, "30 8 * * *": true, "*/15 * * * *": true, "5/5 * * * *": true, "0-40/10 8,9 * * *": true,
		"30 8 1 * 5": true, "30 8 2 * 2": true, "30 8 * 12 *": true, "30 8 * * 1-5": true, "31 * * * *": false,
		"30 8 2 * 5": false, "30 8 * */2 *": false, "@hourly": false, "nonsense": false, "* * * * x": false,
	} {
		assertEqual(t, schedule, isDue(schedule, at), want)
	}
}

func TestService_TracksSelectedPods(t *testing.T) {
	w := newFixture(t)
	d := parseManifest[appsv1.Deployment](t, webDeployment)
	d.Spec.Replicas = new(int32(150))
	d.Spec.Template.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}
	w.put(d)
	w.put(parseManifest[corev1.Service](t, `
metadata: {namespace: shop, name: web}
spec: {type: LoadBalancer, selector: {app: web}, ports: [{name: http, port: 80, targetPort: http}]}
`))
	w.converge()
	e := w.endpoints.all()[0]
	assertEqual(t, "subsets", len(e.Subsets), 1)
	assertEqual(t, "addresses and port", []int{len(e.Subsets[0].Addresses), int(e.Subsets[0].Ports[0].Port)},
		[]int{150, 8080})
	assertEqual(t, "addresses in slices", endpointCounts(w.slices.all()), []int{50, 100})
	assertEqual(t, "load balancers", len(w.services.all()[0].Status.LoadBalancer.Ingress), 1)

	d = deploymentOf(w)
	d.Spec.Replicas = new(int32(0))
	w.put(d)
	w.converge()
	assertEqual(t, "subsets", len(w.endpoints.all()[0].Subsets), 0)
	assertEqual(t, "addresses in slices", endpointCounts(w.slices.all()), []int{0})
}

func endpointCounts(endpointSlices []*discoveryv1.EndpointSlice) (counts []int) {
	for _, s := range endpointSlices {
		counts = append(counts, len(s.Endpoints))
	}
	slices.Sort(counts)
	return counts
}

func TestPod_StatusFollowsImageTag(t *testing.T) {
	for _, c := range []struct{ image, init, want string }{
		{"web", "", "Running, ready"},
		{"host:5000/web", "", "Running, ready"},
		{"web:missing", "", "Pending, ImagePullBackOff"},
		{"web:missing@sha256:00", "", "Pending, ImagePullBackOff"},
		{"web:crash", "", "Running, ready"},
		{"web:1", "setup:crash", "Pending, PodInitializing"},
		{"web:unready", "", "Running"},
		{"web:1", "setup:1", "Running, ready"},
		{"web:1", "setup:missing", "Pending, PodInitializing"},
	} {
		w := newFixture(t)
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}}
		pod.Spec.Containers = []corev1.Container{{Name: "web", Image: c.image}}
		if c.init != "" {
			pod.Spec.InitContainers = []corev1.Container{{Name: "setup", Image: c.init}}
		}
		w.put(pod)
		w.converge()
		pod = w.pods.all()[0]
		got := string(pod.Status.Phase)
		if waiting := pod.Status.ContainerStatuses[0].State.Waiting; waiting != nil {
			got += ", " + waiting.Reason
		}
		if readySince(pod) != nil {
			got += ", ready"
		}
		assertEqual(t, c.image+" "+c.init, got, c.want)
	}
}

func TestPod_WaitsForMatchingNode(t *testing.T) {
	w := newFixture(t)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "web"}}
	pod.Spec.NodeSelector = map[string]string{"disk": "fast"}
	w.put(pod)
	w.converge()
	assertEqual(t, "reason", w.pods.all()[0].Status.Conditions[0].Reason, corev1.PodReasonUnschedulable)
	node := w.nodes.get(key{Name: "node-2"}).DeepCopy()
	node.Labels["disk"] = "fast"
	w.put(node)
	w.converge()
	assertEqual(t, "node", w.pods.all()[0].Spec.NodeName, "node-2")
}

func TestReplicaSet_AdoptsAndReleasesPods(t *testing.T) {
	w := newFixture(t)
	orphan := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "orphan"}}
	orphan.Labels = map[string]string{"app": "web"}
	orphan.Spec.Containers = []corev1.Container{{Name: "web", Image: "web:1"}}
	w.put(orphan)
	w.put(parseManifest[appsv1.ReplicaSet](t, `
metadata: {namespace: shop, name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: "web:1"}]}}
`))
	w.converge()
	assertEqual(t, "pods", len(w.pods.all()), 2)
	released := w.pods.get(key{Namespace: "shop", Name: "orphan"}).DeepCopy()
	released.Labels = nil
	w.put(released)
	w.converge()
	assertEqual(t, "pods", len(w.pods.all()), 3)
	assertEqual(t, "owners of the released pod", len(w.pods.get(keyOf(released)).OwnerReferences), 0)
}
