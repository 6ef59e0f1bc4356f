package join_test

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin/join"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestParseValues_NamesFieldAndFix(t *testing.T) {
	for _, test := range []struct{ text, want string }{
		{"# nothing", "expected Helm values"},
		{"- a", "expected Helm values"},
		{"replicas: 2", `unsupported value "replicas"; the supported values are resources,`},
		{"NodeSelector: {a: b}", `"NodeSelector"`},
		{"rbac: {namespace: [shop]}", `"rbac.namespace"`},
		{"token: {value: hunter2}", `"token"`},
		{"rbac: {}\n\nrbac: {}", "line 3"},
		{"rbac: {}\n---\nrbac: {}", "multiple YAML documents"},
		{"rbac: {namespaces: shop}", "rbac.namespaces: got string, expected a list"},
		{"rbac: {namespaces: ['team-*']}", `rbac.namespaces[0]: Invalid value: "team-*"`},
		{"rbac: {namespaces: [null]}", `rbac.namespaces[0]: Invalid value: ""`},
		{"rbac: {namespaces: [a, a]}", "rbac.namespaces[1]: Duplicate"},
		{"rbac: {level: root}", `rbac.level: Unsupported value: "root"`},
		{"rbac: {extraRules: [{resources: [a], verbs: [get]}]}", "set apiGroups"},
		{"rbac: {namespaces: [a], extraRules: [{nonResourceURLs: [/], verbs: [get]}]}", "cannot be combined"},
		{"rbac: {extraRules: [{apiGroups: [apps/v1], resources: [a], verbs: [get]}]}", "omit the version"},
		{"rbac: {extraRules: [{apiGroups: [a], resources: [Role], verbs: [get]}]}", "lowercase plural"},
		{"rbac: {extraRules: [{apiGroups: [a], resources: [a], verbs: [apply]}]}", `verbs[0]: Invalid value: "apply"`},
		{"rbac: {namespaces: [a], extraRules: [{apiGroups: [''], resources: [namespaces], verbs: [create]}]}",
			"a Role cannot grant this"},
		{"resources: {requests: {memory: 128m}}", `invalid quantity "128m"`},
		{"nodeSelector: {system: yes}", " nodeSelector: got bool, expected a string (quote"},
		{"nodeSelector: {pool: a b}", `nodeSelector: Invalid value: "a b"`},
		{"podLabels: {app.kubernetes.io/instance: a}", "reserved"},
		{"tolerations: [{key: a, effect: noschedule}]", `tolerations[0].effect: Unsupported value: "noschedule"`},
		{"tolerations: [{effect: NoSchedule}]", "use operator Exists"},
		{"resources: {limit: {cpu: 1}}", `"resources.limit"`},
		{"resources: {limits: {CPU: 1}}", `unknown resource "CPU"`},
		{"resources: {limits: {memory: 1GB}}", `resources.limits.memory: invalid quantity "1GB"`},
		{"resources: {requests: {memory: 1Gi}}", "(1Gi) exceeds resources.limits.memory (512Mi)"},
	} {
		_, err := join.ParseValues("my.yaml", []byte(test.text))
		if err == nil || !strings.Contains(err.Error(), test.want) || !strings.Contains(err.Error(), "my.yaml") ||
			strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", test.text, err, test.want)
		}
	}
}

func TestManifest_ProtectsOrOmitsNamespace(t *testing.T) {
	a := newAgent()
	all, _ := parseResources(t, newFakeBridge().enroll(t, a).Manifest)
	if got := all["Namespace"].GetAnnotations(); got["kustomize.toolkit.fluxcd.io/prune"] != "disabled" ||
		got["argocd.argoproj.io/sync-options"] != "Prune=false,Delete=false" {
		t.Errorf("the Namespace has the annotations %v", got)
	}
	a.OmitsNamespace = true
	in := newFakeBridge().enroll(t, a)
	for _, script := range append(in.Scripts, join.Script{Text: in.Manifest}) {
		if strings.Contains(script.Text, "kind: Namespace") || strings.Contains(script.Text, "create namespace") {
			t.Errorf("the output creates the namespace:\n%s", script.Text)
		}
	}
}

func TestManifestWarnings_NameWhatApplyCannotDo(t *testing.T) {
	for _, test := range []struct {
		account, values         string
		omitsNamespace, isSaved bool
		want                    string
	}{
		{"new", "{}", false, false, ""},
		{"new", "{}", false, true, "add --create-namespace=false"},
		{"new", "rbac: {namespaces: [a]}", true, true, ""},
		{"existing", "{}", false, false, "if you removed a namespace"},
		{"existing", "{}", true, false, "a prune can delete it"},
		{"existing", "rbac: {namespaces: [a]}", false, false, "fairlead:existing,metadata.namespace!=a'"},
	} {
		values, err := join.ParseValues("values.yaml", []byte(test.values))
		must.NoError(t, err)
		a := newAgent()
		a.Account, a.Values, a.OmitsNamespace = test.account, values, test.omitsNamespace
		got := strings.Join(newFakeBridge().enroll(t, a).ManifestWarnings(test.isSaved), "\n")
		if !strings.Contains(got, test.want) || (got == "") != (test.want == "") {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
