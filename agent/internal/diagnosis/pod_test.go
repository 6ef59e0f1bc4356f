package diagnosis

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestCauses_ImagePull(t *testing.T) {
	const (
		quoted   = `"` + testImage + `"`
		notFound = `rpc error: code = NotFound desc = failed to pull and unpack image ` + quoted +
			`: failed to resolve reference ` + quoted + `: ` + testImage + `: not found`
		backOffPull = "Back-off pulling image " + quoted
		message     = "cannot pull image " + quoted
	)
	failed := appEvent("Failed", "Failed to pull image "+quoted+": "+notFound, 5, 20)
	runCases(t, []testCase{
		{name: "failed pull", now: 35, objects: []any{barePod(waiting("ErrImagePull", notFound)), failed},
			want: "IMAGE_PULL web/app 30s: " + message + ": not found"},
		{name: "backoff is the same cause", now: 35, objects: []any{
			barePod(waiting("ImagePullBackOff", backOffPull+": ErrImagePull: "+notFound)), failed},
			want: "IMAGE_PULL web/app 30s: " + message + ": not found"},
		{name: "older kubelet has the reason only in an event", now: 35, objects: []any{
			barePod(waiting("ImagePullBackOff", backOffPull)), failed, appEvent("BackOff", backOffPull, 6, 33)},
			want: "IMAGE_PULL web/app 30s: " + message + ": not found"},
		{name: "slow pull", now: 600, objects: []any{barePod(), appEvent("Pulling", "Pulling image "+quoted, 1, 1)}},
		{name: "slow retry after a failure", now: 90, objects: []any{
			barePod(waiting("ImagePullBackOff", backOffPull)), failed, appEvent("Pulling", "Pulling image "+quoted, 4,
				40)},
			want: "IMAGE_PULL web/app 85s transient: " + message + ": not found"},
		{name: "failure of the previous image", now: 35, objects: []any{
			barePod(waiting("ErrImagePull", notFound)), appEvent("Failed", `Failed to pull image "old": not found`, 1, 2), failed},
			want: "IMAGE_PULL web/app 30s: " + message + ": not found"},
		{name: "without events the age is conservative", now: 310, eventsDenied: true,
			objects: []any{barePod(waiting("ImagePullBackOff", backOffPull))}, want: "IMAGE_PULL web/app 10s: " +
				message},
		{name: "addresses and signed URLs", now: 5, objects: []any{barePod(waiting("ErrImagePull",
			`failed to do request: Get "https://u:hunter2@cdn.example/b?sig=hunter2": dial tcp 10.1.2.3:443: i/o timeout`))},
			want: "IMAGE_PULL web/app 0s: " + message +
				`: failed to do request: Get "https://cdn.example/b": dial tcp <address>: i/o timeout`},
		{name: "invalid name", now: 9, objects: []any{barePod(waiting("InvalidImageName", "any")),
			appEvent("InspectFailed", "Failed to apply default image tag "+quoted+": invalid reference format", 2, 8)},
			want: "IMAGE_PULL web/app 7s: " + message + ": invalid image name"},
	})
}

func TestCauses_Restarts(t *testing.T) {
	const crash = ": crash loop, last exit code 1"
	backOffEvent := func(first, last int) *corev1.Event {
		return appEvent("BackOff", "Back-off restarting failed container app in pod web_shop(web)", first, last)
	}
	// The container runs for one second at a time, and exits at 121, 122, 133 and 154.
	started, loop := appEvent("Started", "Container started", 120, 153), backOffEvent(122, 150)
	runCases(t, []testCase{
		{name: "one crash after a slow pull is young", now: 122, objects: []any{barePod(exited(1, 120, 121))},
			want: "CRASH_LOOP web/app 1s transient" + crash},
		{name: "in a backoff", now: 151, objects: []any{
			barePod(lastExit(2, "Error", 1, 132, 133), backOff("20s")), started, loop},
			want: "CRASH_LOOP web/app 30s" + crash},
		{name: "briefly running", now: 154, objects: []any{
			barePod(lastExit(3, "Error", 1, 132, 133), running(153)), started, loop},
			want: "CRASH_LOOP web/app 33s" + crash},
		{name: "briefly terminated, and briefly ready without probes", now: 155, objects: []any{
			barePod(lastExit(3, "Error", 1, 132, 133), exited(1, 153, 154), unreadySince(154)), started, loop},
			want: "CRASH_LOOP web/app 34s" + crash},
		{name: "age from the backoff without events", now: 151, eventsDenied: true,
			objects: []any{barePod(lastExit(2, "Error", 1, 132, 133), backOff("20s"))},
			want:    "CRASH_LOOP web/app 29s" + crash},
		{name: "event of an earlier crash loop", now: 2005, objects: []any{
			barePod(lastExit(5, "Error", 1, 2000, 2001), backOff("10s")), started, backOffEvent(122, 2002)},
			want: "CRASH_LOOP web/app 5s" + crash},
		{name: "briefly passing readiness probe is no recovery", now: 151, objects: []any{
			barePod(withProbe(readinessProbe), lastExit(2, "Error", 1, 140, 148), backOff("20s"), unreadySince(148)),
			loop},
			want: "CRASH_LOOP web/app 37s" + crash},
		{name: "long run is a recovery", now: 503, objects: []any{
			barePod(lastExit(5, "Error", 1, 140, 500), backOff("2m40s"), unreadySince(500)), loop},
			want: "CRASH_LOOP web/app 3s" + crash},
		{name: "first restart may recover", now: 60, objects: []any{barePod(lastExit(1, "Error", 1, 0, 58), running(59))},
			want: "CRASH_LOOP web/app 2s transient" + crash},
		{name: "longer run may recover", now: 160, objects: []any{
			barePod(lastExit(3, "Error", 1, 132, 133), running(153)), started, loop},
			want: "CRASH_LOOP web/app 39s transient" + crash},
		{name: "recovered but not ready", now: 170, objects: []any{
			barePod(lastExit(3, "Error", 1, 132, 133), running(153)), started, loop}},
		{name: "recovered", now: 164, objects: []any{barePod(lastExit(3, "Error", 1, 132, 133), running(153), ready), loop}},
		{name: "init container", now: 20, objects: []any{barePod(crashing, asInit)}, want: "CRASH_LOOP web/app 10s" + crash},
		{name: "completed init container", now: 20, objects: []any{barePod(exited(0, 1, 2), asInit)}},
		{name: "stopped sidecar", now: 20, objects: []any{barePod(exited(137, 1, 9), asInit, phase(corev1.PodFailed),
			exited(3, 2, 5), func(p *corev1.Pod) {
				p.Spec.InitContainers[0].RestartPolicy = new(corev1.ContainerRestartPolicyAlways)
			})}, want: "CRASH_LOOP web/main 15s: exited with code 3"},
		{name: "server that exits successfully", now: 20, objects: []any{
			barePod(lastExit(1, "Completed", 0, 10, 11), backOff("10s"))},
			want: "CRASH_LOOP web/app 10s: crash loop, last exit code 0"},
		{name: "out of memory", now: 20, objects: []any{barePod(lastExit(1, "OOMKilled", 137, 10, 11), backOff("10s"),
			func(p *corev1.Pod) {
				p.Spec.Containers[0].Resources.Limits = corev1.ResourceList{"memory": resource.MustParse("64Mi")}
			})}, want: "OUT_OF_MEMORY web/app 10s: out of memory (OOMKilled), exit code 137, memory limit 64Mi"},
		{name: "start error has the epoch as its start time", now: 20, objects: []any{
			barePod(lastExit(1, "StartError", 128, 0, 11), backOff("10s"), func(p *corev1.Pod) {
				exit := appStatus(p).LastTerminationState.Terminated
				exit.StartedAt, exit.Message = metav1.Unix(0, 0), `exec: "hunter2": executable file not found in $PATH`
			})}, want: "CONTAINER_ERROR web/app 9s: cannot start (StartError): executable file not found"},
		{name: "clock of the node is behind", now: 105, objects: []any{barePod(crashing, created(100))},
			want: "CRASH_LOOP web/app 5s" + crash},
		{name: "clock of the node is ahead", now: 5, objects: []any{barePod(crashing)}, want: "CRASH_LOOP web/app 0s" + crash},
	})
}

func TestCauses_MissingConfig(t *testing.T) {
	env := func(message string) []any {
		return []any{barePod(waiting("CreateContainerConfigError", message)), appEvent("Failed", "Error: "+message, 120,
			140)}
	}
	mount := func(message string, first, last int) *corev1.Event {
		return newEvent("web", "FailedMount", `MountVolume.SetUp failed for volume "config" : `+message, first, last)
	}
	missing := mount(`configmap "settings" not found`, 1, 17)
	runCases(t, []testCase{
		{name: "Secret in env", now: 150, objects: env(`secret "db" not found`),
			want: `MISSING_CONFIG web/app 30s: Secret "db" not found`},
		{name: "key in env", now: 150, objects: env("couldn't find key url in ConfigMap shop/settings"),
			want: `MISSING_CONFIG web/app 30s: key "url" not found in ConfigMap "settings"`},
		{name: "other error", now: 150,
			objects: env(`container has runAsNonRoot and image will run as root (pod: "web_shop(web)", container: app)`),
			want:    "CONTAINER_ERROR web/app 30s: cannot start (CreateContainerConfigError): container has runAsNonRoot and image will run as root"},
		{name: "volume", now: 31, objects: []any{barePod(), missing},
			want: `MISSING_CONFIG web 30s: ConfigMap "settings" not found`},
		{name: "key in a volume", now: 31, objects: []any{barePod(func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{{Name: "config", VolumeSource: corev1.VolumeSource{
				Secret: &corev1.SecretVolumeSource{SecretName: "tls"}}}}
		}), mount("references non-existent secret key: tls.crt", 1, 17)},
			want: `MISSING_CONFIG web 30s: key "tls.crt" not found in Secret "tls"`},
		{name: "mounted and pulling", now: 90, objects: []any{barePod(), missing, appEvent("Pulling", "Pulling image", 33, 33)}},
		{name: "mounted and has a sandbox", now: 90,
			objects: []any{barePod(condition(corev1.PodReadyToStartContainers)), missing}},
		{name: "stale event", now: 900, objects: []any{barePod(), missing}},
		{name: "another volume keeps failing", now: 130, objects: []any{barePod(), missing, mount("rpc error", 2, 120)},
			want: `MISSING_CONFIG web 129s transient: ConfigMap "settings" not found`},
		{name: "other mount error", now: 31, objects: []any{barePod(), mount("mount -o password=hunter2: permission denied", 1, 9)},
			want: "CONTAINER_ERROR web 30s transient: cannot attach or mount a volume: permission denied"},
	})
}

func TestCauses_Probes(t *testing.T) {
	const target = " (HTTP GET /healthz on port 8080)"
	unhealthy := func(probe string, first, last int) *corev1.Event {
		return appEvent("Unhealthy", probe+" probe failed: password=hunter2", first, last)
	}
	killed := func(probe string, first, last int) *corev1.Event {
		return appEvent("Killing", "Container app failed "+probe+" probe, will be restarted", first, last)
	}
	unready := barePod(withProbe(readinessProbe), running(100))
	runCases(t, []testCase{
		{name: "readiness", now: 135, objects: []any{unready, unhealthy("Readiness", 105, 125)},
			want: "PROBE_FAILURE web/app 30s transient: readiness probe failed" + target},
		{name: "readiness after a startup probe", now: 135, objects: []any{
			barePod(withProbe(readinessProbe), withProbe(startupProbe), running(100),
				func(p *corev1.Pod) { appStatus(p).Started = new(true) }), unhealthy("Readiness", 105, 125)},
			want: "PROBE_FAILURE web/app 30s: readiness probe failed" + target},
		{name: "not probed yet", now: 105, objects: []any{unready}},
		{name: "event of a previous run", now: 105, objects: []any{unready, unhealthy("Readiness", 5, 50)}},
		{name: "event of another container", now: 105, objects: []any{unready, with(unhealthy("Readiness", 101, 104),
			func(e *corev1.Event) { e.InvolvedObject.FieldPath = "spec.containers{proxy}" })}},
		{name: "readiness without events", now: 135, eventsDenied: true, objects: []any{unready},
			want: "PROBE_FAILURE web/app 24s transient: readiness probe failed" + target},
		{name: "ready in between", now: 305, objects: []any{
			barePod(withProbe(readinessProbe), running(100), unreadySince(300)), unhealthy("Readiness", 105, 300)},
			want: "PROBE_FAILURE web/app 5s: readiness probe failed" + target},
		{name: "startup within its threshold", now: 25, objects: []any{
			barePod(withProbe(startupProbe), withProbe(readinessProbe), running(0)), unhealthy("Startup", 5, 25)},
			want: "PROBE_FAILURE web/app 20s transient: startup probe has not succeeded yet" + target},
		{name: "startup beyond its threshold", now: 65, objects: []any{
			barePod(withProbe(startupProbe), lastExit(1, "Error", 143, 30, 60), backOff("10s")),
			killed("startup", 30, 60)},
			want: "PROBE_FAILURE web/app 35s: startup probe failed" + target + ", so the container was killed"},
		{name: "first restart after a kill may recover", now: 45, objects: []any{
			barePod(withProbe(livenessProbe), lastExit(1, "Error", 137, 0, 30), running(31)),
			killed("liveness", 30, 30), unhealthy("Liveness", 10, 41)},
			want: "PROBE_FAILURE web/app 15s transient: liveness probe failed" + target +
				", so the container was killed"},
		{name: "crash after an earlier kill", now: 40, objects: []any{
			barePod(withProbe(livenessProbe), lastExit(1, "Error", 1, 31, 32), backOff("10s")), killed("liveness", 30,
				30)},
			want: "CRASH_LOOP web/app 9s: crash loop, last exit code 1"},
		{name: "readiness gate", now: 40, objects: []any{barePod(running(0), condition(corev1.ContainersReady),
			func(p *corev1.Pod) {
				p.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: "example.com/lb"}}
			})},
			want: `PROBE_FAILURE web 40s transient: waiting for readiness gate "example.com/lb"`},
	})
}

func TestCauses_Scheduling(t *testing.T) {
	const (
		preemption = " no new claims to deallocate, preemption: 0/5 nodes are available: 5 Preemption is not helpful for scheduling."
		noRoom     = "0/5 nodes are available: 2 node(s) had untolerated taint(s), 3 Insufficient cpu." + preemption
		reasons    = "Insufficient cpu, node(s) had untolerated taint(s)"
		unbound    = "0/5 nodes are available: pod has unbound immediate PersistentVolumeClaims." + preemption
		notBound   = `PersistentVolumeClaim "data-*" is not bound (storage class "fast")`
	)
	pod := barePod(unscheduled("Unschedulable", noRoom))
	drained := barePod(unscheduled("Unschedulable", "0/1 nodes are available: 1 node(s) were unschedulable."))
	scaleUp := newEvent("web", "TriggeredScaleUp", "pod triggered scale-up: [{pool 1->2 (max: 9)}]", 8, 8)
	nominated := newEvent("web", "Nominated", "Pod should schedule on: nodeclaim/default-x59ct", 2, 2)
	schedulerEvent := func(message string, first, last int) *corev1.Event {
		return &corev1.Event{
			Reason: "FailedScheduling", Message: message, InvolvedObject: corev1.ObjectReference{UID: "web"},
			EventTime: metav1.NewMicroTime(at(first).Time),
			Series:    &corev1.EventSeries{LastObservedTime: metav1.NewMicroTime(at(last).Add(time.Millisecond))},
		}
	}
	claimPod := barePod(unscheduled("Unschedulable", unbound), withClaim("data-web"))
	pending := newClaim("data-web", corev1.ClaimPending)
	consumer := barePod(unscheduled("", ""), withClaim("data-web"))
	runCases(t, []testCase{
		{name: "no node fits", now: 31, objects: []any{pod}, want: "UNSCHEDULABLE web 30s: cannot be scheduled: " + reasons},
		{name: "autoscaler cannot be ruled out", now: 31, eventsDenied: true, objects: []any{pod},
			want: "UNSCHEDULABLE web 30s transient: cannot be scheduled: " + reasons},
		{name: "cluster autoscaler", now: 201, objects: []any{pod, scaleUp, schedulerEvent(noRoom, 1, 100)},
			want: "UNSCHEDULABLE web 200s transient: waiting for a new node: " + reasons},
		{name: "scale-up after a refusal", now: 201, objects: []any{pod, newEvent("web", "NotTriggerScaleUp", "", 2, 2), scaleUp},
			want: "UNSCHEDULABLE web 200s transient: waiting for a new node: " + reasons},
		{name: "failed scale-up", now: 201, objects: []any{pod, scaleUp, newEvent("web", "FailedScaleUp", "", 190, 200)},
			want: "UNSCHEDULABLE web 11s: cannot be scheduled: " + reasons},
		{name: "Karpenter", now: 201, objects: []any{pod, nominated},
			want: "UNSCHEDULABLE web 200s transient: waiting for a new node: " + reasons},
		{name: "Karpenter gives up", now: 201, objects: []any{pod, nominated,
			newEvent("web", "FailedScheduling", "Failed to schedule pod, no instance type has enough resources", 180, 180)},
			want: "UNSCHEDULABLE web 21s: cannot be scheduled: " + reasons},
		{name: "preemption", now: 31, objects: []any{barePod(unscheduled("Unschedulable", noRoom),
			func(p *corev1.Pod) { p.Status.NominatedNodeName = "node" })},
			want: "UNSCHEDULABLE web 30s transient: waiting for a nominated node, such as after a preemption"},
		{name: "node drain", now: 301, objects: []any{drained},
			want: "UNSCHEDULABLE web 300s transient: cannot be scheduled: node(s) were unschedulable"},
		{name: "node stays cordoned", now: 601, objects: []any{drained},
			want: "UNSCHEDULABLE web 600s: cannot be scheduled: node(s) were unschedulable"},
		{name: "gated", now: 31, objects: []any{barePod(unscheduled("SchedulingGated", ""))},
			want: "UNSCHEDULABLE web 30s transient: waiting for its scheduling gates to be removed"},
		{name: "earlier wait for a claim", now: 65, objects: []any{pod, schedulerEvent(unbound, 1, 5),
			schedulerEvent(noRoom, 60, 61)},
			want: "UNSCHEDULABLE web 5s: cannot be scheduled: " + reasons},
		{name: "unbound claim", now: 31, objects: []any{claimPod, pending}, want: "UNBOUND_CLAIM web 30s: " + notBound},
		{name: "claims are not readable", now: 31, objects: []any{claimPod},
			want: "UNBOUND_CLAIM web 30s: pod has unbound immediate PersistentVolumeClaims"},
		{name: "claim has been bound", now: 31, objects: []any{claimPod, newClaim("data-web", corev1.ClaimBound)}},
		{name: "missing claim", now: 31, objects: []any{barePod(withClaim("data"),
			unscheduled("Unschedulable", `0/5 nodes are available: persistentvolumeclaim "data" not found.`+preemption))},
			want: `UNBOUND_CLAIM web 30s: persistentvolumeclaim "data" not found`},
		{name: "waiting for the first consumer", now: 300, objects: []any{consumer, pending,
			newEvent("data-web", "WaitForFirstConsumer", "waiting for first consumer to be created before binding", 0, 0)}},
		{name: "provisioning fails for the first consumer", now: 33, objects: []any{consumer, pending,
			newEvent("data-web", "ProvisioningFailed", "rpc error: code = InvalidArgument", 3, 20)},
			want: "UNBOUND_CLAIM web 30s: " + notBound},
	})
}
