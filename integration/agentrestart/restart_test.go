// Package agentrestart checks the cost of an agent restart when nothing has changed, in network bytes and written rows.
package agentrestart

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

const (
	numAccounts = 20
	// maxRestartBytes is below the budget for 20 accounts of 5,000 objects, which is 1 KiB plus one byte per object, or
	// 101 kB. The cost does not depend on the objects, so these accounts have few. That also avoids the heartbeats of a
	// long list, and a restart takes 73 kB. make bench-cache measures with all objects.
	maxRestartBytes = 80_000
)

// The clusters are fakes (testenv/fakekube), but the counted traffic is between a real agent and a real bridge, over
// TLS.
func TestAgentRestart_SendsFewBytesAndWritesNoRows(t *testing.T) {
	fleet, err := fakekube.New()
	must.NoError(t, err)
	fleetCtx, stop := context.WithCancel(context.WithoutCancel(t.Context()))
	done := make(chan error, 1)
	go func() { done <- fleet.Run(fleetCtx) }()
	t.Cleanup(func() { stop(); must.NoError(t, <-done) })
	accountConfigs := createClusters(t, fleet)
	proxy := faultnet.Start(t)
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.NoClouddriver, WithoutCluster: true,
		ConfigureAgent: func(config map[string]any) {
			config["kubernetes"].(map[string]any)["accounts"] = accountConfigs
			to := config["clouddriver"].(map[string]any)
			to["grpc"] = proxy.Intercept(to["grpc"].(string))
		},
	})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	awaitLive(ctx, t, env)
	// Restart the bridge too: it caches the list of tables for a while, and the tables were created after it loaded
	// that list.
	must.NoError(t, env.Stop(ctx, "agent", 0, false))
	must.NoError(t, env.Restart(ctx, "bridge", 0, false))
	before, err := env.RowsChanged(ctx)
	must.NoError(t, err)
	upBefore, downBefore := proxy.Bytes()

	must.NoError(t, env.Start(ctx, "agent", 0))
	awaitLive(ctx, t, env)
	up, down := proxy.Bytes()
	transferred := up - upBefore + down - downBefore
	t.Logf("%d bytes between the agent and the bridge, both ways, TLS included", transferred)
	if transferred == 0 || transferred > maxRestartBytes {
		t.Errorf("%d bytes passed, %d are allowed", transferred, maxRestartBytes)
	}
	after, err := env.CacheRowsChanged(ctx)
	must.NoError(t, err)
	for table, n := range after {
		if written := n - before[table]; written != 0 && strings.HasPrefix(table, "cats_v1_") {
			t.Errorf("%s: %d rows were written", table, written)
		}
	}
}

// createClusters populates a cluster for each account and returns the accounts for the agent's configuration.
func createClusters(t *testing.T, fleet *fakekube.Fleet) (accountConfigs []any) {
	t.Helper()
	dir := t.TempDir()
	for i := range numAccounts {
		c := fleet.Add(fmt.Sprintf("fleet-%03d", i))
		c.Populate(fakekube.Population{Applications: 2, Pods: 17, Bytes: 4096})
		kubeconfig, err := c.Kubeconfig()
		must.NoError(t, err)
		file := filepath.Join(dir, c.Name+".kubeconfig")
		must.NoError(t, os.WriteFile(file, kubeconfig, 0o600))
		accountConfigs = append(accountConfigs, map[string]any{"name": c.Name, "kubeconfigFile": file})
	}
	return accountConfigs
}

// awaitLive waits until the rows of every account are in sync with its cluster.
func awaitLive(ctx context.Context, t *testing.T, env *testenv.Env) {
	t.Helper()
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	live := 0
	for live < numAccounts {
		response, err := admin.ListAccounts(ctx, connect.NewRequest(&adminv1.ListAccountsRequest{}))
		must.NoError(t, err)
		live = 0
		for _, a := range response.Msg.GetAccounts() {
			pending := a.GetState() != "connected" || len(a.GetKindsPending()) > 0
			for _, kind := range cats.DefaultTypes() {
				pending = pending || !slices.Contains(a.GetKindsLive(), string(kind))
			}
			if !pending {
				live++
			}
		}
		select {
		case <-ctx.Done():
			t.Fatalf("%d of %d accounts are up to date after all this time", live, numAccounts)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
