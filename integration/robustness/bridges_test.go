package robustness

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

func TestClouddriver_ReachesAgentOnAnotherBridge(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Clusters: 2, Bridges: 2,
		ConfigureBridge: func(config map[string]any) {
			agents := config["agents"].(map[string]any)
			agents["own"] = agents["address"]
			// On a busy machine, a killed bridge takes a while to restart before its agent can reconnect.
			config["operations"] = map[string]any{"agentWaitTimeout": "1m"}
		}})
	kube, err := env.Kube(1)
	must.NoError(t, err)
	// The second cluster's agent connects to the second bridge, and Clouddriver uses the first bridge.
	s := &scenario.Application{REST: env.REST(), Kube: kube, Account: env.Clusters[1].Account, App: "afar",
		Namespace: "shop-afar"}
	must.NoError(t, s.EnsureNamespace(t.Context()))

	t.Run("a deploy succeeds and appears in the cached views", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, awaitConnectedOnlyTo(ctx, env, s.Account, 1))
		took, err := s.Deploy(ctx, s.Manifests(2, "one")...)
		must.NoError(t, err)
		_, cacheLag, err := s.AwaitViews(ctx, scenario.Running(2))
		must.NoError(t, err)
		t.Logf("deploy %s, shown %s later", took, cacheLag)
		// The second deploy reuses the open relay.
		took, err = s.Deploy(ctx, s.Manifests(3, "two")...)
		must.NoError(t, err)
		_, _, err = s.AwaitViews(ctx, scenario.Running(3))
		must.NoError(t, err)
		t.Logf("second deploy %s", took)
	})
	t.Run("a stopping bridge redirects its agent", func(t *testing.T) {
		ctx := must.Context(t, 3*time.Minute)
		must.NoError(t, awaitConnectedOnlyTo(ctx, env, s.Account, 1))
		// The agent is configured with only this bridge, which stays down.
		must.NoError(t, env.Stop(ctx, "bridge", 1, false))
		_, err := s.Deploy(ctx, s.Manifests(2, "four")...)
		must.NoError(t, err)
		_, _, err = s.AwaitViews(ctx, scenario.Running(2))
		must.NoError(t, err)
		must.NoError(t, env.Start(ctx, "bridge", 1))
		must.NoError(t, awaitConnectedOnlyTo(ctx, env, s.Account, 0))
	})
	t.Run("the CA is rotated",
		func(t *testing.T) { testCARotation(t, env, s) })
}

// testCARotation follows the procedure in docs/guides/security.md#rotate-the-ca and deploys after each step.
func testCARotation(t *testing.T, env *testenv.Env, s *scenario.Application) {
	ctx := must.Context(t, 5*time.Minute)
	runStep := func(step string) *adminv1.ReplaceAuthorityResponse {
		t.Helper()
		client, err := env.Bridges[0].AdminClient()
		must.NoError(t, err)
		response, err := client.ReplaceAuthority(ctx, connect.NewRequest(&adminv1.ReplaceAuthorityRequest{Step: step}))
		must.NoError(t, err)
		return response.Msg
	}
	deployAndWait := func(replicas int) {
		t.Helper()
		_, err := s.Deploy(ctx, s.Manifests(replicas, fmt.Sprint(replicas))...)
		must.NoError(t, err)
		_, _, err = s.AwaitViews(ctx, scenario.Running(replicas))
		must.NoError(t, err)
	}
	prepared := runStep("prepare")
	for n, agent := range env.Agents {
		content, err := os.ReadFile(agent.Config)
		must.NoError(t, err)
		both := strings.Replace(string(content), prepared.GetPin(), prepared.GetPin()+","+prepared.GetNextPin(), 1)
		must.NoError(t, os.WriteFile(agent.Config, []byte(both), 0o600))
		must.NoError(t, env.Restart(ctx, "agent", n, false))
	}
	deployAndWait(3)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		client, err := env.Bridges[1].AdminClient()
		if err == nil { // The step is rejected until all bridges have loaded the next CA.
			_, err = client.ReplaceAuthority(ctx, connect.NewRequest(&adminv1.ReplaceAuthorityRequest{Step: "replace"}))
		}
		return err
	}))
	// Running and restarted bridges must trust each other and the agents.
	deployAndWait(2)
	must.NoError(t, env.Restart(ctx, "bridge", 1, false))
	must.NoError(t, env.Restart(ctx, "agent", 1, false))
	deployAndWait(1)
	if current := runStep(""); current.GetPin() != prepared.GetNextPin() || len(current.GetFormerPins()) != 1 {
		t.Errorf("active pin is %s, want %s; previous pins: %s", current.GetPin(), prepared.GetNextPin(), current.GetFormerPins())
	}
}

// awaitConnectedOnlyTo waits until the account is connected to the given bridge and to no other bridge.
func awaitConnectedOnlyTo(ctx context.Context, env *testenv.Env, account string, bridge int) error {
	return testenv.Wait(ctx, func(ctx context.Context) error {
		for n := range env.Bridges {
			client, err := env.Bridges[n].AdminClient()
			if err != nil {
				return err
			}
			status, err := client.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
			if err != nil {
				return err
			}
			connected := slices.ContainsFunc(status.Msg.GetSessions(), func(s *adminv1.Session) bool {
				return slices.Contains(s.GetAccounts(), account)
			})
			if connected != (n == bridge) {
				return fmt.Errorf("account %s at bridge %d: %v", account, n, connected)
			}
		}
		return nil
	})
}
