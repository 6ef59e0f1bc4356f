package install

import (
	"bufio"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/crane"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// spinnakerCloneVariable names a clone of Spinnaker's repository, which stands in for GitHub.
	spinnakerCloneVariable = "FAIRLEAD_SPINNAKER_CLONE"
	// quickstartTag is the Spinnaker release whose manifests and images the page installs.
	quickstartTag = "2026.4.3"
	// quickstartGate is where the page forwards Gate to.
	quickstartGate        = "127.0.0.1:8084"
	quickstartStepTimeout = 20 * time.Minute
)

var manualQuickstart = flag.String("manual", "",
	"instead of running the quick start, write a file that a shell can source to follow it, and wait for SIGTERM")

// TestNewSpinnaker_FollowsQuickstart runs every command of the quick start in one shell, and compares the output with
// the page. The page deploys through Gate without Fiat, and then with Fiat.
func TestNewSpinnaker_FollowsQuickstart(t *testing.T) {
	setup := prepareEmptyCluster(t)
	if *manualQuickstart != "" {
		ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM, os.Interrupt)
		defer stop()
		must.NoError(t, os.WriteFile(*manualQuickstart, []byte(setup), 0o600))
		<-ctx.Done()
		t.Skip("needs spinnaker-kustomize: -manual runs no commands")
	}
	// The page's requests must not reach another server.
	listener, err := net.Listen("tcp", quickstartGate)
	must.NoError(t, err)
	must.NoError(t, listener.Close())

	t.Cleanup(func() {
		if t.Failed() {
			out, _ := exec.Command("bash", "-c", setup+"kubectl get pods -A; kubectl -n spinnaker logs --prefix "+
				"--all-containers --ignore-errors --tail=30 -l app.kubernetes.io/part-of=spinnaker").CombinedOutput()
			t.Logf("%s", out)
		}
	})
	run := startShell(t)
	run(setup)
	for _, step := range readQuickstart(t) {
		out := run(step.commands)
		t.Logf("$ %s%s", step.commands, out)
		if line := findMissingLine(step.output, out); line != "" {
			t.Errorf("%s shows a line that the commands did not print: %s", quickstartPage, line)
		}
	}
	run("git -C ../quickstart/spinnaker diff --exit-code FETCH_HEAD -- spinnaker-kustomize")
}

// prepareEmptyCluster provides only the page's prerequisites, and stand-ins for what a user downloads. It returns the
// commands that give a shell access to them. A provided cluster pulls the official images, and has its own storage.
func prepareEmptyCluster(t *testing.T) string {
	t.Helper()
	clone := os.Getenv(spinnakerCloneVariable)
	if clone == "" {
		t.Skipf("needs spinnaker-kustomize: set %s to the absolute path of a clone of spinnaker/spinnaker",
			spinnakerCloneVariable)
	}
	env := testenv.UpWithNode(t, testenv.Options{Clouddriver: testenv.NoClouddriver, WithoutFairlead: true})
	if env.Node.IsProvided() {
		kubeconfig, err := filepath.Abs(os.Getenv(testenv.KubeconfigVariable))
		must.NoError(t, err)
		return prepareShell(t, kubeconfig, env.Node.Registry, clone)
	}

	env.Node.PushSpinnakerImages(t, quickstartTag)
	must.NoError(t, crane.Copy(env.Clusters[0].Image, env.Node.Registry+"/library/busybox:1.37",
		crane.WithContext(t.Context())))
	setup := prepareShell(t, filepath.Join(env.Dir(), "node/kube/kubeconfig"), env.Node.Registry, clone)
	// Two volumes in the node's private /var/lib stand in for a default StorageClass.
	startShell(t)(setup + `for name in volume-1 volume-2; do kubectl create -f - <<END
apiVersion: v1
kind: PersistentVolume
metadata: {name: $name}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  hostPath: {path: /var/lib/$name, type: DirectoryOrCreate}
END
done`)
	return setup
}

// prepareShell copies the repository, and returns the commands that enter the copy and set the page's variables.
func prepareShell(t *testing.T, kubeconfig, registry, clone string) string {
	t.Helper()
	return fmt.Sprintf(`cd %q
export PATH=%q:"$PATH" KUBECONFIG=%q DOCKER_CONFIG=%q
export GIT_CONFIG_COUNT=1 GIT_CONFIG_KEY_0=%q GIT_CONFIG_VALUE_0=https://github.com/spinnaker/spinnaker
REGISTRY=%s/fairlead
AGENT_CONTEXT=$(kubectl config current-context)
`, snapshotRepository(t), filepath.Dir(testenv.Program(t, testenv.KubectlProgram)),
		kubeconfig, t.TempDir(), "url.file://"+clone+".insteadOf", registry)
}

// startShell starts a shell that keeps its variables and background jobs until the test ends. The returned function
// runs commands that must succeed, and returns their output.
func startShell(t *testing.T) func(commands string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "bash", "-euo", "pipefail")
	cmd.Env, cmd.SysProcAttr = userEnvironment(), &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	in, err := cmd.StdinPipe()
	must.NoError(t, err)
	out, err := cmd.StdoutPipe()
	must.NoError(t, err)
	cmd.Stderr = cmd.Stdout
	must.NoError(t, cmd.Start())
	t.Cleanup(func() { _, _ = cmd.Cancel(), cmd.Wait() })
	// A background job would keep the output open after a command has failed.
	fmt.Fprintln(in, `trap 'kill -- -$$' EXIT`)
	lines := bufio.NewScanner(out)
	return func(commands string) string {
		t.Helper()
		const marker = "-- commands succeeded --"
		defer time.AfterFunc(quickstartStepTimeout, func() { _ = cmd.Cancel() }).Stop()
		fmt.Fprintf(in, "{\n%s\n} </dev/null\necho %q\n", commands, marker)
		var output strings.Builder
		for lines.Scan() {
			line, isLast := strings.CutSuffix(lines.Text(), marker)
			if output.WriteString(line + "\n"); isLast {
				return output.String()
			}
		}
		t.Fatalf("a command failed or timed out:\n$ %s\n%s", commands, &output)
		return ""
	}
}
