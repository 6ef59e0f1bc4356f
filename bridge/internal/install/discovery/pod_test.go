package discovery

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func parsePod(t *testing.T, spec string) (bridgePod, bool) {
	t.Helper()
	pod := &corev1.Pod{}
	must.NoError(t, yaml.UnmarshalStrict([]byte(spec), &pod.Spec))
	return asBridgePod(pod)
}

func TestAsBridgePod_RecognizesOnlyBridgeServers(t *testing.T) {
	for spec, want := range map[string]string{
		`containers: [{name: clouddriver}, {name: fairlead-bridge, image: mirror/x}]`:           "fairlead-bridge",
		`containers: [{name: sidecar, image: "r.example.com:5000/a/fairlead-bridge:1"}]`:        "sidecar",
		`containers: [{name: b, image: "a/fairlead-bridge@sha256:00", args: [--config, /c]}]`:   "b",
		`containers: [{name: b, image: fairlead-bridge, command: [/usr/bin/fairlead-bridge]}]`:  "b",
		`initContainers: [{name: fairlead-bridge, restartPolicy: Always}]`:                      "fairlead-bridge",
		`initContainers: [{name: fairlead-bridge}]`:                                             "",
		`containers: [{name: uninstall, image: fairlead-bridge, command: [/usr/bin/fairlead]}]`: "",
		`containers: [{name: check, image: fairlead-bridge, args: [config, check]}]`:            "",
		`containers: [{name: agent, image: fairlead-bridge/fairlead-agent}]`:                    "",
	} {
		if pod, found := parsePod(t, spec); pod.container.Name != want || found != (want != "") {
			t.Errorf("%s: got container %q, want %q", spec, pod.container.Name, want)
		}
	}
}

func TestBridgePod_FindsAdminPortAndConfigFile(t *testing.T) {
	for _, c := range []struct {
		container, file string
		port            int
	}{
		{``, "", 8082},
		{`env: [{name: FAIRLEAD_ADMIN_ADDRESS, value: "[::]:9000"}, {name: FAIRLEAD_CONFIG, value: /e}]`, "/e", 9000},
		{`ports: [{name: bridge-health, containerPort: 9001}], args: [--config=/a]`, "/a", 9001},
		{`env: [{name: FAIRLEAD_ADMIN_ADDRESS, value: ":$(PORT)"}], args: [--config, /b]`, "/b", 8082},
	} {
		pod, _ := parsePod(t, "containers: [{name: fairlead-bridge, "+c.container+"}]")
		port, file := pod.adminPort(pod.envValue("FAIRLEAD_ADMIN_ADDRESS")), pod.configFile()
		if port != c.port || file != c.file {
			t.Errorf("%s: got port %d and file %q, want %d and %q", c.container, port, file, c.port, c.file)
		}
	}
}

func TestComparePods_PrefersReadyPodsThatAreNotTerminating(t *testing.T) {
	want := []string{"z-clouddriver-rw-1", "y-ready", "x-pod-not-ready", "w-bridge-not-ready", "v-terminating",
		"u-crashed"}
	pods := make([]bridgePod, len(want))
	for i, name := range want {
		pods[i] = bridgePod{
			Pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.PodStatus{
				Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			}},
			containerStatus: corev1.ContainerStatus{
				Ready: true, State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
			},
		}
	}
	pods[2].Status.Conditions = nil
	pods[3].containerStatus.Ready = false
	pods[4].DeletionTimestamp = &metav1.Time{}
	pods[5].containerStatus.State.Running = nil
	slices.Reverse(pods)
	slices.SortFunc(pods, comparePods)
	for i, pod := range pods {
		if pod.Name != want[i] {
			t.Errorf("position %d: got %s, want %s", i, pod.Name, want[i])
		}
	}
}

func TestAwait_AbandonsACallThatIgnoresItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		release, discarded := make(chan struct{}), make(chan string)
		_, err := callWithTimeout(t.Context(), 15*time.Second, func(context.Context) (string, error) {
			<-release
			return "session", nil
		}, func(value string) { discarded <- value })
		if err == nil || err.Error() != "no response within 15s" {
			t.Errorf("got error %v, want a timeout", err)
		}
		close(release)
		if value := <-discarded; value != "session" {
			t.Errorf("discarded %q, want the late result", value)
		}
	})
}
