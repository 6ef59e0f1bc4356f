package accounts

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestGate_ServesAgentAccounts(t *testing.T) {
	t.Parallel()
	s := newFixture(t, testenv.Options{
		Cluster: testenv.EmbeddedCluster, WithoutKubectl: true, Gate: true,
		Configure: func(config map[string]any) {
			config["account"] = map[string]any{"storage.enabled": true, "storage.kubernetes.enabled": true}
		},
		ConfigureBridge: func(config map[string]any) {
			config["accounts"] = map[string]any{"groups": longGroups(),
				"dynamic": map[string]any{"scan": map[string]any{"stored": []string{"posted"}}}}
		},
	})
	ctx, gate := must.Context(t, 15*time.Minute), s.Gate.REST("alice")
	awaitAccount := func(name string, want bool) {
		t.Helper()
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			names, err := gate.Accounts(ctx)
			if err == nil && (slices.Contains(names, name) != want || len(names) <= longGroupCount) {
				err = fmt.Errorf("got %d accounts from Gate; want the groups, and %s listed: %t", len(names), name, want)
			}
			return err
		}))
	}
	awaitAccount("demo", true)

	// With the default limit, Gate lists the accounts, but Clouddriver and Orca reject its requests for the user.
	const namespace = "/manifests/demo/_/namespace%20default"
	awaitHeaderFinding(t, s.Env, "fault", "limit is 8192 bytes")
	requireStatus(t, gate.Get(ctx, namespace, nil), http.StatusBadRequest)
	requireStatus(t, gate.Get(ctx, "/applications/shop/pipelines", nil), http.StatusBadRequest)
	installHeaderLimit(t, s.Env, "clouddriver")
	installHeaderLimit(t, s.Env, "orca")
	awaitHeaderFinding(t, s.Env, "ok", "limit is 262144 bytes")
	must.NoError(t, gate.Get(ctx, namespace, nil))

	kubeconfig, err := testenv.ServiceAccountKubeconfig(ctx, s.Clusters[0].Kubeconfig, "posted")
	must.NoError(t, err)
	// Only an agent can serve this account, because its kubectl always fails.
	definition := map[string]any{"type": "kubernetes", "name": "posted", "kubeconfigContents": string(kubeconfig),
		"kubectlExecutable": "/bin/false"}
	must.NoError(t, gate.Do(ctx, http.MethodPost, "/credentials", definition, nil))
	awaitAccount("posted", true)
	deployThroughGate(ctx, t, gate, "posted")
	kube, err := s.Kube(0)
	must.NoError(t, err)
	_, err = kube.CoreV1().ConfigMaps("default").Get(ctx, "through-gate", metav1.GetOptions{})
	must.NoError(t, err)

	definition["environment"] = "staging"
	must.NoError(t, gate.Do(ctx, http.MethodPut, "/credentials", definition, nil))
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		var account struct{ Environment string }
		err := gate.Get(ctx, "/credentials/posted", &account)
		if err == nil && account.Environment != "staging" {
			err = fmt.Errorf("got environment %q, want staging", account.Environment)
		}
		return err
	}))
	must.NoError(t, gate.Do(ctx, http.MethodDelete, "/credentials/posted", nil, nil))
	awaitAccount("posted", false)
}

// deployThroughGate runs a pipeline that deploys the ConfigMap default/through-gate.
func deployThroughGate(ctx context.Context, t *testing.T, gate *testenv.REST, account string) {
	t.Helper()
	var started struct{ Ref string }
	must.NoError(t, gate.Do(ctx, http.MethodPost, "/pipelines/start", map[string]any{
		"application": "shop", "name": "deploy", "id": "deploy", "trigger": map[string]any{"type": "manual"},
		"stages": []any{map[string]any{
			"type": "deployManifest", "name": "deploy", "refId": "1", "account": account, "cloudProvider": "kubernetes",
			"source": "text", "moniker": map[string]any{"app": "shop"},
			"manifests": []any{map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{
				"name": "through-gate", "namespace": "default",
				"annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"},
			}}},
		}},
	}, &started))
	var execution struct {
		Status string
		Stages []struct{ Context struct{ Exception any } }
	}
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		err := gate.Get(ctx, started.Ref, &execution)
		if err == nil && (execution.Status == "NOT_STARTED" || execution.Status == "RUNNING") {
			err = fmt.Errorf("execution %s is %s", started.Ref, execution.Status)
		}
		return err
	}))
	if execution.Status != "SUCCEEDED" {
		t.Fatalf("execution %s: %+v", started.Ref, execution)
	}
}
