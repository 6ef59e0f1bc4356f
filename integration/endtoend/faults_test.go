package endtoend

import (
	"errors"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

func testFaults(t *testing.T, env *testenv.Env, s *scenario.Application) {
	t.Run("deploy of an unknown kind reports the kind", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		_, err := s.Deploy(ctx, map[string]any{"apiVersion": "example.com/v1", "kind": "Gizmo",
			"metadata": map[string]any{"name": "g", "namespace": s.Namespace}})
		wantTaskError(t, err, "no matches for kind", "Gizmo")
	})
	t.Run("deploy that the API server rejects reports the reason", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		bad := s.Manifests(1, "one")[1]
		bad["metadata"].(map[string]any)["name"] = "Not_A_Name"
		_, err := s.Deploy(ctx, bad)
		wantTaskError(t, err, "Not_A_Name", "invalid")
	})
	t.Run("deploy to an account that nobody serves", func(t *testing.T) {
		ctx := must.Context(t, time.Minute)
		other := *s
		other.Account = "nobody"
		_, err := other.Deploy(ctx, other.Manifests(1, "one")...)
		if err == nil || !strings.Contains(err.Error(), "nobody") {
			t.Errorf("error %v, want one that names the account", err)
		}
	})
	t.Run("deploy with a killed agent waits for its replacement", func(t *testing.T) {
		invariant.AtMostOnce(t)
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, env.Stop(ctx, "agent", 0, true))
		_, err := s.Views(ctx)
		must.NoError(t, err) // the cache stays readable while the agent is disconnected
		id, err := s.REST.PostOps(ctx, testenv.Deploy(s.Account, s.App, object{
			"apiVersion": "v1", "kind": "ServiceAccount",
			"metadata": object{"name": "made-while-away", "namespace": s.Namespace}}))
		must.NoError(t, err)
		must.NoError(t, env.Start(ctx, "agent", 0))
		_, err = s.REST.WaitTask(ctx, id)
		must.NoError(t, err)
		_, err = s.Kube.CoreV1().ServiceAccounts(s.Namespace).Get(ctx, "made-while-away", metav1.GetOptions{})
		must.NoError(t, err)
		awaitAttached(ctx, t, env, allKinds)
		expectWorking(ctx, t, s)
	})
	t.Run("Clouddriver that starts without its bridge keeps its accounts and recovers", func(t *testing.T) {
		ctx := must.Context(t, 4*time.Minute)
		must.NoError(t, env.Stop(ctx, "bridge", 0, true))
		must.NoError(t, env.Restart(ctx, "clouddriver", 0, true))
		names, err := env.REST().Accounts(ctx)
		must.NoError(t, err)
		if !strings.Contains(strings.Join(names, " "), s.Account) {
			t.Errorf("accounts are %v, want the last known one %q among them", names, s.Account)
		}
		must.NoError(t, env.Start(ctx, "bridge", 0))
		awaitAttached(ctx, t, env, 0)
		expectWorking(ctx, t, s)
	})
}

func wantTaskError(t *testing.T, err error, parts ...string) {
	t.Helper()
	var failed *scenario.TaskError
	if !errors.As(err, &failed) {
		t.Fatalf("error %v, want a failed task", err)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("task says %q, want %q in it", err.Error(), part)
		}
	}
}
