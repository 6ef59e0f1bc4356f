// Package pluginhost tries the plugin's jar where no Clouddriver is: kork loads it into a host with Clouddriver's own
// JobExecutor, and command lines as Clouddriver 1.38 gives them to kubectl go through jar, bridge and agent to a
// cluster.
package pluginhost

import (
	"context"
	"fmt"
	"maps"
	"os"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.yaml.in/yaml/v3"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

func TestMain(m *testing.M) {
	// Idle connections to servers that have ended are nobody's goroutines.
	goleak.VerifyTestMain(m, goleak.IgnoreTopFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreTopFunction("net/http.(*persistConn).writeLoop"))
}

func TestPlugin_RunsInHost(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		Configure: configureBuiltInAccount, ConfigureAgent: addSecondAccount,
	})
	t.Run("carries every operation to the account's cluster", func(t *testing.T) { testOperations(t, env) })
	t.Run("leaves other commands to Clouddriver", func(t *testing.T) { testOtherCommands(t, env) })
	t.Run("loads added, changed and removed accounts", func(t *testing.T) { testAccountChanges(t, env) })
}

// own is an account of Clouddriver's configuration.
const builtInAccount = "own"

func configureBuiltInAccount(config map[string]any) {
	account := map[string]any{"name": builtInAccount, "kubectlExecutable": "/bin/echo"}
	config["kubernetes"].(map[string]any)["accounts"] = []any{account}
}

// line is one step. Its words are what follows the account's kubectlExecutable in the argument list that Clouddriver
// 1.38 makes.
type commandCase struct {
	args, stdin string
	// says is in the output, or in the error if fails.
	want    string
	wantErr bool
	// streamed lines are those that Clouddriver reads as they come.
	streamed bool
}

// lines are one for each operation that docs/operations.md lists, in an order in which each has something to do.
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
"spec":{"containers":[{"name":"web","image":"web:1"}]}}}}`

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
	// The cluster has what the commands left, not only the texts.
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

// second is another account of the agent.
const secondAccount = "second"

func addSecondAccount(config map[string]any) {
	kubernetes := config["kubernetes"].(map[string]any)
	all := kubernetes["accounts"].([]any)
	another := maps.Clone(all[0].(map[string]any))
	another["name"], another["environment"] = secondAccount, "staging"
	kubernetes["accounts"] = append(all, another)
}

// accounts changes the agent's configuration and awaits what the loader of Clouddriver's credentials makes of it.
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

// write replaces the agent's configuration, which it follows while it runs.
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
