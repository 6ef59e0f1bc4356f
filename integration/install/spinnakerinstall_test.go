package install

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	testRegistry  = "registry.example.com/fairlead"
	kustomizeBase = "testdata/spinnaker-kustomize"
)

// sqlProfile is the user's Clouddriver profile for Halyard and the operator.
const sqlProfile = `{sql: {enabled: true, cache: {enabled: true}, migration: ` +
	`{user: clouddriver_migrate, password: password-from-profile, jdbcUrl: "jdbc:mysql://mysql:3306/clouddriver"}}}`

// installer installs from the output of "fairlead install".
type installer struct {
	// cli is the path of the fairlead binary. If it is empty, the binary is built from the source tree.
	cli      string
	registry string
}

var sourceInstaller = installer{registry: testRegistry}

// sidecarPaths returns the install paths on which the bridge is a sidecar.
func (i installer) sidecarPaths() []installPath {
	return []installPath{{name: "Halyard", deployment: i.halyard}, {name: "Operator", deployment: i.operator},
		i.kustomizePath()}
}

// kustomizePath returns the install path for spinnaker-kustomize.
func (i installer) kustomizePath() installPath {
	return installPath{name: "spinnaker-kustomize", deployment: func(t *testing.T) (*appsv1.Deployment, []*object) {
		return i.kustomize(t, "kustomize")
	}}
}

func (i installer) standalonePath() installPath {
	return installPath{
		name:       "standalone bridges",
		deployment: func(t *testing.T) (*appsv1.Deployment, []*object) { return i.kustomize(t, "standalone") },
		bridges: func(t *testing.T, all []*object) *appsv1.Deployment {
			return deploymentOf(t, all, "fairlead-bridge")
		},
	}
}

// runInstall runs "fairlead install" with additional flags, and returns the output directory.
func (i installer) runInstall(t *testing.T, flags ...string) string {
	t.Helper()
	if i.cli == "" {
		built, err := buildPrograms()
		must.NoError(t, err)
		i.cli = built[testenv.CLIProgram][0]
	}
	directory := filepath.Join(t.TempDir(), "fairlead-install")
	arguments := append([]string{"install", "--registry", i.registry, "--output-dir", directory}, flags...)
	if out, err := exec.CommandContext(t.Context(), i.cli, arguments...).CombinedOutput(); err != nil {
		t.Fatalf("fairlead %s: %v\n%s", strings.Join(arguments, " "), err, out)
	}
	return directory
}

// generate installs offline. It returns the output directory and the resources that kubectl would apply.
func (i installer) generate(t *testing.T, method, base string) (string, []*object) {
	t.Helper()
	flags := []string{"--offline", "--method", method, "--base", base}
	if *environment == "container" {
		// The containers' database has its own password, which the test stores next to its own key.
		flags = append(flags, "--existing-key", "--database-password-secret", "fairlead-keys/database-password")
	}
	directory := i.runInstall(t, flags...)
	return directory, renderObjects(t, func() ([]byte, error) { return Kustomize(directory) })
}

func (i installer) kustomize(t *testing.T, method string) (*appsv1.Deployment, []*object) {
	t.Helper()
	directory, all := i.generate(t, method, kustomizeBase)
	for _, o := range all {
		if o.GetKind() == "ConfigMap" && strings.HasPrefix(o.GetName(), "clouddriver-mariadb") {
			// The test environment configures Clouddriver's database.
			must.NoError(t, unstructured.SetNestedField(o.Object, "{}", "data", "clouddriver.yml"))
		}
	}
	return deploymentOf(t, all, "clouddriver"), append(all, uninstallObjects(t, directory)...)
}

func (i installer) operator(t *testing.T) (*appsv1.Deployment, []*object) {
	t.Helper()
	base := writeFiles(t, map[string]string{"spinnakerservice.yml": `apiVersion: spinnaker.io/v1alpha2
kind: SpinnakerService
metadata: {name: spinnaker, namespace: spinnaker}
spec:
  spinnakerConfig:
    config: {version: 2026.2.3}
    profiles:
      clouddriver: ` + sqlProfile})
	directory, all := i.generate(t, "operator", filepath.Join(base, "spinnakerservice.yml"))
	service := all[slices.IndexFunc(all, func(o *object) bool { return o.GetKind() == "SpinnakerService" })]
	d, profile := renderOperatorService(t, service, "spin-clouddriver")
	shared, _, err := unstructured.NestedMap(service.Object, "spec", "spinnakerConfig", "profiles", "spinnaker")
	must.NoError(t, err)
	return d, slices.Concat(all, uninstallObjects(t, directory), stagedProfiles(t, profile, asYAML(t, shared)))
}

// halyardBase returns a user's Halyard directory.
func halyardBase(t *testing.T) string {
	t.Helper()
	return writeFiles(t, map[string]string{
		"config":                                 "currentDeployment: default\ndeploymentConfigurations:\n- {name: default, version: 2026.2.3}\n",
		"default/profiles/clouddriver-local.yml": sqlProfile,
	})
}

func (i installer) halyard(t *testing.T) (*appsv1.Deployment, []*object) {
	t.Helper()
	directory, all := i.generate(t, "halyard", halyardBase(t))
	var config struct{ DeploymentConfigurations []map[string]any }
	must.NoError(t, yaml.Unmarshal([]byte(readFile(t, filepath.Join(directory, "halyard/config"))), &config))
	delete(config.DeploymentConfigurations[0], "name")
	delete(config.DeploymentConfigurations[0], "version")
	deployment := writeFiles(t, map[string]string{"config.yml": asYAML(t, config.DeploymentConfigurations[0])})
	files := filepath.Join(directory, "halyard/default")
	d, err := HalyardDeployment("spin-clouddriver", filepath.Join(deployment, "config.yml"),
		filepath.Join(files, "service-settings/clouddriver.yml"))
	must.NoError(t, err)
	return d, slices.Concat(all, uninstallObjects(t, directory), stagedProfiles(t,
		readFile(t, filepath.Join(files, "profiles/clouddriver-local.yml")),
		readFile(t, filepath.Join(files, "profiles/spinnaker-local.yml"))))
}

// stagedProfiles returns the Secret in which Halyard stages Clouddriver's profiles. It omits the user's SQL settings,
// because the test environment configures Clouddriver's database.
func stagedProfiles(t *testing.T, clouddriver, spinnaker string) []*object {
	t.Helper()
	var profile map[string]any
	must.NoError(t, yaml.Unmarshal([]byte(clouddriver), &profile))
	delete(profile, "sql")
	secret := halyardProfiles(asYAML(t, profile))
	must.NoError(t, unstructured.SetNestedField(secret.Object, spinnaker, "stringData", "spinnaker-local.yml"))
	return []*object{secret}
}

func uninstallObjects(t *testing.T, directory string) []*object {
	t.Helper()
	return renderObjects(t, func() ([]byte, error) {
		return os.ReadFile(filepath.Join(directory, "optional/uninstall.yml"))
	})
}

// writeFiles writes files, by relative path, to a new directory.
func writeFiles(t *testing.T, files map[string]string) string {
	t.Helper()
	directory := t.TempDir()
	for name, content := range files {
		must.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(directory, name)), 0o700))
		must.NoError(t, os.WriteFile(filepath.Join(directory, name), []byte(content), 0o600))
	}
	return directory
}

// TestInstall_KubectlNeverReplacesOrPrunesTheKey applies the output of several runs to a real API server.
func TestInstall_KubectlNeverReplacesOrPrunesTheKey(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster,
		WithoutFairlead: true})
	kubeconfig := env.Clusters[0].Kubeconfig
	try := func(arguments ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), env.Kubectl,
			append([]string{"--kubeconfig", kubeconfig, "-n", "spinnaker"}, arguments...)...)
		var stdout, stderr bytes.Buffer
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		if err := cmd.Run(); err != nil {
			return stderr.String(), err
		}
		return stdout.String(), nil
	}
	kubectl := func(arguments ...string) string {
		t.Helper()
		out, err := try(arguments...)
		if err != nil {
			t.Fatalf("kubectl %s: %v\n%s", strings.Join(arguments, " "), err, out)
		}
		return out
	}
	key := func() string { return kubectl("get", "secret", "fairlead-keys", "-o", "jsonpath={.data.key}") }
	install := func(flags ...string) string {
		return sourceInstaller.runInstall(t, append(flags, "--kubeconfig", kubeconfig, "--base", kustomizeBase)...)
	}
	prune := []string{"apply", "--prune", "--all", "--prune-allowlist=core/v1/Secret", "-k"}

	kubectl("create", "namespace", "spinnaker")
	kubectl("apply", "-k", kustomizeBase)
	first, second := install(), install()
	kubectl("apply", "-k", first)
	installed := key()
	if installed == "" {
		t.Fatal("the first install created no key")
	}
	expectKey := func(after string) {
		t.Helper()
		if key() != installed {
			t.Fatalf("the key changed after %s", after)
		}
	}

	for name, arguments := range map[string][]string{
		"a second first install": append(slices.Clone(prune), second),
		"an offline install":     {"apply", "--server-side", "--force-conflicts", "-k", install("--offline")},
	} {
		if out, err := try(arguments...); err == nil || !strings.Contains(out, "field is immutable") {
			t.Errorf("%s was not rejected: %v\n%s", name, err, out)
		}
		expectKey(name)
	}
	kubectl(append(prune, install())...)
	expectKey("an upgrade with --prune")

	kubectl("annotate", "secret", "fairlead-keys", "kubectl.kubernetes.io/last-applied-configuration-")
	kubectl(append(prune, install("--offline", "--existing-key"))...)
	expectKey("an offline upgrade with --prune")

	// The rotation in docs/guides/security.md#rotate-the-encryption-key recreates the Secret with another type.
	rotated := filepath.Join(t.TempDir(), "secret.json")
	for _, arguments := range [][]string{
		{"get", "secret", "fairlead-keys", "-o", "json"},
		{"patch", "--local", "-f", rotated, "--type", "merge", "-o", "json", "-p",
			`{"type": "fairlead.io/rotated-key-1", "data": {"key": "bmV3"}}`},
	} {
		if err := os.WriteFile(rotated, []byte(kubectl(arguments...)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	kubectl("replace", "--force", "-f", rotated)
	installed = "bmV3"
	if out, err := try("apply", "-k", first); err == nil || !strings.Contains(out, "field is immutable") {
		t.Errorf("the output from before the rotation was not rejected: %v\n%s", err, out)
	}
	kubectl(append(prune, install())...)
	expectKey("a rotation and an upgrade with --prune")
}

// The defaults that an API server adds must not count as edits, which would stop --apply.
func TestInstall_AppliesAgainAndKeepsEdits(t *testing.T) {
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster,
		WithoutFairlead: true})
	kubeconfig := env.Clusters[0].Kubeconfig
	tools := t.TempDir()
	must.NoError(t, os.Symlink(env.Kubectl, filepath.Join(tools, "kubectl")))
	t.Setenv("PATH", tools+string(os.PathListSeparator)+os.Getenv("PATH"))
	kubectl := func(arguments ...string) string {
		t.Helper()
		out, err := exec.CommandContext(t.Context(), env.Kubectl,
			append([]string{"--kubeconfig", kubeconfig, "-n", "spinnaker"}, arguments...)...).CombinedOutput()
		if err != nil {
			t.Fatalf("kubectl %v: %v\n%s", arguments, err, out)
		}
		return string(out)
	}
	// Clouddriver has no pods, because --apply would wait for their bridges, which simulated nodes do not run.
	base := t.TempDir()
	must.NoError(t, os.CopyFS(base, os.DirFS(kustomizeBase)))
	clouddriver := filepath.Join(base, "base/clouddriver/deployment.yml")
	withoutPods := strings.Replace(readFile(t, clouddriver), "replicas: 1", "replicas: 0", 1)
	must.NoError(t, os.WriteFile(clouddriver, []byte(withoutPods), 0o600))
	install := func(flags ...string) string {
		return sourceInstaller.runInstall(t, append(flags, "--kubeconfig", kubeconfig, "--base", base)...)
	}
	kubectl("create", "namespace", "spinnaker")
	kubectl("apply", "-k", base)
	install("--apply")
	kubectl("set", "env", "deployment/clouddriver", "-c", "fairlead-bridge", "HTTPS_PROXY=http://proxy")
	install("--apply")
	// No bridge runs here that could issue the certificate.
	kubectl("create", "secret", "generic", "fairlead-plugin-certificate")
	kubectl("apply", "-k", install("--method", "standalone"))
	install("--apply")
	if variables := kubectl("set", "env", "deployment/fairlead-bridge", "--list"); !strings.Contains(variables,
		"HTTPS_PROXY=http://proxy") {
		t.Errorf("the bridges lost the user's variable:\n%s", variables)
	}
}
