package install

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// testUninstall follows the uninstall guide, after the bridge and Clouddriver have exited. It releases the accounts,
// runs the Job that drops the tables, and starts Clouddriver without Fairlead. The built-in provider must then poll and
// deploy to an account with the same name.
func (x *fixture) testUninstall(t *testing.T, pod *spinnakerPod) {
	<-pod.bridgeExited //nolint:errcheck // The test of the shutdown has checked the result.
	must.NoError(t, pod.startBridge())
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute),
		func(ctx context.Context) error { return pod.checkBridgeReady(ctx) }))

	account := "by-agent"
	if code, out := pod.runCLI(t, "uninstall", "--check"); code != 2 ||
		!strings.Contains(out, "account "+account+", in Clouddriver's cache: ") ||
		!strings.Contains(out, "bridge bridge is still running") {
		t.Errorf("before the uninstall, --check exited with %d: %s", code, out)
	}
	code, out := pod.runCLI(t, "uninstall", "--accounts", "--yes", "--bridge", pod.bridge.Admin, "--token-file",
		pod.bridge.AdminTokenFile)
	isMovedBack := strings.Contains(out, "Moved account "+account+" back (")
	isRemoved := strings.Contains(out, "Removed account "+account+" (")
	if code != 0 || (!isMovedBack && !isRemoved) {
		t.Errorf("--accounts exited with %d: %s", code, out)
	}
	if code, out := pod.runCLI(t, "uninstall", "--tables", "--yes"); code != 1 ||
		!strings.Contains(out, "bridges are still using this database (bridge)") {
		t.Errorf("with a running bridge, --tables exited with %d: %s", code, out)
	}
	pod.stopBridge()
	err := <-pod.bridgeExited
	pod.bridgeExited <- err
	must.NoError(t, err)

	job := pod.uninstallJob(t)
	cmd, err := job.Command(must.Context(t, time.Minute), &job.Spec.Containers[0], pod.log)
	must.NoError(t, err)
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v: %s", err, tail(pod.log.String()))
	}
	check := []string{"uninstall", "--check"}
	for _, mode := range agentModes {
		check = append(check, "by-"+mode)
	}
	if code, out := pod.runCLI(t, check...); code != 0 || !strings.Contains(out, "No Fairlead data remains") {
		t.Errorf("after the uninstall, --check exited with %d: %s", code, out)
	}
	x.checkDatabaseClean(t)

	x.startStockClouddriver(t, pod, account)
	s := x.newStory(t, account)
	ctx := must.Context(t, 3*time.Minute)
	_, _, err = s.AwaitViews(ctx, scenario.Running(3))
	must.NoError(t, err)
	_, err = s.Deploy(ctx, s.Manifests(1, "stock")...)
	must.NoError(t, err)
	_, took, err := s.AwaitViews(ctx, scenario.Running(1))
	must.NoError(t, err)
	t.Logf("the stock Clouddriver shows its deploy %s later", took.Round(time.Millisecond))
	if code, out := pod.runCLI(t, "uninstall", "--check", account); code != 2 || strings.Contains(out, "  table ") {
		t.Errorf("for a polled account, --check exited with %d: %s", code, out)
	}
}

// checkBridgeReady queries the readiness endpoint directly, because Halyard gives sidecars no probes.
func (p *spinnakerPod) checkBridgeReady(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.bridge.Admin+"/readyz", nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("HTTP %d", response.StatusCode)
	}
	return nil
}

// runCLI runs the CLI with the bridge's environment variables, as in the sidecar.
func (p *spinnakerPod) runCLI(t *testing.T, arguments ...string) (code int, output string) {
	t.Helper()
	bridge, err := p.Container("fairlead-bridge")
	must.NoError(t, err)
	bridgeCmd, err := p.Command(t.Context(), bridge, nil)
	must.NoError(t, err)
	cmd := exec.CommandContext(must.Context(t, time.Minute), p.Programs["fairlead"][0], arguments...)
	cmd.Env = bridgeCmd.Env
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode(), string(out)
}

// uninstallJob returns the pod of the uninstall Job, configured for the database of p.
func (p *spinnakerPod) uninstallJob(t *testing.T) *Pod {
	t.Helper()
	manifest := findObject[job](t, p.Objects, "Job", "fairlead-uninstall")
	pod := &Pod{Spec: manifest.Spec.Template.Spec, Namespace: "spinnaker", Objects: p.Objects, Dir: t.TempDir(),
		Programs:  p.Programs,
		Variables: map[string]func(string) string{"FAIRLEAD_DATABASE_DSN": p.Variables["FAIRLEAD_DATABASE_DSN"]}}
	must.NoError(t, pod.Prepare())
	return pod
}

// checkDatabaseClean checks that the database has only Clouddriver's tables, and that the cache tables have no
// Kubernetes rows.
func (x *fixture) checkDatabaseClean(t *testing.T) {
	t.Helper()
	db, err := sql.Open("mysql", x.env.MySQL.DSN)
	must.NoError(t, err)
	defer func() { _ = db.Close() }()
	rows, err := db.QueryContext(t.Context(),
		"SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE()")
	must.NoError(t, err)
	defer func() { _ = rows.Close() }()
	var names []string
	for rows.Next() {
		var name string
		must.NoError(t, rows.Scan(&name))
		names = append(names, name)
	}
	must.NoError(t, rows.Err())
	if len(names) < 20 {
		t.Errorf("tables %v: Clouddriver's own are missing", names)
	}
	for _, name := range names {
		if strings.HasPrefix(name, "fairlead") {
			t.Errorf("table %s is left", name)
		}
		if !strings.HasPrefix(name, "cats_v1_") {
			continue
		}
		var n int
		must.NoError(t, db.QueryRowContext(t.Context(),
			"SELECT COUNT(*) FROM "+name+" WHERE id LIKE 'kubernetes.v2:%'").Scan(&n))
		if n > 0 {
			t.Errorf("table %s has %d rows", name, n)
		}
	}
}

// startStockClouddriver starts Clouddriver with its configuration from before the installation, and with an account of
// the built-in provider.
func (x *fixture) startStockClouddriver(t *testing.T, pod *spinnakerPod, account string) {
	t.Helper()
	config := map[string]any{}
	must.NoError(t, yaml.Unmarshal(pod.baseConfig, &config))
	deepMerge(config, map[string]any{"kubernetes": map[string]any{"enabled": true, "accounts": []any{map[string]any{
		"name": account, "kubeconfigFile": x.env.Clusters[0].Kubeconfig, "kubectlExecutable": x.env.Kubectl,
		"checkPermissionsOnStartup": false, "metrics": false,
	}}}})
	content, err := yaml.Marshal(config)
	must.NoError(t, err)
	directory := filepath.Join(filepath.Dir(filepath.Dir(x.env.Clouddriver.Log)), "clouddriver", "config")
	must.NoError(t, os.WriteFile(filepath.Join(directory, "clouddriver.yml"), content, 0o600))
	must.NoError(t, x.env.Start(must.Context(t, 3*time.Minute), "clouddriver", 0))
}

func TestInstall_MountsTheDatabaseCAInTheBridgeAndTheJob(t *testing.T) {
	all := []*object{newSecret("database", map[string]string{"password": "p", "ca": "bundle"})}
	directory := sourceInstaller.runInstall(t, "--offline", "--base", kustomizeBase, "--database-ca-secret",
		"database/ca", "--database-password-secret", "database/password")
	all = append(all, renderObjects(t, func() ([]byte, error) { return Kustomize(directory) })...)
	for name, spec := range map[string]corev1.PodSpec{
		"fairlead-bridge": deploymentOf(t, all, "clouddriver").Spec.Template.Spec,
		"uninstall":       findObject[job](t, uninstallObjects(t, directory), "Job", "fairlead-uninstall").Spec.Template.Spec,
	} {
		pod := &Pod{Spec: spec, Objects: all, Dir: t.TempDir()}
		must.NoError(t, pod.Prepare())
		container, err := pod.Container(name)
		must.NoError(t, err)
		i := slices.IndexFunc(container.Env,
			func(e corev1.EnvVar) bool { return e.Name == "FAIRLEAD_DATABASE_CA_FILE" })
		if i < 0 || readFile(t, pod.Path(container.Env[i].Value)) != "bundle" {
			t.Errorf("container %s does not get the CA: %v", name, container.Env)
		}
	}
}
