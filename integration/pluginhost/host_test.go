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

func TestPluginInAHostThatBootsItAsClouddriverDoes(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: testenv.PluginHost, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
		Configure: ownAccount, ConfigureAgent: secondAccount,
	})
	t.Run("carries every operation to the account's cluster", func(t *testing.T) { operations(t, env) })
	t.Run("leaves other commands to Clouddriver", func(t *testing.T) { others(t, env) })
	t.Run("loads added, changed and removed accounts", func(t *testing.T) { accounts(t, env) })
}

// own is an account of Clouddriver's configuration.
const own = "own"

func ownAccount(config map[string]any) {
	account := map[string]any{"name": own, "kubectlExecutable": "/bin/echo"}
	config["kubernetes"].(map[string]any)["accounts"] = []any{account}
}

// line is one step. Its words are what follows the account's kubectlExecutable in the argument list that Clouddriver
// 1.38 makes.
type line struct {
	words, stdin string
	// says is in the output, or in the error if fails.
	says  string
	fails bool
	// streamed lines are those that Clouddriver reads as they come.
	streamed bool
}

// lines are one for each operation that docs/operations.md lists, in an order in which each has something to do.
var lines = []line{
	{words: "create -o json -f -", stdin: namespace, says: `"name":"shop"`},
	{words: "apply -o json -f -", stdin: deployment, says: `"kubectl.kubernetes.io/last-applied-configuration"`},
	{words: "apply --server-side=true --force-conflicts=true -o json -f -", stdin: settings("a"), says: `"key":"a"`},
	{words: "replace -o json -f -", stdin: settings("b"), says: `"key":"b"`},
	{
		words: "replace -o json -f -", stdin: strings.Replace(settings("b"), "settings", "missing", 1),
		says: "(NotFound)", fails: true,
	},
	{words: "--namespace=shop -o json get deployment web", says: `"name":"web"`},
	{words: "--namespace=shop -o json get deployment missing", says: "(NotFound)", fails: true},
	{words: "--namespace=shop -o json get deployment,replicaSet,configMap", says: `settings`, streamed: true},
	{words: "--namespace=shop -o json get deployment -l=app=other", says: `items`, streamed: true},
	{
		words: "--namespace=shop -o json get event --field-selector involvedObject.name=no,involvedObject.kind=Deployment",
		says:  `items`, streamed: true,
	},
	{words: "--namespace=shop scale deployment/web --replicas=2", says: "deployment.apps/web scaled"},
	{
		words: `--namespace=shop patch deployment web --record --type strategic --patch {"metadata":{"labels":{"patched":"yes"}}}`,
		says:  "deployment.apps/web patched",
	},
	{words: "--namespace=shop rollout pause deployment/web", says: "deployment.apps/web paused"},
	{words: "--namespace=shop rollout resume deployment/web", says: "deployment.apps/web resumed"},
	{words: "--namespace=shop rollout restart deployment/web", says: "deployment.apps/web restarted"},
	{words: "--namespace=shop rollout history deployment/web", says: "REVISION"},
	{
		words: "--namespace=shop rollout undo deployment/web --to-revision=99",
		says:  "unable to find specified revision 99", fails: true,
	},
	{words: "--namespace=shop logs missing -c=web", says: `pods "missing" not found`, fails: true},
	{words: "--namespace=shop top po --containers", says: "Metrics API not available", fails: true},
	{words: "--namespace=shop delete deployment/web --ignore-not-found=true --cascade=foreground",
		says: `"web" deleted`},
	{words: "--namespace=shop delete deployment/missing --ignore-not-found=true", says: ""},
	{words: "--namespace=shop exec web -- sh", says: "exec", fails: true},
}

const namespace = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"shop"}}`

const deployment = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"shop"},
"spec":{"replicas":1,"selector":{"matchLabels":{"app":"web"}},"template":{"metadata":{"labels":{"app":"web"}},
"spec":{"containers":[{"name":"web","image":"web:1"}]}}}}`

func settings(value string) string {
	return `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"settings","namespace":"shop"},` +
		`"data":{"key":"` + value + `"}}`
}

func operations(t *testing.T, env *testenv.Env) {
	executable := "agent://" + env.Clusters[0].Account
	for _, l := range lines {
		result, err := env.REST().RunJob(must.Context(t, time.Minute), testenv.Job{
			Command: append([]string{executable}, strings.Fields(l.words)...), Stdin: l.stdin, Streamed: l.streamed,
		})
		if err != nil {
			t.Errorf("%s: %v", l.words, err)
			continue
		}
		text, want := fmt.Sprint(result.Output), "SUCCESS"
		if l.fails {
			text, want = result.Error, "FAILURE"
		}
		if result.Result != want || !strings.Contains(text, l.says) || result.Killed {
			t.Errorf("%s\n%+v\nwant %s that says %q", l.words, result, want, l.says)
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

func others(t *testing.T, env *testenv.Env) {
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
const second = "second"

func secondAccount(config map[string]any) {
	kubernetes := config["kubernetes"].(map[string]any)
	all := kubernetes["accounts"].([]any)
	another := maps.Clone(all[0].(map[string]any))
	another["name"], another["environment"] = second, "staging"
	kubernetes["accounts"] = append(all, another)
}

// accounts changes the agent's configuration and awaits what the loader of Clouddriver's credentials makes of it.
func accounts(t *testing.T, env *testenv.Env) {
	content, err := os.ReadFile(env.Agents[0].Config)
	must.NoError(t, err)
	var config map[string]any
	must.NoError(t, yaml.Unmarshal(content, &config))
	kubernetes := config["kubernetes"].(map[string]any)
	all := kubernetes["accounts"].([]any)
	first, another := env.Clusters[0].Account, all[1].(map[string]any)

	awaitAccounts(t, env, map[string]string{own: "", first: "", second: "staging"})
	another["environment"] = "production"
	write(t, env, config)
	awaitAccounts(t, env, map[string]string{own: "", first: "", second: "production"})
	kubernetes["accounts"] = all[:1]
	write(t, env, config)
	awaitAccounts(t, env, map[string]string{own: "", first: ""})
	kubernetes["accounts"] = all
	write(t, env, config)
	awaitAccounts(t, env, map[string]string{own: "", first: "", second: "production"})
}

// write replaces the agent's configuration, which it follows while it runs.
func write(t *testing.T, env *testenv.Env, config map[string]any) {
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
