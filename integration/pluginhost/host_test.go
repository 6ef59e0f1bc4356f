// Package pluginhost tests the plugin jar without a Clouddriver. Kork loads the jar into a host with Clouddriver's own
// JobExecutor. The kubectl command lines of Clouddriver 1.38 then go through the jar, bridge and agent to a cluster.
package pluginhost

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.yaml.in/yaml/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

func TestMain(m *testing.M) {
	// Idle connections to stopped servers are not goroutine leaks.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreTopFunction("net/http.(*persistConn).writeLoop"))
}

func TestPlugin_RunsInHost(t *testing.T) {
	bypassFile := filepath.Join(t.TempDir(), "bypass")
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		ConfigureAgent: addSecondAccount,
		Configure: func(config map[string]any) {
			configureBuiltInAccount(config)
			config["host"] = map[string]any{"bypass-executor-file": bypassFile}
		},
	})
	t.Run("carries every operation to the account's cluster", func(t *testing.T) { testOperations(t, env) })
	t.Run("leaves other commands to Clouddriver", func(t *testing.T) { testOtherCommands(t, env) })
	t.Run("loads added, changed and removed accounts", func(t *testing.T) { testAccountChanges(t, env) })
	t.Run("disables agent accounts if commands bypass it", func(t *testing.T) { testBypass(t, env, bypassFile) })
}

// testBypass restarts the host as a Clouddriver that does not use its JobExecutor for Kubernetes.
func testBypass(t *testing.T, env *testenv.Env, bypassFile string) {
	ctx := must.Context(t, 2*time.Minute)
	must.NoError(t, os.WriteFile(bypassFile, nil, 0o600))
	must.NoError(t, env.Stop(ctx, "clouddriver", 0, false))
	must.NoError(t, env.Start(ctx, "clouddriver", 0))
	text, err := scenario.AwaitFinding(ctx, env, "plugin-self-check", "fault")
	must.NoError(t, err)
	awaitAccounts(t, env, map[string]string{builtInAccount: ""})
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

// commandCase is one command. Its args are what follows the account's kubectlExecutable in the argument list of
// Clouddriver 1.38.
type commandCase struct {
	args, stdin string
	// want must be in the output, or in the error if wantErr is set.
	want    string
	wantErr bool
	// streamed is set for commands whose output Clouddriver reads as a stream.
	streamed bool
}

// commandCases cover each operation in docs/reference/operations.md. Later cases depend on earlier ones.
var commandCases = []commandCase{
	{args: "create -o json -f -", stdin: namespaceManifest, want: `"name":"shop"`},
	{args: "apply -o json -f -", stdin: deploymentManifest, want: `"kubectl.kubernetes.io/last-applied-configuration"`},
	{args: "apply --server-side=true --force-conflicts=true -o json -f -", stdin: configMapManifest("a"), want: `"key":"a"`},
	{args: "replace -o json -f -", stdin: configMapManifest("b"), want: `"key":"b"`},
	{
		args: "replace -o json -f -", stdin: strings.Replace(configMapManifest("b"), "settings", "missing", 1),
		want: "(NotFound)", wantErr: true,
	},
	{args: "--namespace=shop -o json get deployment web", want: `"name":"web"`},
	{args: "--namespace=shop -o json get deployment missing", want: "(NotFound)", wantErr: true},
	{args: "--namespace=shop -o json get deployment,replicaSet,configMap", want: `settings`, streamed: true},
	{args: "--namespace=shop -o json get deployment -l=app=other", want: `items`, streamed: true},
	{
		args: "--namespace=shop -o json get event --field-selector involvedObject.name=no,involvedObject.kind=Deployment",
		want: `items`, streamed: true,
	},
	{args: "--namespace=shop scale deployment/web --replicas=2", want: "deployment.apps/web scaled"},
	{
		args: `--namespace=shop patch deployment web --record --type strategic --patch {"metadata":{"labels":{"patched":"yes"}}}`,
		want: "deployment.apps/web patched",
	},
	{args: "--namespace=shop rollout pause deployment/web", want: "deployment.apps/web paused"},
	{args: "--namespace=shop rollout resume deployment/web", want: "deployment.apps/web resumed"},
	{args: "--namespace=shop rollout restart deployment/web", want: "deployment.apps/web restarted"},
	{args: "--namespace=shop rollout history deployment/web", want: "REVISION"},
	{
		args: "--namespace=shop rollout undo deployment/web --to-revision=99",
		want: "unable to find specified revision 99", wantErr: true,
	},
	{args: "--namespace=shop logs missing -c=web", want: `pods "missing" not found`, wantErr: true},
	{args: "--namespace=shop top po --containers", want: "Metrics API not available", wantErr: true},
	{args: "--namespace=shop delete deployment/web --ignore-not-found=true --cascade=foreground",
		want: `"web" deleted`},
	{args: "--namespace=shop delete deployment/missing --ignore-not-found=true", want: ""},
	{args: "--namespace=shop exec web -- sh", want: "exec", wantErr: true},
}

const namespaceManifest = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop"}}`

const deploymentManifest = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"shop"},
"spec":{"replicas":1,"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},
"spec":{"containers":[{"name":"web","image":"web:1","readinessProbe":{"tcpSocket":{"port":8080}}}]}}}}`

func configMapManifest(value string) string {
	return `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"shop"},` +
		`"data":{"key":"` + value + `"}}`
}

func testOperations(t *testing.T, env *testenv.Env) {
	executable := "agent://" + env.Clusters[0].Account
	for _, l := range commandCases {
		result, err := env.REST().RunJob(must.Context(t, time.Minute), testenv.Job{
			Command: append([]string{executable}, strings.Fields(l.args)...), Stdin: l.stdin, Streamed: l.streamed,
		})
		if err != nil {
			t.Errorf("%s: %v", l.args, err)
			continue
		}
		text, want := fmt.Sprint(result.Output), "SUCCESS"
		if l.wantErr {
			text, want = result.Error, "FAILURE"
		}
		if result.Result != want || !strings.Contains(text, l.want) || result.Killed {
			t.Errorf("%s\n%+v\nwant %s that says %q", l.args, result, want, l.want)
		}
	}
	// Check the effect in the cluster, not only the output.
	kube, err := env.Kube(0)
	must.NoError(t, err)
	settings, err := kube.CoreV1().ConfigMaps("shop").Get(t.Context(), "settings", metav1.GetOptions{})
	must.NoError(t, err)
	if settings.Data["key"] != "b" {
		t.Errorf("the ConfigMap has %v", settings.Data)
	}
}

func testOtherCommands(t *testing.T, env *testenv.Env) {
	result, err := env.REST().RunJob(must.Context(t, time.Minute),
		testenv.Job{Command: []string{"/bin/cat"}, Stdin: "as before"})
	must.NoError(t, err)
	if result.Result != "SUCCESS" || result.Output != "as before" {
		t.Errorf("%+v", result)
	}
	unserved := []string{"agent://nobody", "-o", "json", "get", "pod", "a"}
	result, err = env.REST().RunJob(must.Context(t, time.Minute), testenv.Job{Command: unserved})
	must.NoError(t, err)
	if result.Result != "FAILURE" || !strings.Contains(result.Error, `"nobody"`) {
		t.Errorf("an account that nobody serves: %+v", result)
	}
}

// secondAccount is another account of the agent.
const secondAccount = "second"

func addSecondAccount(config map[string]any) {
	kubernetes := config["kubernetes"].(map[string]any)
	all := kubernetes["accounts"].([]any)
	another := maps.Clone(all[0].(map[string]any))
	another["name"], another["environment"] = secondAccount, "staging"
	kubernetes["accounts"] = append(all, another)
}

// testAccountChanges changes the agent's configuration and waits until Clouddriver's credentials loader reflects each
// change.
func testAccountChanges(t *testing.T, env *testenv.Env) {
	content, err := os.ReadFile(env.Agents[0].Config)
	must.NoError(t, err)
	var config map[string]any
	must.NoError(t, yaml.Unmarshal(content, &config))
	kubernetes := config["kubernetes"].(map[string]any)
	all := kubernetes["accounts"].([]any)
	first, another := env.Clusters[0].Account, all[1].(map[string]any)

	awaitAccounts(t, env, map[string]string{builtInAccount: "", first: "", secondAccount: "staging"})
	another["environment"] = "production"
	writeAgentConfig(t, env, config)
	awaitAccounts(t, env, map[string]string{builtInAccount: "", first: "", secondAccount: "production"})
	kubernetes["accounts"] = all[:1]
	writeAgentConfig(t, env, config)
	awaitAccounts(t, env, map[string]string{builtInAccount: "", first: ""})
	kubernetes["accounts"] = all
	writeAgentConfig(t, env, config)
	awaitAccounts(t, env, map[string]string{builtInAccount: "", first: "", secondAccount: "production"})
}

// writeAgentConfig replaces the agent's configuration, which the agent reloads at run time.
func writeAgentConfig(t *testing.T, env *testenv.Env, config map[string]any) {
	t.Helper()
	content, err := yaml.Marshal(config)
	must.NoError(t, err)
	part := env.Agents[0].Config + ".part"
	must.NoError(t, os.WriteFile(part, content, 0o600))
	must.NoError(t, os.Rename(part, env.Agents[0].Config))
}

// awaitAccounts waits until the host has exactly these accounts, each with its environment.
func awaitAccounts(t *testing.T, env *testenv.Env, want map[string]string) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, 30*time.Second), func(ctx context.Context) error {
		var loaded []struct{ Name, Environment string }
		if err := env.REST().Get(ctx, "/credentials", &loaded); err != nil {
			return err
		}
		got := map[string]string{}
		for _, account := range loaded {
			got[account.Name] = account.Environment
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("accounts and their environments are %v, want %v", got, want)
		}
		return nil
	}))
}
