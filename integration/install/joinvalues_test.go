package install

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

const valuesGuide = "docs/reference/accounts.md"

// indentedBlock returns the first indented code block of a page that contains text.
func indentedBlock(t *testing.T, page, text string) string {
	t.Helper()
	for block := range strings.SplitSeq(readFile(t, filepath.Join("../..", page)), "\n\n") {
		if strings.HasPrefix(block, "    ") && strings.Contains(block, text) {
			return strings.ReplaceAll("\n"+block, "\n    ", "\n") + "\n"
		}
	}
	t.Fatalf("%s has no block with %q", page, text)
	return ""
}

func valuesFlag(t *testing.T, values string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "values.yaml")
	must.NoError(t, os.WriteFile(file, []byte(values), 0o600))
	return " --values " + file
}

// valueEffects returns the parts of an agent's resources that the values of "agent join" affect.
func valueEffects(t *testing.T, manifest string) map[string]any {
	t.Helper()
	all, err := ParseObjects([]byte(manifest))
	must.NoError(t, err)
	effects := map[string]any{}
	for _, o := range all {
		switch kind := o.GetKind(); kind {
		case "Deployment":
			pod := deploymentOf(t, all, o.GetName()).Spec.Template
			effects[kind] = []any{pod.Spec.Containers[0].Resources, pod.Spec.NodeSelector, pod.Spec.Tolerations,
				pod.Spec.Affinity, pod.Spec.PriorityClassName, pod.Labels["yes"], pod.Annotations["note"]}
		case "Role", "ClusterRole":
			if rules := o.Object["rules"].([]any); len(rules) > 0 {
				effects[kind+"/"+o.GetNamespace()] = rules
			}
		case "RoleBinding", "ClusterRoleBinding":
			effects[kind+"/"+o.GetNamespace()] = o.Object["roleRef"].(map[string]any)["kind"]
		case "ConfigMap":
			var config struct{ Kubernetes struct{ Accounts []any } }
			text := o.Object["data"].(map[string]any)["fairlead-agent.yml"].(string)
			must.NoError(t, yaml.Unmarshal([]byte(text), &config))
			effects[kind] = config.Kubernetes.Accounts
		}
	}
	return effects
}

// renderOnly makes a script of "agent join" print its resources instead of installing them.
const renderOnly = `
helm() { shift 2; command helm template --kube-version 1.34.2 "$@"; }
kubectl() { shift 2; case "$*" in "apply -f -") cat;; "apply -k .") command kubectl kustomize;; esac; }
`

// joinMatchesHelm compares each output of "agent join --values" with Helm's rendering of the same file.
func (x *fixture) joinMatchesHelm(t *testing.T) {
	for _, test := range []struct{ values, account string }{
		{values: "resources:\ntolerations: []\nrbac: {level: view}\n"},
		{values: indentedBlock(t, valuesGuide, "tolerations:") + indentedBlock(t, valuesGuide, "extraRules:")},
		{values: "rbac: {level: none, namespaces: [shop],\n" +
			"  extraRules: [{apiGroups: [a], resources: [b], verbs: [get]}]}\n"},
		{values: "rbac: {level: none, extraRules: [{apiGroups: [a], resources: [b], verbs: [get]}]}\n"},
		{account: `, namespaces: [shop, pay], onlyNamespacedResources: true`, values: `
resources: {limits: {memory: null, cpu: 1.5}, requests: {memory: 2000000000}}
nodeSelector: &labels {"yes": "no"}
podLabels: {<<: *labels}
podAnnotations: {note: "$(exit 1)\nEOF\n---\n{{ .Values }}"}
priorityClassName: high
tolerations: [{operator: Exists, effect: NoExecute, tolerationSeconds: 3000000}]
affinity:
  nodeAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 1, preference: {matchExpressions: [{key: zone, operator: In, values: ["1"]}]}}
rbac: {namespaces: [shop, pay], extraRules: [{apiGroups: [""], resources: [namespaces], verbs: [get]}]}
`},
	} {
		rendered, err := helmTemplate(chartDirectory, "fairlead-agent", "fairlead",
			chartValues(t, test.values+"accounts: [{name: same, serviceAccount: true"+test.account+"}]"))
		must.NoError(t, err)
		want, flags := valueEffects(t, string(rendered)), valuesFlag(t, test.values)
		scripts := map[string]string{"export": x.joinCommand("same", "fairlead", flags) + " --export 2>warnings"}
		for _, tool := range []string{"Helm", "kustomize", "kubectl"} {
			scripts[tool] = renderOnly + x.joinScript(t, tool, "same", "fairlead", flags)
		}
		for tool, script := range scripts {
			if diff := cmp.Diff(want, valueEffects(t, x.shell(t, script)), cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("%s with\n%s\n(-Helm +join):\n%s", tool, test.values, diff)
			}
		}
	}
}

// expectAccess checks in which of the test's namespaces a service account can create Deployments.
func (x *fixture) expectAccess(t *testing.T, namespace, name, want string) {
	t.Helper()
	got := x.shell(t, fmt.Sprintf(`for n in default pay shop; do
  if kubectl auth can-i -q create deployments -n $n --as=system:serviceaccount:%s:%s; then echo $n; fi
done`, namespace, name))
	if got = strings.Join(strings.Fields(got), " "); got != want {
		t.Errorf("%s/%s can deploy to %q, want %q", namespace, name, got, want)
	}
}

// joinWithQuota joins a namespace whose quota rejects the default pod, and then narrows the agent's access.
func (x *fixture) joinWithQuota(t *testing.T) {
	const account, name = "quota", "fairlead-agent-quota"
	apply := func(values string) string {
		return x.shell(t, x.joinCommand(account, account, valuesFlag(t, values))+" --export | kubectl apply -f -")
	}
	x.shell(t, `kubectl create namespace quota
kubectl -n quota create quota team --hard=limits.cpu=4
kubectl -n quota wait quota/team --timeout=2m --for=jsonpath='{.status.used.limits\.cpu}'=0`)
	apply("{}")
	x.shell(t, "kubectl -n quota wait --timeout=2m --for=condition=ReplicaFailure deployment/"+name)
	x.expectAccess(t, account, name, "default pay shop")

	const limit = "resources: {limits: {cpu: 500m}}\n"
	apply(limit + "rbac: {level: admin, namespaces: [pay, shop]}")
	x.shell(t, "kubectl -n quota rollout status --timeout=2m deployment/"+name)
	x.expectAccess(t, account, name, "pay shop")
	x.joinedPod(t, account, name).run()
	x.expectOperations(t, account, []operation{{"apply -o json -f -", fmt.Sprintf(secretJSON, "pay"), true},
		{"delete secret key --namespace pay", "", true}})

	output := apply(limit + "rbac: {namespaces: [pay]}")
	revoke := regexp.MustCompile(`kubectl --context CONTEXT delete role.*`).FindString(output)
	x.shell(t, strings.Replace(revoke, "CONTEXT", `"$AGENT_CONTEXT"`, 1))
	x.expectAccess(t, account, name, "pay")
}

// joinAfterDenial deploys what the default RBAC forbids, and then applies the guide's fix.
func (x *fixture) joinAfterDenial(t *testing.T) {
	const (
		account, group, name = "denied", "denied-group", "fairlead-agent-denied"
		fix                  = "fairlead agent join --values"
		namespace            = `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"preview"}}`
		role                 = `{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"Role","metadata":{"name":"r","namespace":"shop"},"rules":[{"apiGroups":[""],"resources":["pods/exec"],"verbs":["create"]}]}`
	)
	x.shell(t, x.joinCommand(account, account, "--export | kubectl apply -f -"))
	x.joinedPod(t, account, name).run()
	x.expectOperations(t, account, nil)
	x.shell(t, "fairlead group create "+group+" --accounts "+account+`
kubectl -n denied create quota none --hard=secrets=0
kubectl -n denied wait quota/none --timeout=2m --for=jsonpath='{.status.used.secrets}'`)
	expectDenied := func(command, manifest string, fixes int) {
		t.Helper()
		want := x.shell(t, fmt.Sprintf("! kubectl --as=system:serviceaccount:%s:%s %s >/dev/null <<<'%s'",
			account, name, command, manifest))
		for _, target := range []string{account, group} {
			got := kubectl(t, x.bridge, target, manifest, strings.Fields(command)...)
			t.Log(got.stderr)
			if message, _, _ := strings.Cut(got.stderr, "Fix: "); target == account && message != want ||
				got.code == 0 || !strings.Contains(message, "forbidden") || strings.Count(got.stderr, fix) != fixes {
				t.Errorf("%s: got %+v, want %d fixes after %q", target, got, fixes, want)
			}
		}
	}
	expectDenied("apply -o json -f -", namespace, 1)
	expectDenied("apply --server-side=true -o json -f -", namespace, 1)
	expectDenied("apply -o json -f -", role, 1)
	expectDenied("apply -o json -f -", `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"s","namespace":"denied"}}`, 0)

	x.shell(t, x.joinCommand(account, account, valuesFlag(t, indentedBlock(t, valuesGuide, "extraRules:")))+
		" --export | kubectl apply -f -")
	x.expectOperations(t, account, []operation{{"apply -o json -f -", namespace, true}})
	expectDenied("create -o json -f -", role, 1) // The Role grants more than the agent has.
}

// joinAndRemove removes agents in every way. The remaining agents share their namespace or their name.
func (x *fixture) joinAndRemove(t *testing.T) {
	const namespace = "removal"
	inDir, flags := "cd "+t.TempDir()+"\n", valuesFlag(t, "rbac: {namespaces: [pay]}")+" --enroll-within 1h"
	x.shell(t, x.joinCommand("stays", namespace, flags)+" --export | kubectl apply -f -")
	x.shell(t, x.joinScript(t, "Helm", "stays-helm", "removal-helm", flags))
	x.shell(t, x.joinScript(t, "kubectl", "stays-script", "removal-script", ""))
	x.shell(t, x.joinScript(t, "kubectl", "stays-script", "removal-script", flags))
	x.expectAccess(t, "removal-script", "fairlead-agent", "pay")
	const list = "kubectl get -A deployment,configmap,secret,serviceaccount,role,rolebinding,clusterrole," +
		"clusterrolebinding -o jsonpath='{range .items[*]}{.metadata.name} {.metadata.uid}{\"\\n\"}{end}' | grep agent"
	before := x.shell(t, list)
	for _, test := range []struct{ install, name, remove string }{
		{x.joinCommand("file", namespace, flags) + " --create-namespace=false --export | tee a.yaml | kubectl apply -f -",
			"fairlead-agent-file", "kubectl delete -f a.yaml"},
		{x.joinCommand("label", namespace, flags) + " --export | tee a.yaml | kubectl apply -f -",
			"fairlead-agent-label", "sed -n 's/^#   //p' a.yaml | sh"},
		{x.joinScript(t, "kustomize", "directory", namespace, flags), "fairlead-agent",
			"kubectl delete -k fairlead-agent"},
		// The simulated nodes cannot run the hook, which testReleaseLifecycle covers.
		{x.joinScript(t, "Helm", "chart", namespace, flags), "fairlead-agent",
			"helm uninstall --no-hooks fairlead-agent -n removal; kubectl -n removal delete secret fairlead-agent-token"},
	} {
		x.shell(t, inDir+test.install)
		x.expectAccess(t, namespace, test.name, "pay")
		x.shell(t, inDir+test.remove)
		if diff := cmp.Diff(before, x.shell(t, list)); diff != "" {
			t.Fatalf("%s (-before the install +after the removal):\n%s", test.remove, diff)
		}
	}
	live, err := x.kube.CoreV1().Namespaces().Get(t.Context(), namespace, metav1.GetOptions{})
	must.NoError(t, err)
	if live.DeletionTimestamp != nil || live.Annotations["kustomize.toolkit.fluxcd.io/prune"] != "disabled" {
		t.Errorf("the namespace is deleted or can be pruned: %v", live)
	}
}
