package groups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// soakFixture deploys to a group of two clusters as "fairlead kubectl" does. The second cluster is the canary.
type soakFixture struct {
	*fixture

	admin adminv1connect.AdminServiceClient
}

// TestSoak_WatchesCanary uses real agents and embedded API servers. The pods are simulated, so the test writes the
// status that a crash would cause.
func TestSoak_WatchesCanary(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, WithoutKubectl: true,
		Cluster: testenv.EmbeddedCluster, Clusters: 2})
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	s := &soakFixture{admin: admin, fixture: &fixture{env: env, Application: &scenario.Application{Namespace: "shop"}}}
	for n := range env.Clusters {
		kube, err := env.Kube(n)
		must.NoError(t, err)
		s.clusters, s.accounts = append(s.clusters, kube), append(s.accounts, env.Clusters[n].Account)
		must.NoError(t, (&scenario.Application{Kube: kube, Namespace: s.Namespace}).EnsureNamespace(t.Context()))
	}
	t.Run("a Deployment that is briefly unavailable fails the canary", func(t *testing.T) {
		done := s.deployUntilSoaking(t, "flapping", "25s")
		// The Deployment's controller corrects this status immediately, so only a watch can see it.
		_, err := s.clusters[1].AppsV1().Deployments(s.Namespace).Patch(t.Context(), "flapping-web",
			types.MergePatchType, []byte(`{"status":{"readyReplicas":0,"availableReplicas":0}}`), metav1.PatchOptions{},
			"status")
		must.NoError(t, err)
		s.expectStopped(t, "flapping", done, "failed during the soak: deployment flapping-web: ")
	})
	t.Run("a restart of a pod that stays ready fails the canary", func(t *testing.T) {
		done := s.deployUntilSoaking(t, "restarting", "25s")
		s.patchPodStatus(t, "restarting", func(pod corev1.Pod) string {
			status := pod.Status.ContainerStatuses[0]
			status.RestartCount++
			content, err := json.Marshal(status)
			must.NoError(t, err)
			return `{"containerStatuses":[` + string(content) + `]}`
		})
		s.expectStopped(t, "restarting", done, " restarted")
	})
	t.Run("a scale-up does not fail the canary", func(t *testing.T) {
		done := s.deployUntilSoaking(t, "scaling", "15s")
		_, err := s.clusters[1].AppsV1().Deployments(s.Namespace).Patch(t.Context(), "scaling-web",
			types.MergePatchType, []byte(`{"spec":{"replicas":6}}`), metav1.PatchOptions{})
		must.NoError(t, err)
		must.NoError(t, must.Receive(t, 3*time.Minute, "the rollout ends", done))
		if got := s.generations(t.Context(), t, "scaling"); !slices.Equal(got, []int64{1, 2}) {
			t.Errorf("the clusters have generations %v", got)
		}
	})
}

// deployUntilSoaking starts a rollout and waits until the canary's first soak check has passed. The channel receives
// the command's error.
func (s *soakFixture) deployUntilSoaking(t *testing.T, app, soak string) <-chan error {
	t.Helper()
	ctx := must.Context(t, 5*time.Minute)
	_, err := s.admin.SetGroup(ctx, connect.NewRequest(&adminv1.SetGroupRequest{Definition: fmt.Sprintf(
		`{"name": %q, "accounts": ["demo*"], "waves": [{"accounts": [%q], "soak": %q}]}`, app, s.accounts[1], soak)}))
	must.NoError(t, err)
	manifest, err := json.Marshal(s.webDeployment(app, ""))
	must.NoError(t, err)
	token, err := os.ReadFile(s.env.Bridges[0].AdminTokenFile)
	must.NoError(t, err)
	request := connect.NewRequest(&adminv1.ExecuteRequest{Account: app, Stdin: manifest,
		Arguments: []string{"-n", s.Namespace, "apply", "-o", "json", "-f", "-"}, TimeoutMs: 600_000})
	// The environment's client authenticates only unary calls.
	request.Header().Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	done := make(chan error, 1)
	go func() {
		stream, err := s.admin.Execute(ctx, request) // This call returns only when the rollout has ended.
		if err != nil {
			done <- err
			return
		}
		var stderr []byte
		var failure error
		for stream.Receive() {
			if stderr = append(stderr, stream.Msg().GetStderr()...); stream.Msg().GetExitCode() != 0 {
				failure = errors.New(string(stderr))
			}
		}
		done <- errors.Join(failure, stream.Err(), stream.Close())
	}()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if len(done) > 0 {
			t.Fatalf("the rollout ended before its soak: %v", <-done)
		}
		response, err := s.admin.ListRollouts(ctx, connect.NewRequest(&adminv1.ListRolloutsRequest{Group: app}))
		if err != nil {
			return err
		}
		for _, r := range response.Msg.GetRollouts() {
			if waves := r.GetWaves(); len(waves) > 0 && waves[0].GetSoakLeftMs() > 0 &&
				waves[0].GetSoakLeftMs() < waves[0].GetSoakMs() {
				return nil
			}
		}
		return fmt.Errorf("the canary is not soaking: %v", response.Msg)
	}))
	return done
}

// patchPodStatus patches the status of one pod of an application in the canary.
func (s *soakFixture) patchPodStatus(t *testing.T, app string, status func(corev1.Pod) string) {
	t.Helper()
	pods := s.clusters[1].CoreV1().Pods(s.Namespace)
	list, err := pods.List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	i := slices.IndexFunc(list.Items, func(pod corev1.Pod) bool { return strings.HasPrefix(pod.Name, app+"-web-") })
	if i < 0 {
		t.Fatalf("application %s has no pod", app)
	}
	_, err = pods.Patch(t.Context(), list.Items[i].Name, types.StrategicMergePatchType,
		[]byte(`{"status":`+status(list.Items[i])+`}`), metav1.PatchOptions{}, "status")
	must.NoError(t, err)
}

func (s *soakFixture) expectStopped(t *testing.T, app string, done <-chan error, want string) {
	t.Helper()
	err := must.Receive(t, 3*time.Minute, "the rollout ends", done)
	t.Log(err)
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got %v, want %q", err, want)
	}
	if got := s.generations(t.Context(), t, app); !slices.Equal(got, []int64{0, 1}) {
		t.Errorf("the clusters have generations %v", got)
	}
}
