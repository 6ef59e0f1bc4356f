package polling

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// splitFixture is a split deployment: two Clouddrivers on one Redis, each with its own bridge. Clouddriver 0 deploys
// and serves the views, and Clouddriver 1 caches. The application's agent is connected to bridge 0, so its polls are
// relayed. The agent of the second account is connected to bridge 1.
type splitFixture struct {
	*scenario.Application

	env *testenv.Env
	cli string
	// second is the same application in the second account.
	second *scenario.Application
}

func TestSplitClouddriver_OnRedis(t *testing.T) {
	f := newSplitFixture(t)
	if !t.Run("a deploy appears in the views of the Clouddriver that does not cache", f.testDeploy) {
		return
	}
	t.Run("a polled Secret reaches only Clouddriver, and only with full rows", f.testSecret)
	t.Run("both bridges report a failing poll until it is repaired", f.testFailingPoll)
	t.Run("the documented procedure clears a removed account", f.testRemovedAccount)
}

func newSplitFixture(t *testing.T) *splitFixture {
	env := testenv.UpForTest(t, testenv.Options{
		Cache: testenv.RedisCache, Database: testenv.PostgresDatabase, Cluster: testenv.EmbeddedCluster,
		Clouddrivers: 2, Bridges: 2, Clusters: 2, WithoutKubectl: true,
		ConfigureEach: func(n int, config map[string]any) {
			config["redis"].(map[string]any)["poll"] = shortPolls()
			config["kubernetes"].(map[string]any)["cache"] = map[string]any{"cacheAll": true}
			config["caching"] = map[string]any{"writeEnabled": n == 1}
		},
		// The most detailed logs are the most likely to contain a Secret.
		ConfigureBridge: func(config map[string]any) { config["log"].(map[string]any)["level"] = "debug" },
		ConfigureAgent:  func(config map[string]any) { config["logging"].(map[string]any)["level"] = "debug" },
	})
	newApplication := func(cluster int) *scenario.Application {
		kube, err := env.Kube(cluster)
		must.NoError(t, err)
		app := &scenario.Application{REST: env.REST(), Kube: kube, Account: env.Clusters[cluster].Account,
			App: "storefront", Namespace: namespace}
		must.NoError(t, app.EnsureNamespace(t.Context()))
		return app
	}
	return &splitFixture{env: env, cli: testenv.Program(t, testenv.CLIProgram), Application: newApplication(0),
		second: newApplication(1)}
}

func (f *splitFixture) testDeploy(t *testing.T) {
	ctx := must.Context(t, 4*time.Minute)
	apps := []*scenario.Application{f.Application, f.second}
	for _, app := range apps {
		_, err := app.Deploy(ctx, app.Manifests(2, "one")...)
		must.NoError(t, err)
	}
	for n, app := range apps {
		_, _, err := app.AwaitViews(ctx, scenario.Running(2))
		must.NoError(t, err)

		admin, err := f.env.Bridges[n].AdminClient()
		must.NoError(t, err)
		status, err := admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
		must.NoError(t, err)
		sessions := status.Msg.GetSessions()
		if len(sessions) != 1 || !slices.Equal(sessions[0].GetAccounts(), []string{app.Account}) {
			t.Errorf("bridge %d has the sessions %v, want one for %s", n, sessions, app.Account)
		}
	}
	for n := range f.env.Bridges {
		if problems := f.problems(ctx, t, n); len(problems) > 0 {
			t.Errorf("bridge %d has the problems %q", n, problems)
		}
		// Only the bridge of the caching Clouddriver polls. A kind that the cluster does not serve is no failure.
		var outcomes, want []string
		for _, match := range pollCounter.FindAllStringSubmatch(fetch(ctx, t, f.env.Bridges[n].Metrics), -1) {
			outcomes = append(outcomes, match[1])
		}
		if n == 1 {
			want = []string{"succeeded"}
		}
		if !slices.Equal(outcomes, want) {
			t.Errorf("bridge %d has polls with the outcomes %q, want %q", n, outcomes, want)
		}
	}
}

// pollCounter matches the counters that are not zero. It omits skipped polls, which occur while agents connect.
var pollCounter = regexp.MustCompile(`fairlead_bridge_polls_total\{outcome="(succeeded|denied|failed)"\} [1-9]`)

func (f *splitFixture) testSecret(t *testing.T) {
	const name, value = "storefront-login", "violet-anchor-9041-harbor-lantern"
	encoded := base64.StdEncoding.EncodeToString([]byte(value))
	ctx := must.Context(t, 3*time.Minute)
	_, err := f.Deploy(ctx, map[string]any{"apiVersion": "v1", "kind": "Secret",
		"metadata": map[string]any{"name": name, "namespace": namespace}, "data": map[string]any{"greeting": encoded}})
	must.NoError(t, err)
	count := func(text string) int {
		n, err := f.env.EvalInCacheRedis(ctx, countValuesScript, "kubernetes:secret:attributes:*"+name+"*", text)
		must.NoError(t, err)
		return n
	}
	must.Eventually(t, time.Minute, "the Secret is cached", func() bool { return count(name) == 1 })
	if count(encoded) != 0 {
		t.Error("the reduced Secret has its value")
	}
	must.NoError(t, f.env.SetCacheFields(0, "full"))
	must.Eventually(t, time.Minute, "the Secret is cached with its value", func() bool { return count(encoded) == 1 })

	texts := map[string]string{}
	for n, bridge := range f.env.Bridges {
		// The history is written in the background.
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			history, err := f.run(ctx, n, "operations", "list", "--limit", "1000", "-o", "json")
			if must.NoError(t, err); !strings.Contains(history, name) {
				return fmt.Errorf("the history does not have the deploy of the Secret: %s", history)
			}
			texts[fmt.Sprintf("the history of bridge %d", n)] = history
			return nil
		}))
		texts[fmt.Sprintf("the support bundle of bridge %d", n)] = f.supportBundle(ctx, t, n)
		texts[fmt.Sprintf("the metrics of bridge %d", n)] = fetch(ctx, t, bridge.Metrics)
		for _, file := range []string{bridge.Log, f.env.Agents[n].Log} {
			log, err := os.ReadFile(file)
			must.NoError(t, err)
			texts[file] = string(log)
		}
	}
	for source, text := range texts {
		if text == "" {
			t.Errorf("found nothing to search in %s", source)
		}
		if strings.Contains(text, value) || strings.Contains(text, encoded) {
			t.Errorf("found the value of the Secret in %s", source)
		}
	}
}

// The embedded cluster has no RBAC, so the fault is a revoked token. integration/monitoring tests a denial.
func (f *splitFixture) testFailingPoll(t *testing.T) {
	const serviceAccount = "fairlead-agent"
	ctx := must.Context(t, 4*time.Minute)
	must.NoError(t, f.Kube.CoreV1().ServiceAccounts(metav1.NamespaceSystem).Delete(ctx, serviceAccount,
		metav1.DeleteOptions{}))
	want := "polls fail for account " + f.Account + ": "
	for n := range f.env.Bridges {
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			if problems := f.problems(ctx, t, n); !strings.Contains(fmt.Sprint(problems), want) {
				return fmt.Errorf("bridge %d has the problems %q", n, problems)
			}
			return nil
		}))
		report, err := f.run(ctx, n, "doctor")
		if err == nil || !strings.Contains(strings.Join(strings.Fields(report), " "), want) {
			t.Errorf("the doctor of bridge %d returned the error %v and the report:\n%s", n, err, report)
		}
	}
	views, err := f.Views(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.Running(2)(views))

	kubeconfig, err := testenv.ServiceAccountKubeconfig(ctx, f.env.Clusters[0].Kubeconfig, serviceAccount)
	must.NoError(t, err)
	file := filepath.Join(filepath.Dir(f.env.Agents[0].Config), "kubeconfig")
	must.NoError(t, os.WriteFile(file+".part", kubeconfig, 0o600))
	must.NoError(t, os.Rename(file+".part", file))
	for n := range f.env.Bridges {
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			if problems := f.problems(ctx, t, n); len(problems) > 0 {
				return fmt.Errorf("bridge %d has the problems %q", n, problems)
			}
			return nil
		}))
		if report, err := f.run(ctx, n, "doctor"); err != nil || strings.Contains(report, "polls fail") {
			t.Errorf("the doctor of bridge %d returned the error %v and the report:\n%s", n, err, report)
		}
	}
}

// testRemovedAccount follows "Limits of polling mode" in docs/reference/databases.md.
func (f *splitFixture) testRemovedAccount(t *testing.T) {
	ctx := must.Context(t, 8*time.Minute)
	must.NoError(t, f.env.Stop(ctx, "agent", 1, false))
	_, err := f.run(ctx, 0, "account", "remove", f.second.Account, "--yes")
	must.NoError(t, err)
	for _, clouddriver := range f.env.Clouddrivers {
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			accounts, err := (&testenv.REST{URL: clouddriver.URL}).Accounts(ctx)
			if must.NoError(t, err); slices.Contains(accounts, f.second.Account) {
				return fmt.Errorf("Clouddriver has the accounts %q", accounts)
			}
			return nil
		}))
	}
	// The resources outlast a poll of the remaining account.
	must.NoError(t, f.ScaleDirectly(ctx, 3))
	_, _, err = f.AwaitViews(ctx, scenario.Running(3))
	must.NoError(t, err)
	views, err := f.second.Views(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.Running(2)(views))

	f.forEachClouddriver(t, func(n int) error { return f.env.Stop(ctx, "clouddriver", n, false) })
	_, err = f.env.EvalInCacheRedis(ctx, deleteKeysScript, "kubernetes:*")
	must.NoError(t, err)
	f.forEachClouddriver(t, func(n int) error { return f.env.Start(ctx, "clouddriver", n) })

	// The resources have not changed, so they return only if the procedure also deleted their hashes.
	_, _, err = f.AwaitViews(ctx, scenario.Running(3))
	must.NoError(t, err)
	views, err = f.second.Views(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.Deleted(views))
	keys, err := f.env.EvalInCacheRedis(ctx, countKeysScript, "*:"+f.second.Account+":*")
	if must.NoError(t, err); keys > 0 {
		t.Errorf("Redis has %d keys of the removed account", keys)
	}
}

// These Lua scripts process the keys that match the pattern ARGV[1].
const (
	countKeysScript  = `return #redis.call('KEYS', ARGV[1])`
	deleteKeysScript = `for _, key in ipairs(redis.call('KEYS', ARGV[1])) do redis.call('DEL', key) end return 0`
	// countValuesScript counts the values that contain ARGV[2].
	countValuesScript = `local n = 0
for _, key in ipairs(redis.call('KEYS', ARGV[1])) do
  if string.find(redis.call('GET', key), ARGV[2], 1, true) then n = n + 1 end
end
return n`
)

// forEachClouddriver runs action for all Clouddrivers concurrently.
func (f *splitFixture) forEachClouddriver(t *testing.T, action func(n int) error) {
	t.Helper()
	var group errgroup.Group
	for n := range f.env.Clouddrivers {
		group.Go(func() error { return action(n) })
	}
	must.NoError(t, group.Wait())
}

// run runs the CLI against bridge n and returns its standard output.
func (f *splitFixture) run(ctx context.Context, n int, arguments ...string) (string, error) {
	bridge := f.env.Bridges[n]
	output, err := exec.CommandContext(ctx, f.cli,
		append([]string{"--bridge", bridge.Admin, "--token-file", bridge.AdminTokenFile}, arguments...)...).Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		err = fmt.Errorf("fairlead %s: %w: %s", arguments[0], err, bytes.TrimSpace(exit.Stderr))
	}
	return string(output), err
}

// problems returns the problems that "fairlead status" prints for bridge n.
func (f *splitFixture) problems(ctx context.Context, t *testing.T, n int) (problems []string) {
	t.Helper()
	status, err := f.run(ctx, n, "status")
	must.NoError(t, err)
	for line := range strings.Lines(status) {
		if problem, found := strings.CutPrefix(line, "why "); found {
			problems = append(problems, strings.TrimSpace(problem))
		}
	}
	if len(problems) == 0 && !strings.Contains(strings.Join(strings.Fields(status), " "), "PROBLEMS none") {
		t.Fatalf("the status of bridge %d does not state its problems:\n%s", n, status)
	}
	return problems
}

// supportBundle returns the content of all files in a support bundle of bridge n.
func (f *splitFixture) supportBundle(ctx context.Context, t *testing.T, n int) string {
	t.Helper()
	bundle, err := f.run(ctx, n, "support-bundle", "-f", "-")
	must.NoError(t, err)
	uncompressed, err := gzip.NewReader(strings.NewReader(bundle))
	must.NoError(t, err)
	var content strings.Builder
	for archive := tar.NewReader(uncompressed); ; {
		_, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return content.String()
		}
		must.NoError(t, err)
		file, err := io.ReadAll(archive)
		must.NoError(t, err)
		content.Write(file)
	}
}

// fetch returns the body of a successful GET request.
func fetch(ctx context.Context, t *testing.T, url string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	must.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	must.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if must.NoError(t, err); response.StatusCode != http.StatusOK {
		t.Fatalf("GET %s: %s", url, response.Status)
	}
	return string(body)
}
