package join_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/validation"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/internal/release"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// parseResources parses a manifest with kubectl's YAML library, and returns the resources by kind.
func parseResources(t *testing.T, manifest string) (byKind map[string]*unstructured.Unstructured, kinds []string) {
	t.Helper()
	byKind = map[string]*unstructured.Unstructured{}
	for text := range strings.SplitSeq(manifest, "\n---\n") {
		resource := &unstructured.Unstructured{}
		must.NoError(t, yaml.UnmarshalStrict([]byte(text), resource))
		byKind[resource.GetKind()], kinds = resource, append(kinds, resource.GetKind())
	}
	return byKind, kinds
}

func nestedField(t *testing.T, resource *unstructured.Unstructured, path ...string) any {
	t.Helper()
	value, _, err := unstructured.NestedFieldNoCopy(resource.Object, path...)
	must.NoError(t, err)
	return value
}

func TestManifest_IsCompleteAtEveryLevel(t *testing.T) {
	for _, level := range join.RBACLevels {
		a := newAgent()
		a.RBACLevel, a.Namespace = level, "yes"
		all, kinds := parseResources(t, newFakeBridge().enroll(t, a).Manifest)
		if diff := cmp.Diff([]string{"Namespace", "ServiceAccount", "ClusterRole", "ClusterRoleBinding", "Secret",
			"ConfigMap", "Deployment"}, kinds); diff != "" {
			t.Fatalf("%s: %s", level, diff)
		}
		for _, kind := range []string{"ServiceAccount", "Secret", "ConfigMap", "Deployment"} {
			if got := nestedField(t, all[kind], "metadata", "namespace"); got != "yes" {
				t.Errorf("%s: the %s is in namespace %v", level, kind, got)
			}
		}
		// The names are the same at every level, so that applying a lower level revokes the higher one.
		const role = "fairlead-agent:yes:prod-eu"
		if all["ClusterRole"].GetName() != role || all["ClusterRoleBinding"].GetName() != role ||
			nestedField(t, all["ClusterRoleBinding"], "roleRef", "name") != role {
			t.Errorf("%s: got %v", level, all["ClusterRoleBinding"])
		}
	}
}

func TestManifest_AccountsShareOnlyTheNamespace(t *testing.T) {
	owners := map[string]string{}
	long := strings.Repeat("a", 62)
	for _, account := range []string{"prod-eu", "prod.eu", "Prod_EU", "prod-", "123", "token", long + "b", long + "c"} {
		a := newAgent()
		a.Account = account
		all, _ := parseResources(t, newFakeBridge().enroll(t, a).Manifest)
		delete(all, "Namespace")
		for kind, resource := range all {
			id := kind + "/" + resource.GetName()
			if owner, shared := owners[id]; shared {
				t.Errorf("%s and %s share %s", owner, account, id)
			}
			owners[id] = account
		}
		pod := all["Deployment"].GetName() + "-0123456789-abcde"
		if problems := validation.IsDNS1123Label(pod); len(problems) > 0 {
			t.Errorf("%s: %s: %v", account, pod, problems)
		}
	}
}

// deleteCommand returns the kinds and the label selector of the first "kubectl delete -l" command in a text.
func deleteCommand(t *testing.T, text string) (kinds []string, selector labels.Selector) {
	t.Helper()
	match := regexp.MustCompile(`kubectl delete (\S+) -A \\\n#? +-l (\S+)`).FindStringSubmatch(text)
	if match == nil {
		t.Fatalf("no delete command in:\n%s", text)
	}
	selector, err := labels.Parse(match[2])
	must.NoError(t, err)
	return strings.Split(match[1], ","), selector
}

func TestManifest_DeleteCommandSelectsExactlyOneAgent(t *testing.T) {
	long := strings.Repeat("a", 62)
	var manifests []string
	for _, test := range []struct{ account, namespace, level string }{
		{"prod-eu", "fairlead", "deploy"}, {"prod-us", "fairlead", "admin"}, {"prod-eu", "yes", "view"},
		{"prod-", "123", "deploy"}, {long + "b", long + "a", "deploy"}, {long + "c", long + "a", "deploy"},
	} {
		a := newAgent()
		a.Account, a.Namespace, a.RBACLevel = test.account, test.namespace, test.level
		a.EnrollWithin = time.Hour
		manifests = append(manifests, newFakeBridge().enroll(t, a).Manifest)
	}
	check := func(source string, owner int) {
		kinds, selector := deleteCommand(t, source)
		for i, manifest := range manifests {
			all, _ := parseResources(t, manifest)
			for kind, resource := range all {
				matches := selector.Matches(labels.Set(resource.GetLabels()))
				if want := i == owner && kind != "Namespace"; matches != want {
					t.Errorf("%s matches %s %s: got %t, want %t", selector, kind, resource.GetName(), matches, want)
				}
				if matches && !slices.Contains(kinds, strings.ToLower(kind)) {
					t.Errorf("the command deletes %v, but not %s", kinds, kind)
				}
			}
		}
	}
	for i, manifest := range manifests {
		check(manifest, i)
	}
	page, err := os.ReadFile("../../../../docs/guides/upgrade.md")
	must.NoError(t, err)
	check(string(page), 0)
}

func TestManifest_AppliesImageAndOpenShiftOptions(t *testing.T) {
	a, bridge := newAgent(), newFakeBridge()
	a.Registry, a.ImagePullSecret, a.OpenShift = "127.0.0.1:5000/mirror", "123", true
	bridge.status.AgentsImagePullSecret = "other"
	in := bridge.enroll(t, a)
	all, _ := parseResources(t, in.Manifest)
	for key, want := range map[string]any{
		"imagePullSecrets": []any{map[string]any{"name": "123"}},
		"securityContext": map[string]any{"runAsNonRoot": true,
			"seccompProfile": map[string]any{"type": "RuntimeDefault"}},
	} {
		if diff := cmp.Diff(want, nestedField(t, all["Deployment"], "spec", "template", "spec", key)); diff != "" {
			t.Errorf("%s: %s", key, diff)
		}
	}
	for _, want := range []string{"oci://127.0.0.1:5000/mirror/charts/fairlead-agent", "--plain-http",
		"image.repository=127.0.0.1:5000/mirror/fairlead-agent", "image.pullSecrets[0].name=123", "openshift=true"} {
		if !strings.Contains(in.Scripts[0].Text, want) {
			t.Errorf("the Helm script lacks %q:\n%s", want, in.Scripts[0].Text)
		}
	}
}

// The kubectl script must keep the names and the immutable fields of the checked-in manifest, to upgrade it in place.
func TestScripts_KubectlMatchesCheckedInManifest(t *testing.T) {
	content, err := os.ReadFile("../../../../agent/deploy/manifests/fairlead-agent.yaml")
	must.NoError(t, err)
	want, _ := parseResources(t, release.Current().FillPlaceholders(string(content), registry))
	_, manifest, _ := strings.Cut(newFakeBridge().enroll(t, newAgent()).Scripts[2].Text, "<<'EOF'\n")
	manifest, _, _ = strings.Cut(manifest, "\nEOF\n")
	got, _ := parseResources(t, manifest)
	unstructured.RemoveNestedField(got["Deployment"].Object, "spec", "template", "metadata", "annotations")
	for kind := range want {
		if diff := cmp.Diff(want[kind], got[kind]); diff != "" {
			t.Errorf("%s: %s", kind, diff)
		}
	}
}
