package install

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// TestBridgePod_IsReadyOnlyAfterLoadingAccounts starts the sidecar while its database is unreachable, and evaluates its
// probes like the kubelet. The bridge must be live immediately, become ready once it has loaded the accounts, and stay
// ready when the database becomes unreachable again.
func TestBridgePod_IsReadyOnlyAfterLoadingAccounts(t *testing.T) {
	path := sidecarInstallPaths[slices.IndexFunc(sidecarInstallPaths, func(p installPath) bool {
		return p.name == "Operator"
	})]
	pod := newSpinnakerPod(t, path)
	database := testenv.MySQL(t)
	server := regexp.MustCompile(`tcp\(([^)]*)\)`).FindStringSubmatch(database.DSN)
	if server == nil {
		t.Fatal("no server in the DSN")
	}
	proxyAddr := fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))
	pod.Variables["FAIRLEAD_DATABASE_DSN"] = func(string) string {
		return strings.Replace(database.DSN, server[1], proxyAddr, 1)
	}
	pod.Variables["FAIRLEAD_DATABASE_PASSWORD_FILE"] = func(string) string { return "" }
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
	bridge, err := pod.Container("fairlead-bridge")
	must.NoError(t, err)

	alive := func(ctx context.Context) error { return pod.Probe(ctx, bridge, bridge.LivenessProbe) }
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), alive))
	// Wait for the first failed connection attempt.
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		if !strings.Contains(pod.log.String(), `"msg":"waiting","for":"database"`) {
			return errors.New("the bridge does not say that it waits for its database")
		}
		return nil
	}))
	if err := pod.Probe(t.Context(), bridge, bridge.ReadinessProbe); err == nil {
		t.Error("the pod is ready without ever having read its accounts")
	}
	must.NoError(t, alive(t.Context()))

	front := newBalancer(t, proxyAddr, server[1])
	ready := func(ctx context.Context) error { return pod.Probe(ctx, bridge, bridge.ReadinessProbe) }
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
		must.NoError(t, pod.checkBridgeReady(t.Context())) // Halyard gives sidecars no probes
		return
	}
	must.NoError(t, pod.bridgePod.Probe(t.Context(), bridge, bridge.ReadinessProbe))
}
