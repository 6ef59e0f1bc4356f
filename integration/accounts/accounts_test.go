// Package accounts tests how accounts are added through an agent's configuration, how their credentials change, and how
// they are removed. It uses a real Clouddriver, real clusters and a real Vault.
package accounts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestAccounts_FollowAgentConfig(t *testing.T) {
	t.Parallel()
	missing := testenv.CheckDocker(t.Context())
	if missing != nil {
		t.Logf("Vault is a process, not a container: %v", missing)
	}
	s := newFixture(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Clusters: 2, Vault: true,
		VaultContainer: missing == nil, Configure: func(config map[string]any) {
			addBrokenBuiltInAccounts(config)
			enableCleanup(config)
		}})
	// Store a kubeconfig with dedicated credentials for the second cluster in Vault.
	s.storeKubeconfig(1, "vaulted-one")
	file := s.accounts()[0]
	vaulted := map[string]any{"name": "vaulted",
		"kubeconfigFile": "encryptedFile:vault!e:secret!p:clusters/second!k:kubeconfig"}

	t.Run("an account whose kubeconfig is in Vault is added without a restart, and deploys", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		start := time.Now()
		s.writeAccounts(file, vaulted)
		must.NoError(t, s.awaitListed(ctx, "vaulted", true))
		t.Logf("in Clouddriver's list after %s", time.Since(start).Round(time.Millisecond))
		s.deployAndWait(ctx, "vaulted", 1, "one")
		t.Logf("deployed after %s", time.Since(start).Round(time.Millisecond))
	})
	t.Run("deploys continue after credentials are rotated in Vault", s.testCredentialRotation)
	t.Run("filters change while the account is connected", func(t *testing.T) { s.testFilterChange(t, file, vaulted) })
	t.Run("credentials switch to another cluster and back",
		func(t *testing.T) { s.testClusterChange(t, "vaulted") })
	t.Run("an invalid file is reported and the previous config stays", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, os.WriteFile(s.Agents[0].Config, []byte("kubernetes: {accounts: [{name: demo, kubeconfgFile: x"),
			0o600))
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			var state struct{ Problem string }
			if err := s.getFromAgent(ctx, 0, "/config", &state); err != nil {
				return err
			}
			if !strings.Contains(state.Problem, "invalid YAML") {
				return fmt.Errorf("problem %q", state.Problem)
			}
			return nil
		}))
		s.deployAndWait(ctx, "vaulted", 2, "three")
		must.NoError(t, s.awaitListed(ctx, "demo", true))
		s.writeAccounts(file, vaulted)
	})
	t.Run("bridge defaults reach a connected agent and restart only affected watches",
		s.testBridgeDefaults)
	t.Run("accounts remain after their agent exits", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		must.NoError(t, s.Stop(ctx, "agent", 0, false))
		// Once the account is no longer connected, the bridge has processed the agent's shutdown.
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			return s.checkState(ctx, "vaulted", func(state string) bool { return state != "connected" })
		}))
		names, err := s.REST().Accounts(ctx)
		must.NoError(t, err)
		if !slices.Contains(names, "vaulted") || !slices.Contains(names, "demo") {
			t.Errorf("accounts %v", names)
		}
		must.NoError(t, s.Start(ctx, "agent", 0))
		s.deployAndWait(ctx, "vaulted", 1, "four")
	})
	t.Run("removing an entry removes the account", func(t *testing.T) {
		ctx := must.Context(t, 2*time.Minute)
		start := time.Now()
		s.writeAccounts(file)
		must.NoError(t, s.awaitListed(ctx, "vaulted", false))
		t.Logf("out of Clouddriver's list after %s", time.Since(start).Round(time.Millisecond))
		must.NoError(t, s.awaitListed(ctx, "demo", true))
	})
	t.Run("another cluster's account name is rejected and reported", s.testNameConflict)
	t.Run("cleanup keeps all rows when Clouddriver starts without its bridge",
		func(t *testing.T) { s.testCleanupWithoutBridge(t, s.recordDeletions()) })
}

func (s *fixture) testBridgeDefaults(t *testing.T) {
	ctx := must.Context(t, time.Minute)
	file := filepath.Join(s.Dir(), "bridge-0", "fairlead-bridge.yml")
	config := readConfig(t, file)
	before := s.relistCounts(ctx)
	logOffset := len(readLog(t, s.Agents[0].Log))
	config["accounts"] = map[string]any{"policies": []any{map[string]any{"accounts": []any{"vault*"},
		"logLevel": "debug", "limits": map[string]any{"maxConcurrentOperations": 1, "requestsPerSecond": 50}}}}
	must.NoError(t, writeConfig(file, config))
	start := time.Now()
	must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
		if !strings.Contains(readLog(t, s.Agents[0].Log)[logOffset:], "applying account settings from the bridge") {
			return errors.New("the agent has not been told")
		}
		return nil
	}))
	t.Logf("the agent applied new limits %s after the bridge config changed",
		time.Since(start).Round(time.Millisecond))
	s.deployAndWait(ctx, "vaulted", 1, "limited")
	for watch, n := range s.relistCounts(ctx) {
		if n != before[watch] {
			t.Errorf("watch %s was listed %d times, before %d", watch, n, before[watch])
		}
	}
	config["cache"] = map[string]any{"policies": []any{map[string]any{"accounts": []any{"vault*"},
		"omitKinds": []any{"job"}}}}
	must.NoError(t, writeConfig(file, config))
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		live := s.watches(ctx)["vaulted"]["live"]
		if len(live) < 5 || slices.ContainsFunc(live, func(w watchStatus) bool { return w.Kind == "job" }) {
			return fmt.Errorf("watched are %v", live)
		}
		return nil
	}))
	for watch, n := range s.relistCounts(ctx) {
		if strings.HasPrefix(watch, "demo ") && n != before[watch] {
			t.Errorf("another account's watch %s was listed %d times, before %d", watch, n, before[watch])
		}
	}
}

func (s *fixture) testNameConflict(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	config := readConfig(t, s.Agents[1].Config)
	entry := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
	entry["name"] = "demo"
	must.NoError(t, writeConfig(s.Agents[1].Config, config))
	var message string
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		var accounts []struct {
			Config struct{ Name string }
			State  struct{ Error string }
		}
		if err := s.getFromAgent(ctx, 1, "/accounts", &accounts); err != nil {
			return err
		}
		for _, a := range accounts {
			if a.Config.Name == "demo" && strings.Contains(a.State.Error, "already belongs to a different cluster") {
				message = a.State.Error
				return nil
			}
		}
		return fmt.Errorf("the agent shows %+v", accounts)
	}))
	t.Log(message)
	must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
		log, err := os.ReadFile(s.Bridges[0].Log)
		if err == nil && !strings.Contains(string(log), "already belongs to a different cluster") {
			err = errors.New("the bridge's log does not say so")
		}
		return err
	}))
	// The name still refers to the first cluster.
	s.deployAndWait(ctx, "demo", 1, "first")
	kube, err := s.Kube(0)
	must.NoError(t, err)
	if _, err := kube.AppsV1().Deployments("accounts-demo").List(ctx, metav1.ListOptions{}); err != nil {
		t.Error(err)
	}
}

// addBrokenBuiltInAccounts adds two built-in accounts that do not work: one has no kubectl and the other has no
// kubeconfig.
func addBrokenBuiltInAccounts(config map[string]any) {
	kubernetes := config["kubernetes"].(map[string]any)
	accounts, _ := kubernetes["accounts"].([]any)
	kubernetes["accounts"] = append(accounts,
		map[string]any{"name": "aa-no-kubectl", "kubectlExecutable": "/nonexistent/kubectl",
			"kubeconfigFile": "/dev/null", "providerVersion": "V2"},
		map[string]any{"name": "aa-no-kubeconfig", "kubeconfigFile": "/nonexistent/kubeconfig",
			"providerVersion": "V2"})
}
