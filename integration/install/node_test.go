package install

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// helmAccount is the account that the install guide connects with Helm.
	helmAccount = "prod-us"
	// balancerIP is routed in the node's private network, and Kubernetes does not allocate it.
	balancerIP = "10.96.0.200"
)

// nodeInstall is a quickstart whose pods run on a real node. Only the database is a local process.
type nodeInstall struct {
	*quickstart

	cluster     *testenv.Env
	clouddriver testenv.ClouddriverArtifacts
}

// TestQuickstart_OnNode runs the install guide with the images and the chart that "make push" publishes. It then
// switches to standalone bridges, and restarts them.
func TestQuickstart_OnNode(t *testing.T) {
	n := newNodeInstall(t)
	n.runStep(1)
	n.applySpinnaker()
	n.runStep(2)
	n.runStep(3)
	n.awaitSidecar()
	n.assignBalancerIP()
	n.shell("kubectl create namespace fairlead --save-config\n" +
		"kubectl label namespace fairlead pod-security.kubernetes.io/enforce=restricted")
	n.runStep(4)
	n.installChart()
	n.deploy("sidecar")
	n.runStep(5)

	n.switchToStandalone()
	n.deploy("standalone")
	t.Run("bridge restarts fail no operation", n.testBridgeRestarts)
}

func newNodeInstall(t *testing.T) *nodeInstall {
	t.Helper()
	env := testenv.UpWithNode(t, testenv.Options{Database: testenv.MariaDBDatabase,
		Clouddriver: testenv.NoClouddriver, WithoutFairlead: true})
	kubeconfig := env.Clusters[0].Kubeconfig
	n := &nodeInstall{cluster: env,
		quickstart: prepareQuickstart(t, kubeconfig, snapshotRepository(t), "spinnaker", env.Node.Registry+"/fairlead")}
	n.addContext(guideAccount, kubeconfig, "")
	n.env = append(n.env, "PLATFORMS=linux/"+runtime.GOARCH, "DOCKER_CONFIG="+t.TempDir(),
		"HELM_CONFIG_HOME="+t.TempDir(), "HELM_CACHE_HOME="+t.TempDir(),
		"BRIDGES="+balancerIP+":9091", "AGENT_NETWORK=10.0.0.0/8")
	versions := testenv.AvailableVersions(t)
	var err error
	n.clouddriver, err = testenv.FindClouddriver(t.Context(), versions[len(versions)-1], io.Discard)
	testenv.SkipIfMissing(t, "Clouddriver", err)
	t.Cleanup(func() {
		if t.Failed() {
			cmd := exec.Command("bash", "-c", "kubectl get pods,services -A -o wide; kubectl events -A --types=Warning; "+
				"tail -n 40 node/var/log/pods/{spinnaker,fairlead}_*/*/*.log")
			cmd.Dir, cmd.Env = env.Dir(), n.env
			out, _ := cmd.CombinedOutput()
			t.Logf("%s", out)
		}
	})
	return n
}

// awaitRollout waits until a Deployment of Spinnaker's namespace is ready, and its old pods are gone.
func (n *nodeInstall) awaitRollout(name string) {
	n.t.Helper()
	n.shell("kubectl rollout status --timeout=5m deployment/" + name)
	must.NoError(n.t, testenv.Wait(must.Context(n.t, 3*time.Minute), func(context.Context) error {
		if old := n.shell("kubectl get pods -l app.kubernetes.io/name=" + name +
			" -o jsonpath='{.items[?(@.metadata.deletionTimestamp)].metadata.name}'"); old != "" {
			return fmt.Errorf("pods are terminating: %s", old)
		}
		return nil
	}))
}

// awaitSidecar waits for Clouddriver's rollout, and then for its bridge, on which the pod's readiness does not depend.
func (n *nodeInstall) awaitSidecar() {
	n.t.Helper()
	n.awaitRollout("clouddriver")
	n.awaitOutput("bin/fairlead status", "CA PIN +sha256:")
}

// balancerName returns the name of the Service of type LoadBalancer.
func (n *nodeInstall) balancerName() string {
	return n.shell(`kubectl get services -o jsonpath='{.items[?(@.spec.type=="LoadBalancer")].metadata.name}'`)
}

// assignBalancerIP stands in for a cloud's load balancer controller. kube-proxy then routes the address.
func (n *nodeInstall) assignBalancerIP() {
	n.shell("kubectl patch service " + n.balancerName() + " --subresource=status " +
		`-p '{"status": {"loadBalancer": {"ingress": [{"ip": "` + balancerIP + `"}]}}}'`)
}

// installChart runs the guide's Helm commands. The node's registry has no TLS.
func (n *nodeInstall) installChart() {
	_, rest := splitInstallGuide(n.t)
	n.shell(`PATH="$PWD/bin:$(dirname "$(go run ./testenv/cmd/prepare path helm)"):$PATH"` + "\n" +
		strings.Replace(rest[0], "helm upgrade", "helm upgrade --plain-http", 1))
}

// rest returns a client for the current Clouddriver pod.
func (n *nodeInstall) rest() *testenv.REST {
	ip := n.shell("kubectl get pods -l app.kubernetes.io/name=clouddriver -o jsonpath='{.items[0].status.podIP}'")
	return &testenv.REST{URL: "http://" + n.cluster.Node.Forward(n.t, ip+":7002")}
}

// deploy deploys a new application to each account, and waits until it is healthy.
func (n *nodeInstall) deploy(name string) {
	t, ctx := n.t, must.Context(n.t, 5*time.Minute)
	for _, account := range []string{guideAccount, helmAccount} {
		healthy := regexp.MustCompile(`(?im)^` + account + ` .*\bhealthy`)
		must.NoError(t, testenv.Wait(ctx, func(context.Context) error {
			if out := n.shell(n.steps[4]); !healthy.MatchString(out) {
				return fmt.Errorf("account %s is not healthy:\n%s", account, out)
			}
			return nil
		}))
		app := &scenario.Application{Account: account, App: name + strings.ReplaceAll(account, "-", ""),
			Namespace: n.cluster.Clusters[0].Namespace}
		n.deployApplication(ctx, app)
	}
}

// deployApplication deploys through Clouddriver, or with the CLI if Clouddriver is a fake.
func (n *nodeInstall) deployApplication(ctx context.Context, app *scenario.Application) {
	manifests := app.Manifests(1, "one")
	pod := manifests[2]["spec"].(map[string]any)["template"].(map[string]any)["spec"].(map[string]any)
	container := pod["containers"].([]any)[0].(map[string]any)
	container["image"] = n.cluster.Clusters[0].Image
	container["command"] = strings.Fields("httpd -f -p 8080 -h /settings")
	container["readinessProbe"] = map[string]any{"httpGet": map[string]any{"path": "/setting", "port": 8080}}
	n.deployWithClouddriver(ctx, app, manifests)
}

// deployWithClouddriver makes the calls of a Deploy (Manifest) stage, and waits for the pod to appear in the cache.
func (n *nodeInstall) deployWithClouddriver(ctx context.Context, app *scenario.Application,
	manifests []map[string]any) {
	t := n.t
	app.REST = n.rest()
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		names, err := app.REST.Accounts(ctx)
		if err == nil && !slices.Contains(names, app.Account) {
			err = fmt.Errorf("the accounts in Clouddriver are %v", names)
		}
		return err
	}))
	_, err := app.Deploy(ctx, manifests...)
	must.NoError(t, err)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		var manifest struct {
			Status struct{ Stable, Failed struct{ State bool } }
		}
		err := app.REST.Get(ctx, "/manifests/"+app.Account+"/"+app.Namespace+"/deployment%20"+app.App+"-web", &manifest)
		if err == nil && (!manifest.Status.Stable.State || manifest.Status.Failed.State) {
			err = fmt.Errorf("the status is %+v", manifest.Status)
		}
		return err
	}))
	_, _, err = app.AwaitViews(ctx, scenario.Running(1))
	must.NoError(t, err)
}
