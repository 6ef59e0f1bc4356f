package install

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	lifecycleGuide    = "docs/guides/clusters.md"
	lifecycleExamples = "../../docs/guides/clusters"
	exampleRegion     = "eu"
)

// copyExamples copies the guide's files to a directory, and replaces placeholders with pairs of old and new text.
func copyExamples(t *testing.T, dir string, replacements ...string) {
	t.Helper()
	files, err := fs.Glob(os.DirFS(lifecycleExamples), "*")
	must.NoError(t, err)
	for _, name := range files {
		text := strings.NewReplacer(replacements...).Replace(readFile(t, filepath.Join(lifecycleExamples, name)))
		must.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
}

// substituteCluster sets the two variables of the template, as Flux, Terraform and envsubst do.
func substituteCluster(text, name string) string {
	return strings.NewReplacer("${cluster_name}", name, "${region}", exampleRegion).Replace(text)
}

func parseValues(t *testing.T, text string) (values map[string]any) {
	t.Helper()
	must.NoError(t, yaml.UnmarshalStrict([]byte(text), &values))
	return values
}

// fluxValues returns the values of the guide's HelmRelease, with the variables of its Flux Kustomization.
func fluxValues(t *testing.T, dir string) map[string]any {
	var cluster struct {
		Spec struct {
			PostBuild struct{ Substitute map[string]string }
		}
	}
	must.NoError(t, yaml.Unmarshal([]byte(readFile(t, filepath.Join(dir, "flux-cluster.yaml"))), &cluster))
	all := renderObjects(t, func() ([]byte, error) { return Kustomize(dir) })
	text := findObject[corev1.ConfigMap](t, all, "ConfigMap", "fairlead-agent-values").Data["values.yaml"]
	return parseValues(t, os.Expand(text, func(name string) string { return cluster.Spec.PostBuild.Substitute[name] }))
}

// argoCDValues returns the values of the Application that the guide's ApplicationSet describes for a cluster.
func argoCDValues(t *testing.T, dir, name string) map[string]any {
	parsed, err := template.New("argocd.yaml").Option("missingkey=error").ParseFiles(filepath.Join(dir, "argocd.yaml"))
	must.NoError(t, err)
	var text strings.Builder
	must.NoError(t, parsed.Execute(&text, map[string]any{"name": name, "nameNormalized": name,
		"server": "https://cluster.invalid", "metadata": map[string]any{
			"labels": map[string]string{"region": exampleRegion}}}))

	type source struct {
		Helm struct {
			ValueFiles []string
			Parameters []struct{ Name, Value string }
		}
	}
	var set struct {
		Spec struct {
			Template struct{ Spec struct{ Sources []source } }
		}
	}
	must.NoError(t, yaml.Unmarshal([]byte(text.String()), &set))
	helm := set.Spec.Template.Spec.Sources[0].Helm
	values := parseValues(t, readFile(t, filepath.Join(dir, filepath.Base(helm.ValueFiles[0]))))
	var flags []string
	for _, parameter := range helm.Parameters {
		flags = append(flags, "--set-string="+parameter.Name+"="+parameter.Value)
	}

	// A chart without defaults and templates has exactly the values that Helm is given.
	chart := t.TempDir()
	must.NoError(t, os.Mkdir(filepath.Join(chart, "templates"), 0o755))
	metadata := readFile(t, filepath.Join(chartDirectory, "Chart.yaml"))
	must.NoError(t, os.WriteFile(filepath.Join(chart, "Chart.yaml"), []byte(metadata), 0o644))
	addResultTemplate(t, chart, ".Values")
	manifests, err := helmTemplate(chart, "fairlead-agent", "fairlead", values, flags...)
	must.NoError(t, err)

	var merged map[string]any
	cutResult(t, manifests, &merged)
	return merged
}

func TestLifecycleExamples_RenderTheSameAgent(t *testing.T) {
	const name = "edge-1"
	dir := t.TempDir()
	copyExamples(t, dir, "PIN", testCAPin)
	want := parseValues(t, substituteCluster(readFile(t, filepath.Join(dir, "values.yaml")), name))
	for tool, got := range map[string]any{"Flux": fluxValues(t, dir), "Argo CD": argoCDValues(t, dir, name)} {
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the values of %s (-want +got):\n%s", tool, diff)
		}
	}

	all := renderObjects(t, func() ([]byte, error) {
		return helmTemplate(chartDirectory, "fairlead-agent", "fairlead", want)
	})
	for _, o := range all {
		if o.GetKind() == "Secret" {
			t.Errorf("the template has the Secret %s, which would be in Git and could be pruned", o.GetName())
		}
	}
	config := findObject[corev1.ConfigMap](t, all, "ConfigMap", "fairlead-agent").Data["fairlead-agent.yml"]
	for _, setting := range []string{"cacheFields: reduced", "dynamicAccountsEnabled: false", "certificateSecret: "} {
		if !strings.Contains(config, setting) {
			t.Errorf("the configuration lacks %q:\n%s", setting, config)
		}
	}
}

func TestLifecycleGuide_ShowsTheTestedPolicy(t *testing.T) {
	want := parseValues(t, readFile(t, filepath.Join(lifecycleExamples, "fairlead-bridge.yml")))
	// Groups are optional, so the guide omits the example's group.
	delete(want["accounts"].(map[string]any), "groups")
	if diff := cmp.Diff(want, parseValues(t, indentedBlock(t, lifecycleGuide, "policies:"))); diff != "" {
		t.Errorf("(-file +guide):\n%s", diff)
	}
}
