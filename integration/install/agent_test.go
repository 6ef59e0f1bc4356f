package install

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"

	"github.com/fairlead/fairlead/internal/testing/must"
)

var update = flag.Bool("update", false, "write the golden files and what is generated anew")

const (
	agentDeployDir = "../../agent/deploy"
	chartDirectory = agentDeployDir + "/helm/fairlead-agent"
	testCAPin      = "sha256:00112233445566778899aabbccddeeff00112233445566778899aabbccddeeff"
)

// chartValues returns the minimal values that an agent needs, overridden by the YAML in text.
func chartValues(t *testing.T, text string) map[string]any {
	t.Helper()
	merged := map[string]any{}
	must.NoError(t, yaml.Unmarshal([]byte(`
bridge: {address: "bridges.example.com:9091", caPin: "`+testCAPin+`"}
token: {secretName: my-token}
accounts: [{name: prod-eu, serviceAccount: true}]
`), &merged))
	overrides := map[string]any{}
	must.NoError(t, yaml.Unmarshal([]byte(text), &overrides))
	for key, value := range overrides {
		merged[key] = value
	}
	return merged
}

var chartCases = map[string]string{
	"least": ``,
	"everything": `
bridge: {address: "bridges.example.com:443", ca: {secretName: bridge-ca}, serverName: bridges}
clientCertificate: {secretName: agent-tls}
token: {}
accounts: [{name: prod-eu, serviceAccount: true}, {name: prod-us, kinds: [deployment, pod], namespaces: [a, "b"]}]
kubeconfigs: {prod-us: {secretName: us, key: config}}
config: {kubernetes: {serverSideApply: {enabled: "always"}}, logging: {level: debug}}
replicas: 3
rbac: {level: view, extraRules: [{apiGroups: [argoproj.io], resources: [rollouts], verbs: ["*"]}]}
serviceAccount: {name: spinnaker-agent, annotations: {a: b}}
proxy: {http: "http://p:3128", https: "http://p:3128", exclude: "10.0.0.0/8"}
extraEnv: [{name: GOMAXPROCS, value: "2"}]
image: {digest: "` + testCAPin + `", pullSecrets: [{name: registry}]}
podMonitor: {enabled: true, labels: {release: prometheus}}
networkPolicy: {enabled: true}
podLabels: {team: delivery}
nodeSelector: {pool: system}
tolerations: [{operator: Exists}]
priorityClassName: system-cluster-critical
`,
	"namespaces": `
token: {value: "flt_secret"}
accounts: [{name: prod-eu, serviceAccount: true, onlyNamespacedResources: true, namespaces: [shop, pay]}]
rbac: {level: deploy, namespaces: [shop, pay]}
uninstall: {removeAccounts: false}
`,
	"admin": `rbac: {level: admin}`,
	"infrastructure": `
accounts: [{name: prod-us}]
kubeconfigs: {prod-us: {secretName: us}}
proxy: {https: "http://p:3128"}
`,
	"one-secret": `
accounts: [{name: prod-us}, {name: prod-ap, context: ap}]
kubeconfigSecret: kubeconfigs
`,
	"kept": `
bridge: {address: "bridges.example.com:443", caPin: "` + testCAPin + `", proxied: true}
token: {secretName: my-token, certificateSecret: my-certificate}
`,
	"other-ports": `
config: {server: {port: 8080}, prometheus: {port: 9000}}
`,
	"projected": `
token: {}
serviceAccountToken: {audience: fairlead}
`,
}

func TestChart_MatchesGoldenFiles(t *testing.T) {
	for name, text := range chartCases {
		t.Run(name, func(t *testing.T) {
			got, err := helmTemplate(chartDirectory, "prod", "fairlead", chartValues(t, text))
			must.NoError(t, err)
			checkGolden(t, filepath.Join("testdata", "chart-"+name+".yaml"), got)
		})
	}
}

// TestChart_GrantsNoUnusedPermissions checks that the agent's service account gets permissions and a token only if
// something uses them.
func TestChart_GrantsNoUnusedPermissions(t *testing.T) {
	const others = "{accounts: [{name: prod-us}], kubeconfigs: {prod-us: {secretName: us}}, "
	for _, c := range []struct {
		values string
		rules  int // in the service account's ClusterRole; 0 if there is no ClusterRole
		token  bool
	}{
		{others + "rbac: {level: deploy}}", 0, false},
		{others + "rbac: {level: admin}}", 0, false},
		{others + "token: {secretName: my-token, certificateSecret: mine}}", 0, true},
		{"{accounts: [{name: prod-us, kubeconfigFile: 'encryptedFile:k8s!n:us!k:config'}], rbac: {extraRules: [{apiGroups: [''], resources: [secrets], resourceNames: [us], verbs: [get]}]}}", 1, true},
	} {
		all := renderObjects(t, func() ([]byte, error) {
			return helmTemplate(chartDirectory, "prod", "fairlead", chartValues(t, c.values))
		})
		rules, bindings := 0, 0
		for _, o := range all {
			switch o.GetKind() {
			case "ClusterRole":
				rules = len(findObject[rbacv1.ClusterRole](t, all, "ClusterRole", o.GetName()).Rules)
			case "ClusterRoleBinding":
				bindings++
			}
		}
		if rules != c.rules || bindings != min(c.rules, 1) {
			t.Errorf("%s: %d rules, %d bindings, want %d rules", c.values, rules, bindings, c.rules)
		}
		mounted := deploymentOf(t, all, "prod-fairlead-agent").Spec.Template.Spec.AutomountServiceAccountToken
		if (mounted == nil || *mounted) != c.token {
			t.Errorf("%s: a token is mounted: %t, want %t", c.values, !c.token, c.token)
		}
	}
}

func TestChart_PassesHelmLint(t *testing.T) {
	_, err := runHelm(chartValues(t, ""), "lint", "--strict", "--kube-version="+helmKubeVersion, chartDirectory)
	must.NoError(t, err)
}

func TestChart_RejectsInvalidValues(t *testing.T) {
	for text, want := range map[string]string{
		`bridge: {address: ""}`: "bridge.address is required",
		`bridge: {address: "https://b:9091", caPin: "` + testCAPin + `"}`: "/bridge/address",
		`bridge: {address: "b:9091"}`:                                     "bridge.caPin is required",
		`bridge: {address: "b:9091", caPin: "sha256:1"}`:                  "/bridge/caPin",
		`token: {}`:                                   "token is required",
		`token: {value: a, secretName: b}`:            "token.value and token.secretName are mutually exclusive",
		`token: {value: a, certificateSecret: "A b"}`: "/token/certificateSecret",
		`{clientCertificate: {secretName: c}, token: {certificateSecret: b}}`:                                    "token.certificateSecret requires an enrollment token",
		`bridge: {address: "b:9091", ca: {secretName: c}, proxied: true}`:                                        "bridge.proxied requires bridge.caPin",
		`{rbac: {namespaces: [a]}, accounts: [{name: a, serviceAccount: true, onlyNamespacedResources: false}]}`: "must not",
		`{rbac: {namespaces: [a]}, accounts: [{name: a, serviceAccount: true, namespaces: [b]}]}`:                `"b" is not in rbac`,
		`{bridge: {address: "b:9091", caPin: "` + testCAPin +
			`", proxied: true}, serviceAccountToken: {audience: a}, token: {}}`: "could reuse the token",
		`serviceAccountToken: {audience: a, expirationSeconds: 60}`: "/serviceAccountToken/expirationSeconds",
		`accounts: [{name: "a/b"}]`:                                 "/accounts/0/name",
		`accounts: [{name: a}, {name: a}]`:                          `duplicate account "a"`,
		`accounts: [{name: a, kubeconfigContents: x}]`:              "/accounts/0",
		`rbac: {level: god}`:                                        "/rbac/level",
		`tokn: {value: a}`:                                          "tokn",
		`config: {clouddriver: {auth: {token: x}}}`:                 "would expose the token in a ConfigMap",
		`openshift: "yes"`:                                          "/openshift",
		`podSecurityContext: {runAsUser: root}`:                     "/podSecurityContext/runAsUser",
		`securityContext: {readOnlyRootFilesystem: "no"}`:           "/securityContext/readOnlyRootFilesystem",
		`replicas: "2"`:                                             "/replicas",
	} {
		_, err := helmTemplate(chartDirectory, "prod", "fairlead", chartValues(t, text))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// kustomizations lists the directories in agent/deploy that can be built.
var kustomizations = []string{"kustomize/agent", "kustomize/infrastructure", "kustomize/spinnaker-service"}

func TestKustomize_MatchesGoldenFiles(t *testing.T) {
	for _, directory := range kustomizations {
		got, err := Kustomize(filepath.Join(agentDeployDir, directory))
		must.NoError(t, err)
		checkGolden(t, filepath.Join("testdata", strings.ReplaceAll(directory, "/", "-")+".yaml"), got)
	}
}

// TestKustomize_AgentsInOneClusterShareNoResources builds overlays for several namespaces of one cluster. The names of
// their cluster-scoped resources must not collide.
func TestKustomize_AgentsInOneClusterShareNoResources(t *testing.T) {
	for _, level := range []string{"view", "deploy", "admin"} {
		seen := map[string]string{}
		for _, namespace := range []string{"fairlead", "team-a", "team-b"} {
			root := t.TempDir()
			must.NoError(t, os.CopyFS(root, os.DirFS(filepath.Join(agentDeployDir, "kustomize"))))
			file := filepath.Join(root, "agent", "kustomization.yaml")
			text := strings.NewReplacer("namespace: fairlead\n", "namespace: "+namespace+"\n", "rbac-deploy",
				"rbac-"+level).Replace(readFile(t, file))
			must.NoError(t, os.WriteFile(file, []byte(text), 0o644))
			all := renderObjects(t, func() ([]byte, error) { return Kustomize(filepath.Join(root, "agent")) })
			for _, o := range all {
				name := o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName()
				if other, exists := seen[name]; exists {
					t.Errorf("%s, %s: %s is also used by %s", level, namespace, name, other)
				}
				seen[name] = namespace
			}
			b := findObject[rbacv1.ClusterRoleBinding](t, all, "ClusterRoleBinding", "fairlead-agent-"+level+"."+
				namespace)
			want := "fairlead-agent-" + level + "." + namespace
			if level == "admin" {
				want = "cluster-admin"
			}
			if b.RoleRef.Name != want || len(b.Subjects) != 1 || b.Subjects[0].Namespace != namespace {
				t.Errorf("%s, %s: binding of %s to %+v", level, namespace, b.RoleRef.Name, b.Subjects)
			}
		}
	}
}

func TestSingleFileManifest_MatchesKustomizeOutput(t *testing.T) {
	got, err := Kustomize(filepath.Join(agentDeployDir, "manifests"))
	must.NoError(t, err)
	checkGolden(t, filepath.Join(agentDeployDir, "manifests", "fairlead-agent.yaml"), got)
}

// TestChart_MatchesKustomizations checks the definitions that both contain: the pod, the RBAC rules and the security
// settings.
func TestChart_MatchesKustomizations(t *testing.T) {
	for _, level := range []string{"view", "deploy"} {
		byHelm := renderObjects(t, func() ([]byte, error) {
			return helmTemplate(chartDirectory, "fairlead-agent", "fairlead", chartValues(t, "rbac: {level: "+level+
				"}"))
		})
		byKustomize := renderObjects(t, func() ([]byte, error) { return buildOverlay(t, "agent", "rbac-"+level) })
		a := findObject[rbacv1.ClusterRole](t, byHelm, "ClusterRole", "fairlead-fairlead-agent")
		b := findObject[rbacv1.ClusterRole](t, byKustomize, "ClusterRole", "fairlead-agent-"+level+".fairlead")
		if diff := cmp.Diff(a.Rules, b.Rules); diff != "" {
			t.Errorf("rules of level %s, chart and kustomize: %s", level, diff)
		}
		x := findObject[appsv1.Deployment](t, byHelm, "Deployment", "fairlead-agent").Spec.Template.Spec
		y := findObject[appsv1.Deployment](t, byKustomize, "Deployment", "fairlead-agent").Spec.Template.Spec
		// these are the API server's defaults
		x.TerminationGracePeriodSeconds, x.Containers[0].ImagePullPolicy = nil, ""
		for _, spec := range []*corev1.PodSpec{&x, &y} {
			for i := range spec.Volumes {
				if s := spec.Volumes[i].Secret; s != nil {
					s.SecretName = "token"
				}
			}
			sortVolumes(spec)
		}
		if diff := cmp.Diff(x, y); diff != "" {
			t.Errorf("pods of chart and kustomize: %s", diff)
		}
	}
}

// TestChart_PodsMeetRestrictedStandard checks the requirements of the "restricted" Pod Security Standard, and also
// requires a read-only root file system.
func TestChart_PodsMeetRestrictedStandard(t *testing.T) {
	for name, text := range chartCases {
		manifests := renderChart(t, copyChart(t), text).Manifest
		for _, o := range renderObjects(t, func() ([]byte, error) { return []byte(manifests), nil }) {
			var template corev1.PodTemplateSpec
			switch o.GetKind() {
			case "Deployment":
				template = findObject[appsv1.Deployment](t, []*object{o}, o.GetKind(), o.GetName()).Spec.Template
			case "Job":
				template = findObject[job](t, []*object{o}, o.GetKind(), o.GetName()).Spec.Template
			default:
				continue
			}
			pod, c := template.Spec.SecurityContext, template.Spec.Containers[0].SecurityContext
			if pod == nil || !*pod.RunAsNonRoot || *pod.RunAsUser == 0 ||
				pod.SeccompProfile.Type != corev1.SeccompProfileTypeRuntimeDefault {
				t.Errorf("%s: pod of %s %s: %+v", name, o.GetKind(), o.GetName(), pod)
			}
			if c == nil || !*c.ReadOnlyRootFilesystem || *c.AllowPrivilegeEscalation || len(c.Capabilities.Drop) != 1 ||
				c.Capabilities.Drop[0] != "ALL" || len(c.Capabilities.Add) > 0 {
				t.Errorf("%s: container of %s %s: %+v", name, o.GetKind(), o.GetName(), c)
			}
		}
	}
}

// checkGolden compares got with a golden file. With -update, it writes the file first.
func checkGolden(t *testing.T, file string, got []byte) {
	t.Helper()
	if *update {
		must.NoError(t, os.WriteFile(file, got, 0o644))
	}
	want, err := os.ReadFile(file)
	must.NoError(t, err)
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("%s differs (go test -update writes it): %s", file, diff)
	}
}
