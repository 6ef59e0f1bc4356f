package install

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// fakeAPIServer answers the chart's lookups for a cluster that has only the resources at the given paths. It
// returns its URL.
func fakeAPIServer(t *testing.T, existing ...string) string {
	const resourceList = `{"kind": "APIResourceList", "resources": [{"name": %q, "kind": %q, "namespaced": %t}]}`
	responses := map[string]string{
		"/api/v1": fmt.Sprintf(resourceList, "configmaps", "ConfigMap", true),
		"/apis/rbac.authorization.k8s.io/v1": fmt.Sprintf(resourceList, "clusterrolebindings",
			"ClusterRoleBinding", false),
		"/api/v1/namespaces/fairlead/configmaps": `{"apiVersion": "v1", "kind": "ConfigMapList", "items": []}`,
	}
	for _, path := range existing {
		responses[path] = `{"apiVersion": "v1", "kind": "Existing"}`
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, isKnown := responses[r.URL.Path]
		if !isKnown {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, response)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// renderedChart is what "helm install" would apply and print. Manifest includes the hooks.
type renderedChart struct{ Manifest, Notes string }

// renderForCluster renders a copy of the chart as "helm install" does, for a cluster that serves additional APIs.
func renderForCluster(t *testing.T, apiServer, chart, values string, apis ...string) (renderedChart, error) {
	t.Helper()
	addResultTemplate(t, chart, `include (print .Template.BasePath "/NOTES.txt") .`)
	flags := []string{"--dry-run=server", "--kube-apiserver=" + apiServer}
	for _, api := range apis {
		flags = append(flags, "--api-versions="+api)
	}
	manifests, err := helmTemplate(chart, "fairlead-agent", "fairlead", chartValues(t, values), flags...)
	if err != nil {
		return renderedChart{}, err
	}

	var rendered renderedChart
	rendered.Manifest = cutResult(t, manifests, &rendered.Notes)
	return rendered, nil
}

// templateObjects returns the resources that "helm template" prints.
func templateObjects(t *testing.T, name, namespace, values string) []*object {
	t.Helper()
	return renderObjects(t, func() ([]byte, error) {
		return helmTemplate(chartDirectory, name, namespace, chartValues(t, values))
	})
}

// Flux appends "+DIGEST" to the version of a chart from an OCIRepository.
func TestChart_HasValidLabelsForEveryVersion(t *testing.T) {
	for _, version := range []string{"9.1.0+0123456789ab", "9.1.0-dev.20260102150405-g0123456789ab+0123456789ab",
		"9.1.0-" + strings.Repeat("a", 41) + "+0123456789ab"} {
		c := copyChart(t, "version: "+version, "appVersion: "+version)
		all, err := ParseObjects([]byte(renderChart(t, c, "").Manifest))
		must.NoError(t, err)
		for _, o := range all {
			for _, problem := range metavalidation.ValidateLabels(o.GetLabels(), field.NewPath(o.GetKind())) {
				t.Errorf("version %s: %v", version, problem)
			}
		}
	}
}

// A tool that applies rendered manifests would run a hook immediately.
func TestChart_TemplateIsRepeatableAndHasNoHooks(t *testing.T) {
	for name, values := range chartCases {
		all := templateObjects(t, "prod", "fairlead", values)
		if diff := cmp.Diff(all, templateObjects(t, "prod", "fairlead", values)); diff != "" {
			t.Errorf("%s: a second rendering differs: %s", name, diff)
		}
		for _, o := range all {
			if hook := o.GetAnnotations()["helm.sh/hook"]; hook != "" {
				t.Errorf("%s: %s %s is a %s hook", name, o.GetKind(), o.GetName(), hook)
			}
		}
	}
}

func TestChart_QuotesNamesThatAreNotStringsInYAML(t *testing.T) {
	const values = `
token: {value: t, certificateSecret: "1"}
accounts: [{name: a, serviceAccount: true, onlyNamespacedResources: true, namespaces: ["null"]}]
rbac: {namespaces: ["null"]}
replicas: 2
networkPolicy: {enabled: true}
podMonitor: {enabled: true}`
	for _, o := range templateObjects(t, "1234", "no", values) {
		if namespace := o.GetNamespace(); namespace != "no" && namespace != "null" {
			t.Errorf("%s %s is in the namespace %q", o.GetKind(), o.GetName(), namespace)
		}
		if _, _, err := unstructured.NestedStringMap(o.Object, "metadata", "labels"); err != nil {
			t.Errorf("%s: %v", o.GetKind(), err)
		}
		if o.GetKind() == "RoleBinding" {
			findObject[rbacv1.RoleBinding](t, []*object{o}, o.GetKind(), o.GetName())
		}
	}
}

// Helm rejects a resource of another release, but kubectl, Argo CD and Spinnaker overwrite it, and later delete it.
func TestChart_ReleasesShareNoResources(t *testing.T) {
	for _, values := range []string{"rbac: {impersonate: true}", "rbac: {level: admin}", chartCases["namespaces"]} {
		owners := map[string]string{}
		for _, owner := range []string{"team/prod-eu", "team-prod/eu", "team/eu", "team-a/b-c", "team-a-b/c"} {
			namespace, name, _ := strings.Cut(owner, "/")
			for _, o := range templateObjects(t, name, namespace, values) {
				key := o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName()
				if other, isTaken := owners[key]; isTaken {
					t.Errorf("releases %s and %s both have %s", other, owner, key)
				}
				owners[key] = owner
			}
		}
	}
}

// Without a namespace, the command would remove the release of that name in the current namespace.
func TestChart_NotesNameTheNamespaceInEveryCommand(t *testing.T) {
	commands := 0
	for line := range strings.Lines(renderChart(t, copyChart(t), "").Notes) {
		if !strings.HasPrefix(line, "  ") {
			continue
		}
		commands++
		if !strings.Contains(line, " -n fairlead") {
			t.Errorf("no namespace in: %s", line)
		}
	}
	if commands != 3 {
		t.Errorf("the notes have %d commands, want 3", commands)
	}
}

func TestChart_ProtectsOnlyTheIdentitySecretFromPruning(t *testing.T) {
	protections := map[string]string{
		"helm.sh/resource-policy":            "keep",
		"argocd.argoproj.io/sync-options":    "Prune=false",
		"argocd.argoproj.io/compare-options": "IgnoreExtraneous",
		"kustomize.toolkit.fluxcd.io/prune":  "disabled",
	}
	for values, holdsIdentity := range map[string]bool{
		"token: {value: t, certificateSecret: prod-fairlead-agent-token}": true,
		"token: {value: t, certificateSecret: other}":                     false,
		"token: {value: t}": false,
	} {
		all := templateObjects(t, "prod", "fairlead", values)
		secret := all[slices.IndexFunc(all, func(o *object) bool { return o.GetKind() == "Secret" })]
		for key, value := range protections {
			if got := secret.GetAnnotations()[key]; (got == value) != holdsIdentity {
				t.Errorf("%s: the annotation %s is %q", values, key, got)
			}
		}
	}
}

// Spinnaker's Deploy stage renames other ConfigMaps and Secrets to NAME-v000. The agent would then neither find the
// Secret for its key, nor see the removal of an account.
func TestManifests_AreNotVersionedBySpinnaker(t *testing.T) {
	sources := map[string][]*object{
		"chart": templateObjects(t, "prod", "fairlead", "token: {value: t}"),
		"manifests": renderObjects(t, func() ([]byte, error) {
			return []byte(readFile(t, filepath.Join(agentDeployDir, "manifests/configuration.yaml"))), nil
		}),
	}
	for _, directory := range kustomizations {
		sources[directory] = renderObjects(t, func() ([]byte, error) {
			return Kustomize(filepath.Join(agentDeployDir, directory))
		})
	}
	for source, all := range sources {
		for _, o := range all {
			isVersionedKind := o.GetKind() == "ConfigMap" || o.GetKind() == "Secret"
			if isVersionedKind && o.GetAnnotations()["strategy.spinnaker.io/versioned"] != "false" {
				t.Errorf("%s: Spinnaker would version %s %s", source, o.GetKind(), o.GetName())
			}
		}
	}
}

func TestChart_EmptyNamespacesNeverGrantTheCluster(t *testing.T) {
	const (
		limited = "accounts: [{name: a, serviceAccount: true, onlyNamespacedResources: true, namespaces: []}]\n"
		listed  = "accounts: [{name: a, serviceAccount: true, onlyNamespacedResources: true, namespaces: [shop]}]\n"
		scoped  = "accounts: [{name: a, serviceAccount: true, onlyNamespacedResources: true}]\n"
		remote  = "accounts: [{name: a}]\nkubeconfigSecret: k\n"
		rules   = `extraRules: [{apiGroups: [""], resources: [secrets], verbs: [get]}]`
		binding = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/fairlead-fairlead-agent-deploy"
		config  = "/api/v1/namespaces/fairlead/configmaps/fairlead-agent"
	)
	for name, test := range map[string]struct {
		values   string
		existing []string
		want     string
	}{
		"omitted":                   {values: limited, want: "accepted"},
		"null":                      {values: "rbac: {namespaces: null}", want: "rejected"},
		"both lists empty":          {values: limited + "rbac: {namespaces: []}", want: "rejected"},
		"account with namespaces":   {values: listed + "rbac: {namespaces: []}", want: "rejected"},
		"only namespaced resources": {values: scoped + "rbac: {namespaces: []}", want: "rejected"},
		"only extra rules":          {values: remote + "rbac: {namespaces: [], " + rules + "}", want: "rejected"},
		"installed with Roles":      {listed + "rbac: {namespaces: []}", []string{config}, "rejected"},
		"no permissions":            {values: remote + "rbac: {namespaces: []}", want: "accepted"},
		"own roles":                 {values: limited + "rbac: {namespaces: [], create: false}", want: "accepted"},
		"no accounts":               {values: "rbac: {namespaces: []}", want: "rejected"},
		"already for whole cluster": {limited + "rbac: {namespaces: []}", []string{config, binding}, "rejected"},
	} {
		_, err := renderForCluster(t, fakeAPIServer(t, test.existing...), copyChart(t), test.values)
		got := "accepted"
		switch {
		case err != nil && strings.Contains(err.Error(), "namespaces"):
			got = "rejected"
		case err != nil:
			t.Fatalf("%s: %v", name, err)
		}
		if got != test.want {
			t.Errorf("%s: the values are %s, want %s (%v)", name, got, test.want, err)
		}
	}
}
