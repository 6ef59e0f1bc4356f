package install

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	fleetGroup       = "edge"
	fleetApplication = "shop"
	// permanentMember is a simulated cluster that always has the group's release.
	permanentMember = "edge-0"

	firstAgentVersion  = release.Version + "-dev.20260101000000-g0123456789ab"
	secondAgentVersion = release.Version + "-dev.20260102000000-gba9876543210"

	lifecycleStepTimeout = 5 * time.Minute
)

// fleet is a Spinnaker whose bridge has the guide's policy and group.
type fleet struct {
	*fixture

	token, pin string
	// agents has the agent's program for each version.
	agents map[string]string
}

// TestLifecycle_OnNode takes a cluster through the guide with each tool, and runs a pipeline after each step. Each
// cluster is a new node. Spinnaker and the bridge are local processes.
func TestLifecycle_OnNode(t *testing.T) {
	if os.Getenv(testenv.KubeconfigVariable) != "" {
		t.Skip("needs sandbox: the test creates and destroys clusters, so it cannot use a provided one")
	}
	f := newFleet(t)
	t.Run("template", func(t *testing.T) { f.testLifecycle(t, "edge-template", newTemplateTool(t)) })
	t.Run("Flux", func(t *testing.T) { f.testLifecycle(t, "edge-flux", newFluxTool(t)) })
	t.Run("Terraform", func(t *testing.T) { f.testLifecycle(t, "edge-terraform", newTerraformTool(t)) })
	t.Run("Deploy stage", f.testDeployStageKeepsNames)
}

func newFleet(t *testing.T) *fleet {
	config := parseValues(t, strings.NewReplacer(
		"replaceAfter: 5m", "replaceAfter: 30s",
		"removeAfter: 24h", "removeAfter: 2m",
		"syncOnConnect: true", "syncOnConnect: true\n      waves: [{size: 1, soak: 0s}]",
	).Replace(readFile(t, filepath.Join(lifecycleExamples, "fairlead-bridge.yml"))))
	names := []string{"127.0.0.1", "localhost", testenv.NodeIP}
	config["agents"] = map[string]any{"tls": map[string]any{"names": names}}
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.EmbeddedCluster, Orca: true, Fiat: true,
		ExtraClusters:   []string{permanentMember},
		ConfigureBridge: func(bridge map[string]any) { deepMerge(bridge, config) }})
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)

	f := &fleet{fixture: &fixture{env: env, admin: admin, bridge: env.Bridges[0]}, agents: map[string]string{}}
	for _, version := range []string{firstAgentVersion, secondAgentVersion} {
		f.agents[version] = testenv.VersionedAgent(t, "", version)
	}
	created := parseValues(t, f.shell(t, indentedBlock(t, lifecycleGuide, "token create")))
	f.token, f.pin = created["token"].(string), created["caPin"].(string)
	must.NoError(t, orca.CreateApplication(t.Context(), env, fleetApplication))
	return f
}

func (f *fleet) testLifecycle(t *testing.T, account string, tool installTool) {
	f.deploy(t, fleetGroup, "web", "before")

	t.Log("Create")
	c := f.newCluster(t, account, tool)
	f.installAndDeploy(t, c, tool, "created")
	if shown := f.shell(t, "fairlead account show "+account); !strings.Contains(shown, "reduced") {
		t.Errorf("the account does not have reduced rows:\n%s", shown)
	}

	t.Log("Join the group")
	c.awaitRelease(t, "web", "before")
	f.deploy(t, fleetGroup, "web", "joined")
	c.awaitRelease(t, "web", "joined")

	t.Log("Upgrade")
	key := c.agentKey(t)
	tool.expectNoDrift(t, c)
	c.setVersion(t, secondAgentVersion)
	tool.apply(t, c)
	f.awaitAgent(t, c)
	tool.expectNoDrift(t, c)
	if c.agentKey(t) != key {
		t.Error("the upgrade replaced the agent's key")
	}
	f.deploy(t, fleetGroup, "web", "upgraded")
	c.awaitRelease(t, "web", "upgraded")

	t.Log("Rebuild")
	rebuilt := f.newCluster(t, account, tool)
	rebuilt.setVersion(t, secondAgentVersion)
	c.destroy(t)
	f.installAndDeploy(t, rebuilt, tool, "rebuilt")
	f.awaitOutput(t, "fairlead audit list", "account.move", account)
	rebuilt.awaitRelease(t, "web", "upgraded")
	f.deploy(t, fleetGroup, "web", "rebuilt")
	rebuilt.awaitRelease(t, "web", "rebuilt")

	t.Log("Delete")
	rebuilt.destroy(t)
	f.awaitOutput(t, "fairlead account list", account, "Disconnected")
	f.deploy(t, fleetGroup, "web", "disconnected")
	must.NoError(t, testenv.Wait(must.Context(t, lifecycleStepTimeout), func(ctx context.Context) error {
		names, err := f.env.RESTAs(testenv.AdminUser).Accounts(ctx)
		if slices.Contains(names, account) {
			return fmt.Errorf("the accounts in Clouddriver are %v", names)
		}
		return err
	}))
	f.deploy(t, fleetGroup, "web", "deleted")
}

// installAndDeploy applies the template, and logs the time until the first pipeline has succeeded.
func (f *fleet) installAndDeploy(t *testing.T, c *fleetCluster, tool installTool, step string) {
	began := time.Now()
	tool.apply(t, c)
	f.awaitAgent(t, c)
	connected := time.Since(began)
	f.deploy(t, c.account, "first", step)
	t.Logf("%s: the agent served the account %.0f s after the apply, and the first pipeline succeeded after %.0f s",
		step, connected.Seconds(), time.Since(began).Seconds())
	c.awaitRelease(t, "first", step)
}

// awaitAgent waits until the cluster has only an agent pod of its version, which serves the account.
func (f *fleet) awaitAgent(t *testing.T, c *fleetCluster) {
	t.Helper()
	cluster := c.shell(t, "kubectl get namespace kube-system -o jsonpath={.metadata.uid}")
	must.NoError(t, testenv.Wait(must.Context(t, lifecycleStepTimeout), func(ctx context.Context) error {
		pods, err := c.kube.CoreV1().Pods("fairlead").List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		if len(pods.Items) != 1 || !strings.HasSuffix(pods.Items[0].Spec.Containers[0].Image, c.version) {
			return fmt.Errorf("the %d pods are not one of version %s", len(pods.Items), c.version)
		}
		return nil
	}))
	f.awaitOutput(t, "fairlead kubectl "+c.account+" -- get namespace kube-system -o json", cluster)
}

// awaitOutput runs a command until a line of its output has all the words.
func (x *fixture) awaitOutput(t *testing.T, command string, words ...string) {
	t.Helper()
	must.NoError(t, testenv.Wait(must.Context(t, lifecycleStepTimeout), func(context.Context) error {
		out := x.shell(t, command+" || true")
		for line := range strings.Lines(out) {
			if !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(line, word) }) {
				return nil
			}
		}
		time.Sleep(time.Second)
		return fmt.Errorf("%s prints no line with %q:\n%s", command, words, out)
	}))
}

// deploy runs a pipeline that deploys a release of a Deployment, and waits until it is stable.
func (f *fleet) deploy(t *testing.T, account, name, release string) {
	t.Helper()
	f.runDeployStage(t, account, parseValues(t, fmt.Sprintf(`
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s, namespace: default}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s, release: %[2]s}}
    spec:
      terminationGracePeriodSeconds: 0
      containers: [{name: web, image: "busybox:1", command: [sleep, "3600"], resources: {requests: {cpu: 10m}}}]
`, name, release)))
}

func (f *fleet) runDeployStage(t *testing.T, account string, manifests ...any) {
	t.Helper()
	ctx := must.Context(t, lifecycleStepTimeout)
	must.NoError(t, orca.AwaitAccess(ctx, f.env.RESTAs(testenv.DeveloperUser), fleetApplication, account))
	client := orca.NewClient(f.env)
	id, err := client.Start(ctx, fleetApplication, t.Name(), map[string]any{
		"type": "deployManifest", "account": account, "cloudProvider": "kubernetes", "source": "text",
		"moniker": map[string]any{"app": fleetApplication}, "manifests": manifests, "skipExpressionEvaluation": true,
	})
	must.NoError(t, err)
	execution, err := client.Wait(ctx, id, (*orca.Execution).Finished)
	must.NoError(t, err)
	if execution.Status != orca.Succeeded {
		t.Fatalf("the pipeline for %s is %s", account, execution)
	}
}

// testDeployStageKeepsNames deploys what a Bake stage would produce to a simulated cluster.
func (f *fleet) testDeployStageKeepsNames(t *testing.T) {
	var manifests []any
	for _, o := range templateObjects(t, "baked", "default", "{token: {value: t}, rbac: {create: false}}") {
		manifests = append(manifests, o.Object)
	}
	f.runDeployStage(t, f.env.Clusters[0].Account, manifests...)
	f.shell(t, "kubectl -n default get configmap/baked-fairlead-agent secret/baked-fairlead-agent-token")
}

// fleetCluster is one real node, with a copy of the guide's files.
type fleetCluster struct {
	*fixture

	account, version string
	dir              string
	token            string
	// placeholders has pairs of a placeholder in the guide's files and its value.
	placeholders []string
	// stopTool, if set, stops the tool's controllers.
	stopTool func()
}

// newCluster starts a node whose registry has both versions of the agent and its chart.
func (f *fleet) newCluster(t *testing.T, account string, tool installTool) *fleetCluster {
	env := testenv.UpForTest(t, testenv.Options{Cluster: testenv.NodeCluster, Clouddriver: testenv.NoClouddriver,
		WithoutFairlead: true})
	kube, err := env.Kube(0)
	must.NoError(t, err)
	registry := env.Node.Registry
	c := &fleetCluster{fixture: &fixture{env: env, kube: kube}, account: account, dir: t.TempDir(), token: f.token,
		placeholders: []string{"REGISTRY", registry, "PIN", f.pin,
			"BRIDGE:9091", env.Node.Expose(t, f.bridge.Agents).String()}}
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := filepath.Glob(filepath.Join(env.Dir(), "node/var/log/pods/fairlead_*/*/*.log"))
			for _, log := range logs {
				t.Logf("%s:\n%s", log, tail(readFile(t, log)))
			}
		}
	})

	must.NoError(t, crane.Copy(env.Clusters[0].Image, registry+"/library/busybox:1", crane.WithContext(t.Context())))
	for version, program := range f.agents {
		env.Node.PushAgentImage(t, version, program)
		c.shell(t, fmt.Sprintf(`cp -r %q chart
sed -i 's|%s|%s|' chart/values.yaml
helm package chart --version %[4]s --app-version %[4]s
helm push --plain-http fairlead-agent-*.tgz oci://%[3]s/charts`,
			absolutePath(t, chartDirectory), release.PlaceholderRegistry, registry, version))
	}
	c.setVersion(t, firstAgentVersion)
	tool.prepare(t, c)
	return c
}

func absolutePath(t *testing.T, path string) string {
	t.Helper()
	absolute, err := filepath.Abs(path)
	must.NoError(t, err)
	return absolute
}

func (c *fleetCluster) setVersion(t *testing.T, version string) {
	c.version = version
	copyExamples(t, c.dir, append([]string{"VERSION", version}, c.placeholders...)...)
}

// writeToken returns the path of a file with the fleet's token, outside the directory of the guide's files.
func (c *fleetCluster) writeToken(t *testing.T) string {
	file := filepath.Join(t.TempDir(), "token")
	must.NoError(t, os.WriteFile(file, []byte(c.token), 0o600))
	return file
}

// run runs the guide's commands that contain a text, in the directory of the guide's files.
func (c *fleetCluster) run(t *testing.T, text string) string {
	t.Helper()
	return c.shell(t, c.variables(t)+indentedBlock(t, lifecycleGuide, text))
}

// variables returns the commands that select the directory, and set the variables that the guide's commands use.
func (c *fleetCluster) variables(t *testing.T) string {
	return fmt.Sprintf("cd %q\nexport cluster_name=%s region=%s REGISTRY=%s VERSION=%s TOKEN_FILE=%q\n",
		c.dir, c.account, exampleRegion, c.env.Node.Registry, c.version, c.writeToken(t))
}

// agentKey returns a hash of the agent's private key.
func (c *fleetCluster) agentKey(t *testing.T) string {
	return c.shell(t, `kubectl -n fairlead get secret fairlead-identity -o jsonpath='{.data.*}' | base64 -d |
  sed -n '/BEGIN.*PRIVATE KEY/,/END.*PRIVATE KEY/p' | grep . | sha256sum`)
}

// awaitRelease waits until a pod of a Deployment's release is running.
func (c *fleetCluster) awaitRelease(t *testing.T, name, release string) {
	t.Helper()
	c.awaitOutput(t, "kubectl -n default get pods -l app="+name+",release="+release, "1/1", "Running")
}

// destroy stops the cluster without uninstalling the agent.
func (c *fleetCluster) destroy(t *testing.T) {
	if c.stopTool != nil {
		c.stopTool()
	}
	must.NoError(t, c.env.Down(t.Context()))
}
