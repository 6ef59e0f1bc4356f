package dynamicaccounts

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/httpproxy"
)

type namesFixture struct {
	*importFixture

	cli string
}

// The built-in accounts use the first cluster, and whatever tries to take their names uses the second.
func TestBuiltInAccounts_KeepTheirCluster(t *testing.T) {
	ops := map[string]any{"READ": []string{"ops"}, "WRITE": []string{"ops"}}
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			s := &fixture{t: t, Env: testenv.UpForTest(t, testenv.Options{
				Clouddriver: version, Cluster: testenv.EmbeddedCluster, Clusters: 2, Stock: true,
				Configure: func(config map[string]any) {
					enableAccountStorage(config)
					accounts := config["kubernetes"].(map[string]any)["accounts"].([]any)
					accounts[len(accounts)-1].(map[string]any)["permissions"] = ops
				},
			})}
			program := testenv.Program(t, testenv.CLIProgram)
			ctx := must.Context(t, 10*time.Minute)
			s.reenroll(ctx, 1, "*")
			o := &namesFixture{&importFixture{s, s.kubeconfig(0, "taken")}, program}
			o.storeAccount(ctx, t, "prod", map[string]any{"permissions": ops})
			o.awaitServedBy(ctx, t, "prod", "kubectl")
			o.awaitOutput(ctx, t, "no account or group has the name of a built-in account", "doctor", "--all")

			const used = "already used by built-in account"
			names := []string{"own-inline", "prod"} // One is configured, and one is stored.
			o.declareInSecondCluster(t, map[string]any{}, names...)
			for _, name := range names {
				o.expectFailure(ctx, t, used, "group", "create", name, "--accounts", s.Clusters[1].Account)
				o.awaitOutput(ctx, t, `WRITE: ["ops"]`, "agent", "join", "--account", name, "--agent-address", "127.0.0.1:9091")
				o.awaitOutput(ctx, t, "does not match built-in account", "account", "show", name)
				o.expectDeployTo(ctx, t, name, 0)

				o.awaitOutput(ctx, t, "will move as soon as", "account", "allow-replacement", name)
				o.awaitOutput(ctx, t, "access to every user", "account", "show", name)
				o.expectDeployTo(ctx, t, name, 0)
			}
			o.declareInSecondCluster(t, ops, names...)
			for _, name := range names {
				o.awaitOutput(ctx, t, "the agent uses another cluster", "adopt", "--accounts", name)
				o.expectDeployTo(ctx, t, name, 0)

				o.awaitOutput(ctx, t, "will move as soon as", "account", "allow-replacement", name, "--approve",
					"cluster,defaultNamespace")
				o.awaitServedBy(ctx, t, name, "agent")
				o.expectDeployTo(ctx, t, name, 1)
			}
			o.awaitOutput(ctx, t, "on request: own-inline, prod", "doctor", "--all")

			stock := s.Clusters[0].StockAccount
			o.awaitOutput(ctx, t, " usable after ", "adopt", "--apply", "--accounts", stock, "--soak", "0s")
			o.awaitServedBy(ctx, t, stock, "agent")
			o.expectDeployTo(ctx, t, stock, 0)

			// A built-in account that is stored later does not take an agent's name.
			earlier := s.Clusters[1].Account
			must.NoError(t, o.REST().Do(ctx, "PUT", "/credentials", o.definition(earlier, nil), nil))
			o.awaitOutput(ctx, t, "without approval: "+earlier, "doctor")
			must.NoError(t, o.Restart(ctx, "clouddriver", 0, false))
			o.expectDeployTo(ctx, t, earlier, 1)
		})
	}
}

// runCLI returns the output of a command, with each run of whitespace replaced by one space.
func (o *namesFixture) runCLI(ctx context.Context, t *testing.T, arguments ...string) (string, error) {
	t.Helper()
	c := exec.CommandContext(ctx, o.cli, arguments...)
	c.Env = append(os.Environ(), "FAIRLEAD_BRIDGE="+o.Bridges[0].Admin,
		"FAIRLEAD_ADMIN_TOKEN_FILE="+o.Bridges[0].AdminTokenFile)
	out, err := c.CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " "), err
}

func (o *namesFixture) expectFailure(ctx context.Context, t *testing.T, want string, arguments ...string) {
	t.Helper()
	if out, err := o.runCLI(ctx, t, arguments...); err == nil || !strings.Contains(out, want) {
		t.Fatalf("%q: got %v, want a failure with %q: %s", arguments, err, want, out)
	}
}

func (o *namesFixture) awaitOutput(ctx context.Context, t *testing.T, want string, arguments ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		if out, _ := o.runCLI(ctx, t, arguments...); !strings.Contains(out, want) {
			return fmt.Errorf("%q does not print %q: %s", arguments, want, out)
		}
		return nil
	}))
}

// expectDeployTo deploys to an account, and checks which cluster receives the resource.
func (o *namesFixture) expectDeployTo(ctx context.Context, t *testing.T, account string, cluster int) {
	t.Helper()
	// Without Fiat, Clouddriver requires Gate's header for a restricted account.
	proxy := httpproxy.Start(t, httpproxy.Hooks{
		Request: func(w http.ResponseWriter, r *http.Request, next http.Handler) {
			r.Header.Set("X-Spinnaker-User", "ops-user")
			r.Header.Set("X-Spinnaker-Accounts", account)
			next.ServeHTTP(w, r)
		},
	}, o.Clouddriver.URL)
	task, _, err := (&testenv.REST{URL: proxy.URL}).Run(ctx, testenv.Deploy(account, "shop", map[string]any{
		"apiVersion": "v1", "kind": "ConfigMap",
		"metadata": map[string]any{"name": "by-" + account, "namespace": "default",
			"annotations": map[string]any{"strategy.spinnaker.io/versioned": "false"}}}))
	must.NoError(t, err)
	kube, err := o.Kube(cluster)
	must.NoError(t, err)
	if err := kube.CoreV1().ConfigMaps("default").Delete(ctx, "by-"+account, metav1.DeleteOptions{}); err != nil {
		t.Fatalf("the deploy to %s did not reach cluster %d: %v (deploy: %v)", account, cluster, err, task.Status)
	}
	t.Logf("the deploy to %s reached cluster %d", account, cluster)
}

// declareInSecondCluster makes the second agent declare the names in addition to its own account.
func (o *namesFixture) declareInSecondCluster(t *testing.T, permissions map[string]any, names ...string) {
	t.Helper()
	file := o.Agents[1].Config
	content, err := os.ReadFile(file)
	must.NoError(t, err)
	var config map[string]any
	must.NoError(t, yaml.Unmarshal(content, &config))
	kubernetes := config["kubernetes"].(map[string]any)
	accounts := kubernetes["accounts"].([]any)[:1]
	for _, name := range names {
		account := maps.Clone(accounts[0].(map[string]any))
		account["name"], account["permissions"] = name, permissions
		accounts = append(accounts, account)
	}
	kubernetes["accounts"] = accounts
	content, err = yaml.Marshal(config)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file+".part", content, 0o600))
	must.NoError(t, os.Rename(file+".part", file))
}
