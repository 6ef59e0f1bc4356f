package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// fluxVariable names a directory with source-controller, helm-controller, and their CRDs as *.yaml.
	fluxVariable = "FAIRLEAD_TEST_FLUX"
	// terraformVariable names a file system mirror with the helm and kubernetes providers.
	terraformVariable = "FAIRLEAD_TEST_TERRAFORM_PROVIDERS"
)

// installTool installs the agent from the files of the lifecycle guide.
type installTool interface {
	// prepare does what precedes the template in a new cluster.
	prepare(t *testing.T, c *fleetCluster)
	// apply installs or upgrades the agent.
	apply(t *testing.T, c *fleetCluster)
	// expectNoDrift syncs again, and checks that the tool finds nothing to change.
	expectNoDrift(t *testing.T, c *fleetCluster)
}

// templateTool applies the output of "helm template".
type templateTool struct{ helm string }

// newTemplateTool uses a released Helm, because a build from source assumes Kubernetes 1.20.
func newTemplateTool(t *testing.T) templateTool {
	path, err := findTool("helm")
	must.NoError(t, err)
	return templateTool{path}
}

func (templateTool) prepare(t *testing.T, c *fleetCluster) { c.run(t, "create secret") }

// render returns the guide's command without its apply. The node's registry has no TLS.
func (tool templateTool) render(t *testing.T, c *fleetCluster) string {
	command, _, _ := strings.Cut(indentedBlock(t, lifecycleGuide, "helm template"), "kubectl")
	return c.variables(t) + strings.Replace(command, "helm template", tool.helm+" template --plain-http", 1)
}

func (tool templateTool) apply(t *testing.T, c *fleetCluster) {
	c.shell(t, tool.render(t, c)+"kubectl -n fairlead apply --prune -l app.kubernetes.io/instance=fairlead-agent -f -")
}

func (tool templateTool) expectNoDrift(t *testing.T, c *fleetCluster) {
	tool.apply(t, c)
	c.shell(t, tool.render(t, c)+"kubectl -n fairlead diff -f -")
	// As the manager "kubectl", this would also rewrite the annotation of the client-side apply.
	c.shell(t, tool.render(t, c)+"kubectl -n fairlead diff --server-side --field-manager=gitops -f -")
}

// fluxTool runs Flux's controllers as local processes. The test stands in for kustomize-controller.
type fluxTool struct{ dir string }

func newFluxTool(t *testing.T) fluxTool {
	dir := os.Getenv(fluxVariable)
	if dir == "" {
		t.Skipf("needs flux: set %s to a directory with source-controller, helm-controller and their CRDs",
			fluxVariable)
	}
	return fluxTool{absolutePath(t, dir)}
}

func (tool fluxTool) prepare(t *testing.T, c *fleetCluster) {
	c.run(t, "create secret")
	c.shell(t, fmt.Sprintf(`kubectl create namespace flux-system
kubectl apply --server-side -f %q
kubectl wait --for=condition=Established crd --all`, tool.dir))

	storage := fmt.Sprintf("127.0.0.1:%d", testenv.FreePort(t))
	stopSource := tool.start(t, c, "source-controller", "--storage-path="+t.TempDir(), "--storage-addr="+storage,
		"--storage-adv-addr="+storage)
	stopHelm := tool.start(t, c, "helm-controller")
	c.stopTool = func() {
		stopHelm()
		stopSource()
	}
}

// start runs a controller without its metrics and health listeners, which default to all interfaces.
func (tool fluxTool) start(t *testing.T, c *fleetCluster, name string, args ...string) (stop func()) {
	log := &logbuffer.Buffer{}
	command := exec.Command(filepath.Join(tool.dir, name), append(args, "--metrics-addr=0", "--health-addr=0")...)
	command.Env = []string{"KUBECONFIG=" + c.env.Clusters[0].Kubeconfig, "HOME=" + t.TempDir(), "TMPDIR=" + t.TempDir()}
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must.NoError(t, command.Start())

	stop = sync.OnceFunc(func() {
		_ = command.Process.Kill()
		_ = command.Wait()
	})
	t.Cleanup(func() {
		stop()
		if t.Failed() {
			t.Logf("%s:\n%s", name, tail(log.String()))
		}
	})
	return stop
}

func (fluxTool) apply(t *testing.T, c *fleetCluster) {
	built, err := Kustomize(c.dir)
	must.NoError(t, err)
	// The node's registry has no TLS.
	manifests := strings.Replace(substituteCluster(string(built), c.account), "  url:", "  insecure: true\n  url:", 1)
	c.shell(t, "kubectl apply --server-side -f - <<'END'\n"+manifests+"END")
}

func (fluxTool) expectNoDrift(t *testing.T, c *fleetCluster) {
	const release = "kubectl -n flux-system %s helmrelease/fairlead-agent "
	get := fmt.Sprintf(release, "get") + "-o jsonpath="
	// Flux appends the digest to the chart's version.
	c.awaitOutput(t, get+"'{.status.history[0].chartVersion} {.status.history[0].status}'", c.version+"+", "deployed")

	request := "drift-" + c.version
	c.shell(t, fmt.Sprintf(release, "annotate")+"--overwrite reconcile.fluxcd.io/requestedAt="+request)
	c.awaitOutput(t, get+`'{.status.lastHandledReconcileAt} {.status.conditions[?(@.type=="Ready")].status}'`,
		request, "True")
	if events := c.shell(t, "kubectl -n flux-system events"); strings.Contains(events, "Drift") {
		t.Errorf("Flux found drift:\n%s", events)
	}
}

// terraformTool applies the guide's module. A rebuilt cluster has the state of the previous one.
type terraformTool struct{ providers, state string }

func newTerraformTool(t *testing.T) terraformTool {
	providers := os.Getenv(terraformVariable)
	if _, err := exec.LookPath("terraform"); err != nil || providers == "" {
		t.Skipf("needs terraform: install it, and set %s to a mirror of the helm and kubernetes providers",
			terraformVariable)
	}
	return terraformTool{providers: absolutePath(t, providers), state: filepath.Join(t.TempDir(), "state")}
}

func (tool terraformTool) run(t *testing.T, c *fleetCluster, command string) {
	t.Helper()
	c.shell(t, c.variables(t)+`export CHECKPOINT_DISABLE=1 KUBE_CONFIG_PATH="$KUBECONFIG" TF_INPUT=0
export TF_VAR_cluster_name="$cluster_name" TF_VAR_region="$region" TF_VAR_token="$(cat "$TOKEN_FILE")"
terraform `+command)
}

func (tool terraformTool) prepare(t *testing.T, c *fleetCluster) {
	tool.run(t, c, fmt.Sprintf("init -plugin-dir=%q", tool.providers))
}

func (tool terraformTool) apply(t *testing.T, c *fleetCluster) {
	tool.run(t, c, fmt.Sprintf("apply -auto-approve -state=%q", tool.state))
	if strings.Contains(readFile(t, tool.state), c.token) {
		t.Error("the state has the token")
	}
}

func (tool terraformTool) expectNoDrift(t *testing.T, c *fleetCluster) {
	tool.run(t, c, fmt.Sprintf("plan -detailed-exitcode -state=%q", tool.state))
}
