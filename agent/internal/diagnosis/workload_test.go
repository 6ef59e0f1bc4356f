package diagnosis

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const crashMessage = "crash loop, last exit code 1"

func TestCauses_CountOnlyCurrentPods(t *testing.T) {
	current, old := newReplicaSet("web-new", testImage), newReplicaSet("web-old", "old")
	hash := func(value string) podOption { return label(appsv1.ControllerRevisionHashLabelKey, value) }
	runCases(t, []testCase{
		{name: "Deployment", now: 40, objects: []any{newDeployment(), old, current,
			newPod("a", "web-new", crashing, created(20)), newPod("b", "web-new", crashing),
			newPod("healthy", "web-new", running(1), ready), newPod("old", "web-old", crashing),
			newPod("foreign", "other", crashing), newPod("orphan", "", crashing),
			newPod("evicted", "web-new", exited(137, 1, 2), phase(corev1.PodFailed)),
			newPod("terminating", "web-new", crashing, func(p *corev1.Pod) { p.DeletionTimestamp = new(at(30)) })},
			want: "CRASH_LOOP b/app x2 30s: " + crashMessage},
		{name: "no current ReplicaSet yet", now: 40, objects: []any{newDeployment(), old, newPod("a", "web-old", crashing)}},
		{name: "ReplicaSet of another Deployment", now: 40, objects: []any{newDeployment(),
			with(current.DeepCopy(), func(s *appsv1.ReplicaSet) { s.OwnerReferences[0].UID = "other" }),
			newPod("a", "web-new", crashing)}},
		{name: "generation not observed", now: 40, objects: []any{
			with(newDeployment(), func(d *appsv1.Deployment) {
				d.Generation = 2
			}), current, newPod("a", "web-new", crashing)}},
		{name: "failed Deployment", now: 40, objects: []any{with(newDeployment(), func(d *appsv1.Deployment) {
			d.Status.Conditions = []appsv1.DeploymentCondition{{Type: "Progressing",
				Reason: "ProgressDeadlineExceeded"}}
		}), current, newPod("a", "web-new", crashing)}, want: "CRASH_LOOP a/app 30s: " + crashMessage},
		{name: "ReplicaSet", now: 40, objects: []any{current, newPod("a", "web-new", crashing)},
			want: "CRASH_LOOP a/app 30s: " + crashMessage},
		{name: "StatefulSet", now: 40, objects: []any{newStatefulSet(),
			newPod("web-0", "web", crashing, hash("old")), newPod("web-1", "web", crashing, hash("new"))},
			want: "CRASH_LOOP web-1/app 30s: " + crashMessage + "\nCRASH_LOOP web-0/app 30s transient: " +
				"a pod of an older revision blocks the update until it is ready or deleted: " + crashMessage},
		{name: "parallel StatefulSet is not blocked", now: 40, objects: []any{
			with(newStatefulSet(), func(s *appsv1.StatefulSet) { s.Spec.PodManagementPolicy = "Parallel" }),
			newPod("web-0", "web", crashing, hash("old"))}},
		{name: "StatefulSet with the Recreate strategy is not blocked", now: 40, objects: []any{
			with(newStatefulSet(), func(s *appsv1.StatefulSet) { s.Spec.UpdateStrategy.Type = "Recreate" }),
			newPod("web-0", "web", crashing, hash("old")), newPod("web-1", "web", crashing, hash("new"))},
			want: "CRASH_LOOP web-1/app 30s: " + crashMessage},
		{name: "DaemonSet after a rollback", now: 40, objects: []any{newDaemonSet(),
			newRevision("first", 3, 0), newRevision("second", 2, 0),
			newPod("a", "web", crashing, hash("first"), label(templateGenerationLabel, "1")),
			newPod("b", "web", crashing, hash("second"), label(templateGenerationLabel, "2"))},
			want: "CRASH_LOOP a/app 30s: " + crashMessage},
		{name: "DaemonSet without readable revisions", now: 40, objects: []any{newDaemonSet(),
			newPod("a", "web", crashing, label(templateGenerationLabel, "2")),
			newPod("b", "web", crashing, label(templateGenerationLabel, "3"))},
			want: "CRASH_LOOP b/app 30s: " + crashMessage},
	})
}

func TestCauses_Job(t *testing.T) {
	attempt := func(name string, start int) *corev1.Pod {
		return newPod(name, "web", created(start), exited(2, start+1, start+2), phase(corev1.PodFailed))
	}
	first, second := attempt("a", 0), attempt("b", 12)
	runCases(t, []testCase{
		{name: "one failed attempt", now: 10, objects: []any{newJob(), first},
			want: "CRASH_LOOP a/app 8s transient: exited with code 2"},
		{name: "retry has failed too", now: 32, objects: []any{newJob(), first, second},
			want: "CRASH_LOOP a/app x2 30s transient: exited with code 2"},
		{name: "retry is starting", now: 40, objects: []any{newJob(), first, second, newPod("c", "web", created(34))},
			want: "CRASH_LOOP a/app x2 38s transient: exited with code 2"},
		{name: "retry runs well", now: 90, objects: []any{newJob(), first, second, newPod("c", "web", running(35), ready)}},
		{name: "retry has succeeded", now: 90, objects: []any{newJob(), first, second,
			newPod("c", "web", exited(0, 35, 80), phase(corev1.PodSucceeded))}},
		{name: "preempted attempts", now: 90, objects: []any{newJob(),
			with(attempt("a", 0), condition(corev1.DisruptionTarget))}},
		{name: "failed", now: 10, objects: []any{with(newJob(), func(j *batchv1.Job) {
			j.Status.Conditions = []batchv1.JobCondition{{Type: batchv1.JobFailed, Status: "True"}}
		}), first}, want: "CRASH_LOOP a/app 8s: exited with code 2"},
		{name: "readiness is not required", now: 41, objects: []any{newJob(), newPod("a", "web", withProbe(readinessProbe), running(0))},
			want: "PROBE_FAILURE a/app 30s transient: readiness probe failed (HTTP GET /healthz on port 8080)"},
	})
}

func TestCauses_CreationDenied(t *testing.T) {
	const (
		quota = " is forbidden: exceeded quota: compute, requested: cpu=1,pods=1, used: cpu=4,pods=4, limited: cpu=4,pods=4"
		want  = "cannot create pods: exceeded quota: compute, requested: cpu=1,pods=1, limited: cpu=4,pods=4"
	)
	denied := func(name, image string) *appsv1.ReplicaSet {
		return with(newReplicaSet(name, image), func(s *appsv1.ReplicaSet) {
			s.Status.Conditions = []appsv1.ReplicaSetCondition{{Type: "ReplicaFailure", Status: "True",
				Reason: "FailedCreate", Message: `pods "` + name + `-x7k2p"` + quota, LastTransitionTime: at(1)}}
		})
	}
	jobEvent := newEvent("web", "FailedCreate", `Error creating: pods "web-x7k2p"`+quota, 1, 1)
	setEvent := newEvent("web", "FailedCreate", `Create Pod web-0 in StatefulSet web failed error: pods "web-0"`+quota, 1, 20)
	runCases(t, []testCase{
		{name: "Deployment", now: 31, objects: []any{newDeployment(), denied("web-new", testImage)},
			want: "CREATION_DENIED 30s: " + want},
		{name: "old ReplicaSet", now: 31, objects: []any{newDeployment(), denied("web-old", "old"), newReplicaSet("web-new", testImage)}},
		{name: "each new pod is progress", now: 31, objects: []any{denied("web-new", testImage), newPod("a", "web-new",
			created(28))},
			want: "CREATION_DENIED 3s: " + want},
		{name: "terminating pods hold the quota", now: 31, objects: []any{
			with(newDeployment(), func(d *appsv1.Deployment) { d.Status.TerminatingReplicas = new(int32(1)) }),
			denied("web-new", testImage)}, want: "CREATION_DENIED 30s transient: " + want},
		{name: "ReplicaSet is denied", now: 31, objects: []any{with(newDeployment(), func(d *appsv1.Deployment) {
			d.Status.Conditions = []appsv1.DeploymentCondition{{Type: "Progressing", Reason: "ReplicaSetCreateError",
				LastTransitionTime: at(1),
				Message:            `Failed to create new replica set "web-5d": replicasets.apps "web-5d" is forbidden: denied`}}
		})}, want: "CREATION_DENIED 30s: cannot create a ReplicaSet: denied"},
		{name: "Job", now: 31, objects: []any{newJob(), jobEvent, newEvent("web", "FailedCreate",
			`(combined from similar events): Error creating: pods "web-b9zzq"`+quota, 20, 30)},
			want: "CREATION_DENIED 30s: " + want},
		{name: "Job has its pod", now: 31, objects: []any{with(newJob(), func(j *batchv1.Job) {
			j.Status.Active = 1
		}), jobEvent}},
		{name: "stale event", now: 3000, objects: []any{newJob(), jobEvent}},
		{name: "StatefulSet", now: 31, objects: []any{newStatefulSet(), setEvent}, want: "CREATION_DENIED 30s: " + want},
		{name: "pod was created in the same second", now: 31, objects: []any{newStatefulSet(), newPod("web-0", "web", created(20)), setEvent}},
		{name: "event of an older revision", now: 31, objects: []any{newStatefulSet(), newRevision("new", 2, 25), setEvent}},
		{name: "admission webhook", now: 31, objects: []any{newDaemonSet(), newEvent("web", "FailedCreate",
			"Error creating: admission webhook \"policy.example\" denied the request:\n\nPod/shop/web-x7k2p was blocked", 1, 9)},
			want: `CREATION_DENIED 30s: cannot create pods: admission webhook "policy.example" denied the request: Pod/shop/web-* was blocked`},
	})
}

func TestCauses_AreBounded(t *testing.T) {
	c := testCase{now: 1000, objects: []any{newReplicaSet("set", testImage)}}
	for i := range 2 * maxPods {
		message := fmt.Sprintf("%d\x1b[31m\u202e\xff\n%s", i, strings.Repeat("ä", 1000))
		c.objects = append(c.objects, newPod(fmt.Sprint("pod-", i), "set", created(maxPods-i), waiting("ErrImagePull",
			message)))
	}
	causes := c.causes(t)
	if len(causes) != maxCauses {
		t.Fatalf("got %d causes, want %d", len(causes), maxCauses)
	}
	for _, cause := range causes {
		if m := cause.Message; len(m) > maxMessageBytes || !utf8.ValidString(m) ||
			strings.ContainsAny(m, "\n\x1b\u202e") {
			t.Errorf("message is not one bounded line: %q", m)
		}
	}
	if oldest := fmt.Sprint("pod-", maxPods-1); !slices.ContainsFunc(causes, func(c Cause) bool {
		return c.Pod == oldest
	}) {
		t.Errorf("the oldest cause, of %s, was dropped", oldest)
	}
}

func TestSetLogLines_KeepsTheEnd(t *testing.T) {
	long := strings.Repeat("x", maxLogLineBytes-len("…")) + "…"
	for _, c := range []struct {
		log, detail string
		count       int
		want        []string
	}{
		{"a\nb\r\n\x1b[31mc\xff\x00d\n", "", 2, []string{"b", "c\uFFFD d"}},
		{"a\nb\n", "message", 2, []string{"b", "message"}},
		{"a\nb\n", "b\n", 5, []string{"a", "b"}},
		{"", "", 5, nil},
		{strings.Repeat("a\n", 500), "", 500, slices.Repeat([]string{"a"}, MaxLogLines)},
		{strings.Repeat(strings.Repeat("x", 9000)+"\n", 20), "", 20, slices.Repeat([]string{long},
			maxLogBytes/maxLogLineBytes)},
	} {
		cause := Cause{Cause: &linkv1.Cause{}, detail: c.detail}
		if cause.SetLogLines(c.log, c.count); !slices.Equal(cause.LogLines, c.want) {
			t.Errorf("%.40q: got %.40q, want %.40q", c.log, cause.LogLines, c.want)
		}
	}
}

func TestCauses_DistinguishWaitingFromBroken(t *testing.T) {
	denied := func(message string) []any {
		return []any{newJob(), newEvent("web", "FailedCreate", "Error creating: "+message, 1, 590)}
	}
	pull := func(message string) []any { return []any{barePod(waiting("ErrImagePull", message))} }
	config := func(message string) []any { return []any{barePod(waiting("CreateContainerConfigError", message))} }
	mount := func(message string) []any {
		return []any{barePod(), newEvent("web", "FailedMount",
			`MountVolume.SetUp failed for volume "tls" : `+message, 1, 590)}
	}
	for name, c := range map[string]struct {
		objects   []any
		isWaiting bool
	}{
		"slow start": {[]any{barePod(withProbe(readinessProbe), running(0))}, true},
		"no capacity": {[]any{barePod(unscheduled(corev1.PodReasonUnschedulable,
			"0/3 nodes are available: 3 Insufficient cpu."))}, true},
		"unbound claim": {[]any{barePod(withClaim("data"), unscheduled(corev1.PodReasonUnschedulable,
			"0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.")),
			newClaim("data", corev1.ClaimPending)}, true},
		"quota in use": {denied(`pods "web-x7k2p" is forbidden: exceeded quota: small, requested: pods=1, ` +
			`used: pods=1, limited: pods=1`), true},
		"webhook is down":          {denied(`Internal error occurred: failed calling webhook "policy.example": EOF`), true},
		"Secret in the env":        {config(`secret "tls" not found`), true},
		"Secret in a volume":       {mount(`secret "tls" not found`), true},
		"Secret's key in the env":  {config("couldn't find key token in Secret shop/tls"), true},
		"Secret's key in a volume": {mount("references non-existent secret key: tls.crt"), true},
		"init container retries":   {[]any{barePod(crashing, asInit)}, true},
		"registry limits the rate": {pull("unexpected status code: 429 Too Many Requests"), true},
		"registry is down":         {pull("dial tcp 10.0.0.1:443: i/o timeout"), true},

		"crash loop":        {[]any{barePod(crashing)}, false},
		"missing image":     {pull("registry.example/shop/web:429: not found"), false},
		"missing ConfigMap": {mount(`configmap "settings" not found`), false},
		"missing key":       {config("couldn't find key token in ConfigMap shop/settings"), false},
		"sidecar": {[]any{barePod(crashing, asInit, func(p *corev1.Pod) {
			p.Spec.InitContainers[0].RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
		})}, false},
		"init container is out of memory": {
			[]any{barePod(lastExit(2, "OOMKilled", 137, 560, 590), backOff("20s"), asInit)}, false},
		"admission":      {denied(`pods "web-x7k2p" is forbidden: violates PodSecurity "baseline:latest"`), false},
		"webhook denies": {denied(`admission webhook "policy.example" denied the request: no`), false},
		"liveness probe": {[]any{barePod(withProbe(livenessProbe), lastExit(2, "Error", 143, 560, 590), backOff("20s")),
			appEvent("Killing", "Container app failed liveness probe, will be restarted", 530, 590)}, false},
	} {
		causes := testCase{objects: c.objects, now: 600}.causes(t)
		if len(causes) != 1 || causes[0].Transient || causes[0].Waiting != c.isWaiting {
			t.Errorf("%s: got %v, want one persistent cause with waiting: %t", name, causes, c.isWaiting)
		}
	}
}

func TestCauses_CountAFailureOnlyIfItFollowsTheChange(t *testing.T) {
	crashed := []any{barePod(lastExit(6, "Error", 1, 499, 500), backOff("5m0s"))}
	notPulled := []any{barePod(waiting("ImagePullBackOff", "not found")),
		appEvent("Failed", `Failed to pull image "`+testImage+`": not found`, 1, 500)}
	isTransientByChangeAge := map[time.Duration]bool{0: false, time.Minute: true, 2 * time.Minute: false}
	for _, objects := range [][]any{crashed, notPulled} {
		for changeAge, isTransient := range isTransientByChangeAge {
			causes := testCase{objects: objects, now: 600, changeAge: changeAge}.causes(t)
			if len(causes) != 1 || causes[0].Transient != isTransient {
				t.Errorf("%s after the change: got %v, want transient: %t", changeAge, causes, isTransient)
			}
		}
	}
}

func TestCauses_AllowAWorkerToExitByDesign(t *testing.T) {
	finishedWork := lastExit(3, "Completed", 0, 500, 545)
	worker := barePod(withProbe(readinessProbe), finishedWork, running(590), ready)
	if causes := (testCase{objects: []any{worker}, now: 600}).causes(t); len(causes) > 0 {
		t.Errorf("a ready worker has the causes %v", causes)
	}

	for name, c := range map[string]struct {
		exit      podOption
		isWaiting bool
	}{
		"after its work": {finishedWork, true},
		"immediately":    {lastExit(3, "Completed", 0, 544, 545), false},
		"with a failure": {lastExit(3, "Error", 1, 500, 545), false},
	} {
		causes := testCase{objects: []any{barePod(c.exit, backOff("1m20s"))}, now: 600}.causes(t)
		if len(causes) != 1 || causes[0].Waiting != c.isWaiting {
			t.Errorf("exit %s: got %v, want one cause with waiting: %t", name, causes, c.isWaiting)
		}
	}
}
