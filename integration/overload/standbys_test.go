package overload

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// startFakeClusters returns a function for each account that makes an agent serve it.
func startFakeClusters(t *testing.T, accounts ...string) map[string]func(map[string]any) {
	t.Helper()
	fleet, err := fakekube.New()
	must.NoError(t, err)
	ctx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- fleet.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		must.NoError(t, <-done)
	})

	configure := map[string]func(map[string]any){}
	for _, name := range accounts {
		kubeconfig, err := fleet.Add(name).Kubeconfig()
		must.NoError(t, err)
		file := filepath.Join(t.TempDir(), "kubeconfig")
		must.NoError(t, os.WriteFile(file, kubeconfig, 0o600))
		configure[name] = func(config map[string]any) {
			account := map[string]any{"name": name, "kubeconfigFile": file}
			config["kubernetes"].(map[string]any)["accounts"] = []any{account}
		}
	}
	return configure
}

func TestFullBridge_DisplacesStandbyForThirdAccount(t *testing.T) {
	serve := startFakeClusters(t, "a", "b", "c")
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, WithoutCluster: true, ConfigureAgent: serve["a"],
		ConfigureBridge: func(config map[string]any) { config["agents"].(map[string]any)["maximumSessions"] = 4 },
	})
	ctx := must.Context(t, 5*time.Minute)
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	awaitReplicas := func(want map[string]int) {
		t.Helper()
		must.Eventually(t, time.Minute, "the accounts have the expected replicas", func() bool {
			response, err := admin.ListAgents(ctx, connect.NewRequest(&adminv1.ListAgentsRequest{}))
			must.NoError(t, err)
			got := map[string]int{}
			for _, agent := range response.Msg.GetAgents() {
				for _, account := range agent.GetAccounts() {
					got[account]++
				}
			}
			return maps.Equal(got, want)
		})
	}
	join := func(account string) int {
		t.Helper()
		n, err := env.JoinConfiguredAgent(ctx, serve[account])
		must.NoError(t, err)
		return n
	}

	join("a")
	join("b")
	standbyOfB := join("b")
	awaitReplicas(map[string]int{"a": 2, "b": 2})

	join("c")
	awaitReplicas(map[string]int{"a": 1, "b": 2, "c": 1})

	// The displaced standby returns when there is room.
	must.NoError(t, env.Stop(ctx, "agent", standbyOfB, false))
	awaitReplicas(map[string]int{"a": 2, "b": 1, "c": 1})
}
