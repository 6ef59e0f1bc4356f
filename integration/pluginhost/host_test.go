// Package pluginhost tests what a real Clouddriver cannot show: the content of the plugin's jar, and its behavior in a
// Clouddriver that does not run kubectl through its JobExecutor.
package pluginhost

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

func TestMain(m *testing.M) {
	// Idle connections to stopped servers are not goroutine leaks.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreTopFunction("net/http.(*persistConn).writeLoop"))
}

func TestPlugin_DisablesAgentAccountsIfCommandsBypassIt(t *testing.T) {
	bypassFile := filepath.Join(t.TempDir(), "bypass")
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		Configure: func(config map[string]any) {
			configureBuiltInAccount(config)
			config["host"] = map[string]any{"bypass-executor-file": bypassFile}
		},
	})
	awaitAccounts(t, env, builtInAccount, env.Clusters[0].Account)

	ctx := must.Context(t, 2*time.Minute)
	must.NoError(t, os.WriteFile(bypassFile, nil, 0o600))
	must.NoError(t, env.Restart(ctx, "clouddriver", 0, false))
	text, err := scenario.AwaitFinding(ctx, env, "plugin-self-check", "fault")
	must.NoError(t, err)
	awaitAccounts(t, env, builtInAccount)
	const want = "does not pass Kubernetes commands to the plugin"
	var health struct{ Error string }
	must.NoError(t, env.REST().Get(ctx, "/health", &health))
	if !strings.Contains(health.Error, want) {
		t.Errorf("/health has the error %q, want %q", health.Error, want)
	}
	if !strings.Contains(text, want) {
		t.Errorf("the doctor reports %q, want %q", text, want)
	}
}

// builtInAccount is an account in Clouddriver's own configuration.
const builtInAccount = "own"

func configureBuiltInAccount(config map[string]any) {
	account := map[string]any{"name": builtInAccount, "kubectlExecutable": "/bin/echo"}
	config["kubernetes"].(map[string]any)["accounts"] = []any{account}
}

// awaitAccounts waits until the host has exactly these accounts.
func awaitAccounts(t *testing.T, env *testenv.Env, want ...string) {
	t.Helper()
	slices.Sort(want)
	must.NoError(t, testenv.Wait(must.Context(t, 30*time.Second), func(ctx context.Context) error {
		got, err := env.REST().Accounts(ctx)
		if err != nil {
			return err
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			return fmt.Errorf("the accounts are %v, want %v", got, want)
		}
		return nil
	}))
}
