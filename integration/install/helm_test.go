package install

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// The suite runs Helm as a program, because its library would hold back the version of client-go.

// helmKubeVersion is the version of the cluster that charts are rendered for.
const helmKubeVersion = "1.34.2"

// findHelm returns the path of Helm 3, which is the oldest major version that the guides support.
var findHelm = sync.OnceValues(func() (string, error) { return findTool("helm3") })

// findTool returns the path of a pinned tool, and installs the tool if necessary.
func findTool(name string) (string, error) {
	return output(exec.Command("go", "run", "-C", "../..", "./testenv/cmd/prepare", "path", name))
}

// output returns what a command prints. An error includes the command's standard error.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	stdout, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%w: %s%s", err, stdout, &stderr)
	}
	return strings.TrimSpace(string(stdout)), nil
}

// runHelm runs Helm without the user's kubeconfig. values is nil for a command that takes none.
func runHelm(values map[string]any, arguments ...string) (string, error) {
	helm, err := findHelm()
	if err != nil {
		return "", err
	}
	cmd := exec.Command(helm, arguments...)
	cmd.Env = []string{"HOME=" + sharedDir, "KUBECONFIG=" + os.DevNull}
	if values == nil {
		return output(cmd)
	}

	encoded, err := json.Marshal(values)
	if err != nil {
		return "", err
	}
	cmd.Args = append(cmd.Args, "--values=-")
	cmd.Stdin = bytes.NewReader(encoded)
	return output(cmd)
}

// helmTemplate renders a chart with its hooks, for a release in a namespace.
func helmTemplate(chart, release, namespace string, values map[string]any, flags ...string) ([]byte, error) {
	arguments := []string{"template", release, chart, "--namespace=" + namespace, "--kube-version=" + helmKubeVersion}
	manifests, err := runHelm(values, append(arguments, flags...)...)
	return []byte(manifests + "\n"), err
}

// helmRelease is the JSON output of "helm install" and "helm upgrade".
type helmRelease struct {
	Namespace, Manifest string
	Version             int
	Info                struct{ Status string }
	Hooks               []struct {
		Name, Manifest string
		Events         []string
	}
}

// helm runs a command for the release "agent" in a namespace of the fixture's cluster.
func (x *fixture) helm(t *testing.T, namespace string, values map[string]any, command string, more ...string) string {
	t.Helper()
	arguments := []string{command, "agent", "--namespace=" + namespace, "--kubeconfig=" + x.env.Clusters[0].Kubeconfig}
	printed, err := runHelm(values, append(arguments, more...)...)
	must.NoError(t, err)
	return printed
}

// deployChart runs "helm install" or "helm upgrade" with the agent's chart.
func (x *fixture) deployChart(t *testing.T, namespace string, values map[string]any, command string,
	flags ...string) (release *helmRelease) {
	t.Helper()
	printed := x.helm(t, namespace, values, command, slices.Concat(flags, []string{chartDirectory, "--output=json"})...)
	must.NoError(t, json.Unmarshal([]byte(printed), &release))
	return release
}

func (x *fixture) installChart(t *testing.T, namespace string, values map[string]any) *helmRelease {
	t.Helper()
	return x.deployChart(t, namespace, values, "install", "--create-namespace", "--wait")
}

// copyChart returns a copy of the agent's chart. fields replace those of Chart.yaml, and have the form "name: value".
func copyChart(t *testing.T, fields ...string) string {
	t.Helper()
	chart := t.TempDir()
	must.NoError(t, os.CopyFS(chart, os.DirFS(chartDirectory)))

	file := filepath.Join(chart, "Chart.yaml")
	metadata := parseValues(t, readFile(t, file))
	for _, field := range fields {
		name, value, _ := strings.Cut(field, ": ")
		metadata[name] = value
	}
	encoded, err := json.Marshal(metadata)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file, encoded, 0o644))
	return chart
}

// resultHeader precedes the output of the template that addResultTemplate adds.
const resultHeader = "# Source: fairlead-agent/templates/zz-result.yaml\n"

// addResultTemplate makes "helm template" print the value of a template expression, which cutResult reads.
func addResultTemplate(t *testing.T, chart, expression string) {
	t.Helper()
	template := "result: {{ " + expression + " | toJson }}\n"
	must.NoError(t, os.WriteFile(filepath.Join(chart, "templates", "zz-result.yaml"), []byte(template), 0o644))
}

// cutResult decodes the value of addResultTemplate's expression into result, and returns the other manifests.
func cutResult(t *testing.T, manifests []byte, result any) string {
	t.Helper()
	before, rest, _ := strings.Cut(string(manifests), "---\n"+resultHeader+"result: ")
	encoded, after, _ := strings.Cut(rest, "\n")
	must.NoError(t, json.Unmarshal([]byte(encoded), result))
	return before + after
}
