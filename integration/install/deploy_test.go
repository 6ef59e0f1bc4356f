package install

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

var environment = flag.String("env", "process", "where the pods of the install paths run: process or container")

// versionsByPath returns the Clouddriver versions to test for each install path. By default, each path runs with one
// version. The full matrix runs every path with every version.
func versionsByPath() map[string][]string {
	versions := testenv.Versions()
	oldest, newest := versions[0], versions[len(versions)-1]
	if matrix.Full() {
		all := map[string][]string{}
		for _, p := range append(slices.Clone(sidecarInstallPaths), standaloneInstallPath) {
			all[p.name] = versions
		}
		return all
	}
	return map[string][]string{"Halyard": {oldest}, "Operator": {oldest}, "spinnaker-kustomize": {newest},
		standaloneInstallPath.name: {newest}}
}

// rbacEnforcedPath is the install path that runs with a full control plane, where agents have only the permissions that
// their manifests grant.
const rbacEnforcedPath = "spinnaker-kustomize"

// agentModes lists the ways to run an agent. Each is named after the directory of its kustomization.
var agentModes = []string{"agent", "infrastructure", "spinnaker-service"}

// TestDeploy_EachInstallPathAndMode deploys to agents in all three modes, through a Clouddriver and a bridge that are
// configured by each install path.
func TestDeploy_EachInstallPathAndMode(t *testing.T) {
	// took includes the deploys and the setup of their environments, but not the additional subtests.
	var took time.Duration
	if *environment == "container" {
		requireImages(t)
		t.Cleanup(func() { checkNoLeftovers(t) })
	}
	pathVersions := versionsByPath()
	uninstalled := matrix.Select(t, []string{"Halyard", "Operator", "spinnaker-kustomize"})
	var table deployResults
	var clouddrivers int
	for _, path := range append(slices.Clone(sidecarInstallPaths), standaloneInstallPath) {
		for _, version := range pathVersions[path.name] {
			clouddrivers++
			t.Run(path.name+" "+version, func(t *testing.T) {
				pathStarted := time.Now()
				add := func(mode string, m deployResult) {
					m.path, m.version, m.mode = path.name, version, mode
					table = append(table, m)
					if mode == agentModes[len(agentModes)-1] {
						took += time.Since(pathStarted)
					}
				}
				if *environment == "container" {
					runInContainers(t, path, version, add)
					return
				}
				pod := newSpinnakerPod(t, path)
				cluster := testenv.EmbeddedCluster
				if path.name == rbacEnforcedPath {
					cluster = testenv.FullCluster
				}
				env := pod.startEnv(version, cluster)
				x := newFixture(t, env, pod.bridge)
				t.Run("before any agent", func(t *testing.T) { x.testReadyWithoutAgents(t, pod) })
				t.Run("large request header", x.acceptsLargeHeader)
				t.Run("config reload", func(t *testing.T) { testConfigReload(t, pod) })
				for _, mode := range agentModes {
					t.Run(mode, func(inner *testing.T) { add(mode, x.deployInMode(inner, t, mode)) })
				}
				if path.bridges != nil {
					return // standalone bridges do not stop with Clouddriver
				}
				t.Run("pod lifecycle", func(t *testing.T) { x.testPodLifecycle(t, pod) })
				if slices.Contains(uninstalled, path.name) {
					t.Run("uninstall", func(t *testing.T) { x.testUninstall(t, pod) })
				}
			})
		}
	}
	table.check(t)
	t.Logf("%d main jobs in %d Clouddrivers took %s, environments included", len(table), clouddrivers,
		took.Round(time.Second))
}

// acceptsLargeHeader sends Clouddriver the header that Gate sends for a user with 5,000 accounts.
func (x *fixture) acceptsLargeHeader(t *testing.T) {
	request, err := http.NewRequestWithContext(must.Context(t, time.Minute), http.MethodGet,
		x.env.Clouddriver.URL+"/credentials", nil)
	must.NoError(t, err)
	request.Header.Set("X-SPINNAKER-ACCOUNTS", strings.Repeat("prod-eu-1234,", 5000))
	response, err := http.DefaultClient.Do(request)
	must.NoError(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("Clouddriver answered %s", response.Status)
	}
}

// testConfigReload adds an account policy to the bridge's ConfigMap and waits until the bridge has reloaded it. Later
// deploys run under that policy.
func testConfigReload(t *testing.T, pod *spinnakerPod) {
	p := *pod.bridgePod
	p.Spec.Volumes = slices.DeleteFunc(slices.Clone(p.Spec.Volumes), func(v corev1.Volume) bool {
		return v.ConfigMap == nil || v.ConfigMap.Name != "fairlead-bridge-config"
	})
	p.Edit = func(name string, content []byte) ([]byte, error) {
		if name == "fairlead-bridge.yml" {
			content = append(content, "accounts:\n  policies:\n    - {accounts: [\"*\"], logLevel: debug}\n"...)
		}
		return content, nil
	}
	must.NoError(t, p.Prepare())
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		if !strings.Contains(pod.log.String(), "account policies reloaded") {
			return errors.New("the bridge does not follow its file")
		}
		return nil
	}))
}

func newFixture(t *testing.T, env *testenv.Env, bridge testenv.Bridge) *fixture {
	t.Helper()
	x := &fixture{env: env, bridge: bridge}
	var err error
	x.kube, err = env.Kube(0)
	must.NoError(t, err)
	x.admin, err = bridge.AdminClient()
	must.NoError(t, err)
	return x
}

// deployInMode starts the agent for a mode and deploys through it. The agent runs until the test outer ends.
func (x *fixture) deployInMode(t, outer *testing.T, mode string) deployResult {
	t.Helper()
	account := "by-" + mode
	if mode == "infrastructure" {
		// Connect through a load balancer, like an agent outside Spinnaker's cluster.
		direct := x.bridge.Agents
		front := newBalancer(outer, "127.0.0.1:0", direct)
		x.bridge.Agents = front.Addr().String()
		defer func() {
			x.bridge.Agents = direct
			if front.accepted.Load() == 0 {
				t.Error("the agent did not come through the load balancer")
			}
		}()
	}
	all := renderObjects(t, func() ([]byte, error) { return buildAgentKustomization(t, x, mode, account) })
	if mode == "agent" {
		x.apply(t, all) // creates the service account and RBAC
	}
	d := deploymentOf(t, all, "fairlead-agent")
	newAgentPod(outer, x.env, all, d.Spec.Template, d.Namespace).run()
	return x.deployAndWait(t, account)
}

// deployAndWait deploys to an account and waits until the cached views show the result.
func (x *fixture) deployAndWait(t *testing.T, account string) deployResult {
	t.Helper()
	s := x.newStory(t, account)
	ctx := must.Context(t, 2*time.Minute)
	views := x.views
	if views == nil {
		views = s.REST
	}
	for _, rest := range []*testenv.REST{s.REST, views} {
		// Clouddriver lists the account only after the plugin has been notified.
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			names, err := rest.Accounts(ctx)
			if err == nil && !slices.Contains(names, account) {
				err = fmt.Errorf("Clouddriver's accounts are %v", names)
			}
			return err
		}))
	}
	deployed, err := s.Deploy(ctx, s.Manifests(2, "one")...)
	must.NoError(t, err)
	s.REST = views
	_, viewed, err := s.AwaitViews(ctx, scenario.Running(2))
	must.NoError(t, err)
	return deployResult{deployTime: deployed, cacheLag: viewed}
}

func (x *fixture) newStory(t *testing.T, account string) *scenario.Application {
	t.Helper()
	app := strings.ReplaceAll(account, "-", "")
	s := &scenario.Application{REST: x.env.REST(), Kube: x.kube, Account: account, App: app, Namespace: "shop-" + app}
	must.NoError(t, s.EnsureNamespace(t.Context()))
	return s
}

// testPodLifecycle checks the sidecar during a database outage and while the pod terminates.
func (x *fixture) testPodLifecycle(t *testing.T, pod *spinnakerPod) {
	bridge, err := pod.Container("fairlead-bridge")
	must.NoError(t, err)
	if bridge.ReadinessProbe != nil || bridge.LivenessProbe != nil {
		t.Error("the sidecar has a probe, which can make Clouddriver's pod unready")
	}
	ready := func(what string) {
		t.Helper()
		if err := pod.checkBridgeReady(t.Context()); err != nil {
			t.Errorf("%s: the bridge is not ready: %v", what, err)
		}
	}
	ready("when all is well")

	must.NoError(t, x.env.Stop(t.Context(), "mysql", 0, true))
	ready("without its database")
	a := kubectl(t, x.bridge, "by-agent", "", "-o", "json", "get", "pod", "--namespace", "shop-byagent")
	if a.code != 0 {
		t.Errorf("without the database, a command exited with %d: %s", a.code, a.stderr)
	}
	must.NoError(t, x.env.Start(t.Context(), "mysql", 0))
	s := x.newStory(t, "by-agent")
	// Retry, because Clouddriver's pool detects its broken connections one at a time.
	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(ctx context.Context) error {
		_, err := s.Deploy(ctx, s.Manifests(2, "two")...)
		return err
	}))

	// The kubelet signals all containers at the same time. The bridge must keep running while Clouddriver finishes its
	// tasks.
	pod.stopBridge()
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		if !strings.Contains(pod.log.String(), "waiting for Clouddriver to finish its tasks") {
			return errors.New("the bridge has not heard that it is to stop")
		}
		return nil
	}))
	_, err = s.Deploy(must.Context(t, 2*time.Minute), s.Manifests(3, "three")...)
	must.NoError(t, err)
	ready("while it waits for Clouddriver")
	select {
	case err := <-pod.bridgeExited:
		t.Fatalf("the bridge exited before Clouddriver: %v", err)
	default:
	}
	must.NoError(t, x.env.Stop(t.Context(), "clouddriver", 0, false))
	select {
	case err := <-pod.bridgeExited:
		pod.bridgeExited <- err
		if err != nil {
			t.Errorf("the bridge exited with %v", err)
		}
	case <-time.After(2 * time.Minute):
		t.Error("Clouddriver is gone, and the bridge is not")
	}
}
