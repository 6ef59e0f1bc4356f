package controllers

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// startPod creates the pod shop/web with a spec in YAML flow style, and converges.
func (w *fixture) startPod(spec string) {
	w.t.Helper()
	w.put(parseManifest[corev1.Pod](w.t, "{metadata: {namespace: shop, name: web}, spec: {"+spec+"}}"))
	w.converge()
}

// describeContainer returns the phase of the only pod and the state of its first container.
func describeContainer(w *fixture) string {
	pod := w.pods.all()[0]
	if len(pod.Status.ContainerStatuses) == 0 {
		return pod.Status.Conditions[0].Reason
	}
	c := pod.Status.ContainerStatuses[0]
	text := string(pod.Status.Phase)
	switch {
	case c.State.Waiting != nil:
		text += " " + c.State.Waiting.Reason
	case c.State.Terminated != nil:
		text += fmt.Sprintf(" exited %d", c.State.Terminated.ExitCode)
	case c.Ready:
		text += " ready"
	}
	if last := c.LastTerminationState.Terminated; last != nil {
		text += fmt.Sprintf(", restart %d after %s %d", c.RestartCount, last.Reason, last.ExitCode)
	}
	return text
}

// assertEvent asserts that an event starts with prefix, in the form "Reason xCount: Message".
func (w *fixture) assertEvent(prefix string) {
	w.t.Helper()
	events, err := w.clientset.CoreV1().Events("shop").List(w.t.Context(), metav1.ListOptions{})
	must.NoError(w.t, err)
	var lines []string
	for _, e := range events.Items {
		lines = append(lines, fmt.Sprintf("%s x%d: %s", e.Reason, e.Count, e.Message))
	}
	if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, prefix) }) {
		w.t.Errorf("no event starts with %q:\n%s", prefix, strings.Join(lines, "\n"))
	}
}

func TestContainer_FailsOverTime(t *testing.T) {
	for _, c := range []struct {
		name, container string
		// want lists each new state with the second at which it begins.
		want  []string
		event string
	}{
		{"missing", "image: 'web:missing'", []string{
			"0 Pending ImagePullBackOff", "10 Pending ErrImagePull", "12 Pending ImagePullBackOff",
		}, `Failed x2: Failed to pull image "web:missing": rpc error: code = NotFound`},
		{"crash without probes", "image: 'web:crash'", []string{
			"0 Running ready", "2 Running exited 1", "4 Running ready, restart 1 after Error 1",
			"6 Running exited 1, restart 1 after Error 1", "8 Running CrashLoopBackOff, restart 1 after Error 1",
			"16 Running ready, restart 2 after Error 1", "18 Running exited 1, restart 2 after Error 1",
		}, "BackOff x1"},
		{"crash", "image: 'web:crash', readinessProbe: {}", []string{
			"0 Running CrashLoopBackOff, restart 1 after Error 1", "10 Running exited 1, restart 2 after Error 1",
			"12 Running CrashLoopBackOff, restart 2 after Error 1",
		}, "BackOff x2: Back-off restarting failed container main in pod web_shop("},
		{"oom", "image: 'web:oom', startupProbe: {}", []string{
			"0 Running CrashLoopBackOff, restart 1 after OOMKilled 137",
			"10 Running exited 137, restart 2 after OOMKilled 137",
			"12 Running CrashLoopBackOff, restart 2 after OOMKilled 137",
		}, "BackOff x2"},
		{"flaky", "image: 'web:flaky', readinessProbe: {initialDelaySeconds: 5}", []string{
			"0 Running exited 1", "2 Running, restart 1 after Error 1", "7 Running ready, restart 1 after Error 1",
		}, ""},
		{"readiness", "image: 'web:unready'", []string{"0 Running"},
			"Unhealthy x2: Readiness probe failed: HTTP probe failed with statuscode: 503"},
		{"liveness", "image: 'web:unready', livenessProbe: {periodSeconds: 2}", []string{
			"0 Running ready", "4 Running exited 143", "6 Running ready, restart 1 after Error 143",
			"10 Running exited 143, restart 1 after Error 143",
			"12 Running CrashLoopBackOff, restart 1 after Error 143",
		}, "Killing x2: Container main failed liveness probe, will be restarted"},
		{"startup", "image: 'web:unready', startupProbe: {tcpSocket: {port: 80}}", []string{"0 Running"},
			"Unhealthy x2: Startup probe failed: dial tcp 10.128.0.2:80: connect: connection refused"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newFixture(t)
			w.startPod("containers: [{name: main, " + c.container + "}]")
			var got []string
			// Only the pod's own requeues advance the clock.
			for start, last := w.now, ""; w.now.Sub(start) < 20*time.Second; {
				next := w.converge()
				if state := describeContainer(w); state != last {
					got, last = append(got, fmt.Sprint(w.now.Sub(start).Seconds(), " ", state)), state
				}
				if next == 0 {
					break
				}
				w.now = w.now.Add(next)
			}
			assertEqual(t, "states", got, c.want)
			if c.event != "" {
				w.assertEvent(c.event)
			}
		})
	}
}

func TestPod_WaitsForConfiguration(t *testing.T) {
	const (
		configError = "Pending CreateContainerConfigError"
		creating    = "Pending ContainerCreating"
		failedMount = `FailedMount x1: MountVolume.SetUp failed for volume "data" : `
		items       = "items: [{key: url, path: url}]"
	)
	for _, c := range []struct{ container, volume, want, withoutObject, withoutKey string }{
		{"env: [{name: A, valueFrom: {configMapKeyRef: {name: db, key: url}}}]", "", configError,
			`Failed x1: Error: configmap "db" not found`,
			"Failed x1: Error: couldn't find key url in ConfigMap shop/db"},
		{"envFrom: [{secretRef: {name: db}}], env: [{name: A, valueFrom: {secretKeyRef: {name: db, key: url}}}]", "",
			configError,
			`Failed x1: Error: secret "db" not found`, "Failed x1: Error: couldn't find key url in Secret shop/db"},
		{"", "configMap: {name: db, " + items + "}", creating, failedMount + `configmap "db" not found`,
			failedMount + "configmap references non-existent config key: url"},
		{"envFrom: [{configMapRef: {name: absent, optional: true}}]", "secret: {secretName: db, " + items + "}",
			creating, failedMount + `secret "db" not found`, failedMount + "references non-existent secret key: url"},
	} {
		w := newFixture(t)
		w.startPod("volumes: [{name: data, " + c.volume + "}], containers: [{name: main, " + c.container + "}]")
		assertEqual(t, "state without the object", describeContainer(w), c.want)
		w.assertEvent(c.withoutObject)
		putConfig := func(name string) {
			meta := metav1.ObjectMeta{Namespace: "shop", Name: "db"}
			w.put(&corev1.ConfigMap{ObjectMeta: meta, Data: map[string]string{name: ""}})
			w.put(&corev1.Secret{ObjectMeta: meta, Data: map[string][]byte{name: nil}})
			w.converge()
		}
		putConfig("other")
		assertEqual(t, "state without the key", describeContainer(w), c.want)
		w.assertEvent(c.withoutKey)
		putConfig("url")
		assertEqual(t, "state with the key", describeContainer(w), "Running ready")
	}
}

func TestScheduler_ExplainsUnschedulablePod(t *testing.T) {
	const unavailable = "FailedScheduling x0: 0/3 nodes are available: "
	for _, c := range []struct{ spec, event string }{
		{"nodeSelector: {disk: fast}", unavailable + "3 node(s) didn't match Pod's node affinity/selector. preempt"},
		{"nodeSelector: {pool: autoscaled}", "TriggeredScaleUp x1: pod triggered scale-up: "},
		{"containers: [{name: main, resources: {requests: {cpu: 33}}}]", unavailable + "3 Insufficient cpu."},
	} {
		w := newFixture(t)
		w.startPod(c.spec)
		assertEqual(t, c.spec, describeContainer(w), corev1.PodReasonUnschedulable)
		w.assertEvent(c.event)
	}
}

func TestScheduler_WaitsForClaim(t *testing.T) {
	w := newFixture(t)
	w.startPod("volumes: [{name: data, persistentVolumeClaim: {claimName: data}}], containers: [{name: main}]")
	w.assertEvent(`FailedScheduling x0: 0/3 nodes are available: persistentvolumeclaim "data" not found.`)
	w.put(parseManifest[corev1.PersistentVolumeClaim](t,
		"{metadata: {namespace: shop, name: data}, spec: {storageClassName: fast}}"))
	w.converge()
	w.assertEvent("FailedScheduling x0: 0/3 nodes are available: pod has unbound immediate PersistentVolumeClaims.")
	w.assertEvent(`ProvisioningFailed x1: storageclass.storage.k8s.io "fast" not found`)
	w.put(&storagev1.StorageClass{ObjectMeta: metav1.ObjectMeta{Name: "fast"}})
	w.converge()
	assertEqual(t, "state", describeContainer(w), "Running ready")
}
