package diagnosis

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestCauses_OfReadyWorkload(t *testing.T) {
	const young = ": has no readiness probe, so it must stay up for 6s"
	set := with(newReplicaSet("set", testImage), func(s *appsv1.ReplicaSet) {
		s.Status.ReadyReplicas, s.Status.AvailableReplicas, s.Status.FullyLabeledReplicas = 1, 1, 1
	})
	up := func(name string, started int, options ...podOption) *corev1.Pod {
		return newPod(name, "set", append(options, running(started), ready)...)
	}
	accepted := func(second int) podOption { return func(p *corev1.Pod) { p.Status.StartTime = new(at(second)) } }
	reported := func(second int) podOption {
		return func(p *corev1.Pod) {
			p.ManagedFields = []metav1.ManagedFieldsEntry{{Subresource: "status", Time: new(at(second))}}
		}
	}
	evicted := func(name string, from, to int, message string) *corev1.Pod {
		return newPod(name, "set", created(from), exited(137, from, to), phase(corev1.PodFailed),
			func(p *corev1.Pod) { p.Status.Reason, p.Status.Message = "Evicted", message })
	}
	const ownLimit, pressure = `Usage of EmptyDir volume "d" exceeds the limit "1Mi"`, "The node was low on resource"
	runCases(t, []testCase{
		{name: "young pods", now: 4, objects: []any{set, up("a", 1), up("b", 3)},
			want: "RECENTLY_STARTED a/app x2 0s transient for 5s" + young},
		{name: "readiness probe", now: 0, objects: []any{set, up("a", 1, withProbe(readinessProbe))}},
		{name: "autoscaler", now: 60, objects: []any{set, up("a", 1), up("b", 59),
			newPod("c", "set", unscheduled("Unschedulable", "full"))}},
		{name: "stage that has just scaled", now: 60, waitsForEveryPod: true,
			objects: []any{set, up("a", 1), up("b", 59)}, want: "RECENTLY_STARTED b/app 0s transient for 5s" + young},
		{name: "old restarts", now: 900, objects: []any{set, up("a", 100, lastExit(9, "Error", 1, 50, 51))}},
		{name: "restart after a long run", now: 906,
			objects: []any{set, up("a", 900, lastExit(9, "Error", 1, 9, 899))}},
		{name: "other pod is younger than the crashed run", now: 30, objects: []any{set, up("a", 15),
			up("b", 21, lastExit(1, "Error", 1, 0, 20))}, want: "RECENTLY_STARTED b/app 0s transient for 21s: " +
			"has restarted, so it must stay up longer than its previous run"},
		{name: "crash loop next to a stable pod", now: 60, objects: []any{set, up("a", 1),
			up("b", 59, withProbe(readinessProbe), lastExit(2, "Error", 1, 40, 45))},
			want: "CRASH_LOOP b/app 15s for 14s: " + crashMessage},
		{name: "second resize", now: 60, objects: []any{set,
			up("web", 59, withProbe(readinessProbe), lastExit(2, "Error", 137, 40, 58)),
			appEvent("Killing", "Container app resize requires restart", 39, 57)}},
		{name: "crash after a resize", now: 60, objects: []any{set,
			up("web", 59, withProbe(readinessProbe), lastExit(2, "Error", 1, 40, 45)),
			appEvent("Killing", "Container app resize requires restart", 40, 40)},
			want: "CRASH_LOOP web/app 15s for 14s: " + crashMessage},
		{name: "exit is no longer in the status", now: 80, objects: []any{set,
			up("a", 60, accepted(0), func(p *corev1.Pod) { appStatus(p).RestartCount = 2 })},
			want: "CRASH_LOOP a/app 20s transient for 20s: crash loop"},
		{name: "controller has not seen the exit", now: 3, objects: []any{set, newPod("a", "set", exited(1, 1, 2))},
			want: "CRASH_LOOP a/app 1s transient: " + crashMessage},
		{name: "clock of the node is behind", now: 22, objects: []any{set, up("a", -280, accepted(-300))},
			want: "RECENTLY_STARTED a/app 0s transient for 4s" + young},
		{name: "clock of the node is ahead", now: 8, objects: []any{set, up("a", 301, accepted(300), reported(2))}},
		{name: "kubelet reports late", now: 12, objects: []any{set, up("a", 1, reported(11))},
			want: "RECENTLY_STARTED a/app 0s transient for 5s" + young},
		{name: "unrelated status update", now: 90, objects: []any{set, up("a", 1, reported(89))}},
		{name: "one eviction", now: 50, objects: []any{set, evicted("a", 0, 20, ownLimit), up("b", 21)}},
		{name: "repeated evictions", now: 50, objects: []any{set, evicted("a", 0, 20, ownLimit),
			evicted("b", 20, 40, ownLimit), up("c", 41)}, want: "EVICTED a x2 30s: evicted: " + ownLimit},
		{name: "old evictions", now: 500, objects: []any{set, evicted("a", 0, 20, ownLimit),
			evicted("b", 20, 40, ownLimit), up("c", 41)}},
		{name: "node pressure", now: 50, objects: []any{set, evicted("a", 0, 20, pressure),
			evicted("b", 20, 40, pressure), up("c", 41)}},
	})
}

func TestCountRestarts_IncludesSidecarsButNotInitContainers(t *testing.T) {
	pod := barePod(lastExit(2, "Error", 1, 0, 1), asInit, lastExit(3, "Error", 1, 0, 1))
	if got := countRestarts(pod); got != 3 {
		t.Errorf("with an init container, got %d restarts, want 3", got)
	}
	pod.Spec.InitContainers[0].RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
	if got := countRestarts(pod); got != 5 {
		t.Errorf("with a sidecar, got %d restarts, want 5", got)
	}
}
