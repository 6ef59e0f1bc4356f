package install

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// TestBridgePod_IsReadyOnlyAfterLoadingAccounts starts a standalone bridge while its database is unreachable, and
// evaluates its probes like the kubelet. The bridge must be live immediately, become ready once it has loaded the
// accounts, and stay ready when the database becomes unreachable again.
func TestBridgePod_IsReadyOnlyAfterLoadingAccounts(t *testing.T) {
	pod := newSpinnakerPod(t, standaloneInstallPath)
	database := testenv.MySQL(t)
	server := regexp.MustCompile(`tcp\(([^)]*)\)`).FindStringSubmatch(database.DSN)
	if server == nil {
		t.Fatal("no server in the DSN")
	}
	proxyAddr := fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))
	pod.bridgePod.Variables["FAIRLEAD_DATABASE_DSN"] = func(string) string {
		return strings.Replace(database.DSN, server[1], proxyAddr, 1)
	}
	pod.bridgePod.Variables["FAIRLEAD_DATABASE_PASSWORD_FILE"] = func(string) string { return "" }
	must.NoError(t, pod.startBridge())
	t.Cleanup(func() {
		pod.stopBridge()
		if err := <-pod.bridgeExited; err != nil {
			t.Error(err)
		}
		if t.Failed() {
			t.Logf("end of the bridge's log:\n%s", tail(pod.log.String()))
		}
	})
	bridge, err := pod.bridgePod.Container("fairlead-bridge")
	must.NoError(t, err)

	alive := func(ctx context.Context) error { return pod.bridgePod.Probe(ctx, bridge, bridge.LivenessProbe) }
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), alive))
	// Wait for the first failed connection attempt.
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		if !strings.Contains(pod.log.String(), `"msg":"waiting","for":"database"`) {
			return errors.New("the bridge does not say that it waits for its database")
		}
		return nil
	}))
	if err := pod.bridgePod.Probe(t.Context(), bridge, bridge.ReadinessProbe); err == nil {
		t.Error("the pod is ready without ever having read its accounts")
	}
	must.NoError(t, alive(t.Context()))

	front := newBalancer(t, proxyAddr, server[1])
	ready := func(ctx context.Context) error { return pod.bridgePod.Probe(ctx, bridge, bridge.ReadinessProbe) }
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), ready))
	testConfigReload(t, pod)
	must.NoError(t, front.Close())
	must.NoError(t, errors.Join(ready(t.Context()), alive(t.Context())))
}

// testReadyWithoutAgents checks that the pod is ready before any agent has connected.
func (x *fixture) testReadyWithoutAgents(t *testing.T, pod *spinnakerPod) {
	if names := accountNames(t, x.admin); len(names) > 0 {
		t.Errorf("accounts %v", names)
	}
	// Clouddriver becomes healthy about ten seconds after it starts serving.
	healthy := func(ctx context.Context) error { return x.env.REST().Get(ctx, "/health", nil) }
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), healthy))
	bridge, err := pod.bridgePod.Container("fairlead-bridge")
	must.NoError(t, err)
	if bridge.ReadinessProbe == nil {
		must.NoError(t, pod.checkBridgeReady(t.Context())) // Sidecars have no probes.
		return
	}
	must.NoError(t, pod.bridgePod.Probe(t.Context(), bridge, bridge.ReadinessProbe))
}
