package install

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// TestAgent_InstallsOnRealAPIServer installs the agent on a real API server with Helm and kustomize, and runs the
// installed pods.
func TestAgent_InstallsOnRealAPIServer(t *testing.T) {
	team := newTeamCA(t)
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: testenv.NoClouddriver,
		ConfigureBridge: func(config map[string]any) {
			deepMerge(config,
				map[string]any{"agents": map[string]any{"tls": map[string]any{"clientCaFile": team.writeCertFile()},
					"certificates": teamCertificateRules}})
		}})
	failIfRequested(t)
	kube, err := env.Kube(0)
	must.NoError(t, err)
	client, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	x := &fixture{env: env, kube: kube, admin: client, bridge: env.Bridges[0]}
	for _, ns := range []string{"shop", "pay"} {
		x.createNamespace(t, ns)
	}
	fixed, err := ParseObjects([]byte(strings.ReplaceAll(fmt.Sprintf(deploymentJSON, "shop"), `"web"`, `"fixed"`)))
	must.NoError(t, err)
	x.apply(t, fixed)
	t.Run("levels", func(t *testing.T) {
		for _, level := range []string{"view", "deploy", "admin"} {
			t.Run(level, func(t *testing.T) { x.testRBACLevel(t, level) })
		}
		t.Run("namespaces", x.testNamespacedRBAC)
	})
	t.Run("release lifecycle", x.testReleaseLifecycle)
	t.Run("cache fields", x.testChartCacheFields)
	t.Run("account removal", x.testAccountRemoval)
	t.Run("identities", x.testIdentities)
	t.Run("identity Secret", x.testIdentitySecretIsKept)
	t.Run("kustomize", x.testKustomization)
	t.Run("client certificates", func(t *testing.T) { x.testClientCertificates(t, team) })
	t.Run("one file", x.testSingleFileManifest)
	t.Run("agent join", x.testAgentJoin)
	t.Run("operator", x.testOperatorComponent)
	t.Run("documentation", x.testGuides)
	t.Run("Spinnaker manifests", x.testSpinnakerManifests)
}

type fixture struct {
	env    *testenv.Env
	kube   kubernetes.Interface
	admin  adminv1connect.AdminServiceClient
	bridge testenv.Bridge
	// views is the Clouddriver to query for cached views, if it is not the first one of env.
	views *testenv.REST
	// apiServer is the API server address for agents, if it differs from the address that tests use.
	apiServer string
}

func (x *fixture) createNamespace(t *testing.T, name string) {
	t.Helper()
	_, err := x.kube.CoreV1().Namespaces().Create(t.Context(),
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	must.NoError(t, err)
}

// accountValues returns the chart values for an agent that serves one account through the fixture's bridge.
func (x *fixture) accountValues(t *testing.T, account, extra string) map[string]any {
	t.Helper()
	token, pin := createToken(t, x.admin, account)
	return chartValues(t, fmt.Sprintf(`
bridge: {address: %q, caPin: %q}
token: {value: %q}
accounts: [{name: %q, serviceAccount: true}]
%s`, x.bridge.Agents, pin, token, account, extra))
}

// startAgent runs the agent of a Helm release.
func (x *fixture) startAgent(t *testing.T, rel *helmRelease) *agentPod {
	t.Helper()
	all, err := ParseObjects([]byte(rel.Manifest))
	must.NoError(t, err)
	a := newAgentPod(t, x.env, all, deploymentOf(t, all, "agent-fairlead-agent").Spec.Template, rel.Namespace)
	a.run()
	return a
}

const (
	deploymentJSON = `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":%q},"spec":{"selector":{"matchLabels":{"a":"b"}},"template":{"metadata":{"labels":{"a":"b"}},"spec":{"containers":[{"name":"c","image":"example.com/c"}]}}}}`
	secretJSON     = `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"key","namespace":%q},"stringData":{"a":"b"}}`
	crdJSON        = `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"things.%s.example.com"},"spec":{"group":"%[1]s.example.com","scope":"Namespaced","names":{"plural":"things","singular":"thing","kind":"Thing"},"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}}`
)

// expectOperations runs operations and checks which of them the API server allows.
func (x *fixture) expectOperations(t *testing.T, account string, operations []operation) {
	t.Helper()
	// An agent is ready once it is connected, but its accounts are accepted slightly later.
	must.NoError(t, testenv.Wait(must.Context(t, time.Minute), func(context.Context) error {
		if names := accountNames(t, x.admin); !slices.Contains(names, account) {
			return fmt.Errorf("the bridge knows %v", names)
		}
		return nil
	}))
	for _, o := range operations {
		a := kubectl(t, x.bridge, account, o.stdin, strings.Fields(o.command)...)
		forbidden := a.code != 0 && strings.Contains(strings.ToLower(a.stderr), "forbidden")
		switch {
		case o.allowed && a.code != 0:
			t.Errorf("%s: %s: exit code %d: %s", account, o.command, a.code, a.stderr)
		case !o.allowed && !forbidden:
			t.Errorf("%s: %s is not forbidden: exit code %d: %s%s", account, o.command, a.code, a.stdout, a.stderr)
		}
	}
}

type operation struct {
	command, stdin string
	allowed        bool
}

// testRBACLevel installs the agent with an RBAC level, and runs the operations that Clouddriver would run.
func (x *fixture) testRBACLevel(t *testing.T, level string) {
	account := "level-" + level
	x.startAgent(t, x.installChart(t, "fairlead-"+level, x.accountValues(t, account, "rbac: {level: "+level+"}")))
	canDeploy, isAdmin := level != "view", level == "admin"
	x.expectOperations(t, account, []operation{
		{"-o json get namespace", "", true},
		{"-o json get deployment,replicaSet,pod,service,ingress.networking.k8s.io --namespace shop", "", true},
		{"-o json get job,cronJob,statefulSet,daemonSet,networkPolicy.networking.k8s.io --namespace shop", "", true},
		{"-o json get event --namespace shop", "", true},
		{"-o json get secret --namespace shop", "", canDeploy},
		{"-o json get clusterRole", "", isAdmin},
		{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), canDeploy},
		{"apply -o json -f -", fmt.Sprintf(secretJSON, "shop"), canDeploy},
		{"apply -o json -f -", fmt.Sprintf(crdJSON, level), isAdmin},
		{"scale --replicas=2 deployment/fixed --namespace shop", "", canDeploy},
		{"delete deployment web --namespace shop", "", canDeploy},
		{"delete secret key --namespace shop", "", canDeploy},
	})
}

// testNamespacedRBAC grants the agent permissions in only one namespace.
func (x *fixture) testNamespacedRBAC(t *testing.T) {
	const account = "level-namespaces"
	token, pin := createToken(t, x.admin, account)
	x.startAgent(t, x.installChart(t, "fairlead-namespaces", chartValues(t, fmt.Sprintf(`
bridge: {address: %q, caPin: %q}
token: {value: %q}
accounts: [{name: %s, serviceAccount: true, onlyNamespacedResources: true, namespaces: [pay]}]
rbac: {level: deploy, namespaces: [pay]}`, x.bridge.Agents, pin, token, account))))
	x.expectOperations(t, account, []operation{
		{"-o json get pod --namespace pay", "", true},
		{"-o json get pod --namespace shop", "", false},
		{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "pay"), true},
		{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), false},
		{"delete deployment web --namespace pay", "", true},
	})
}

// testReleaseLifecycle installs, upgrades, rolls back and uninstalls a release.
func (x *fixture) testReleaseLifecycle(t *testing.T) {
	const account, namespace = "released", "fairlead-life"
	first := x.installChart(t, namespace, x.accountValues(t, account, "rbac: {level: view}"))
	began := time.Now()
	a := x.startAgent(t, first)
	x.expectOperations(t, account, []operation{{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), false}})
	t.Logf("a new agent's account answered an operation %.1f s after the pod had started", time.Since(began).Seconds())

	second := x.deployChart(t, namespace, map[string]any{"replicas": 2, "rbac": map[string]any{"level": "deploy"}},
		"upgrade", "--wait", "--reuse-values")
	if second.Version != 2 || second.Info.Status != "deployed" {
		t.Errorf("upgraded: version %d, %s", second.Version, second.Info.Status)
	}
	x.expectOperations(t, account, []operation{{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), true},
		{"delete deployment web --namespace shop", "", true}})
	budgets, err := x.kube.PolicyV1().PodDisruptionBudgets(namespace).List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	if len(budgets.Items) != 1 {
		t.Errorf("%d disruption budgets for two replicas", len(budgets.Items))
	}

	x.helm(t, namespace, nil, "rollback", "1", "--wait")
	x.expectOperations(t, account, []operation{{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), false}})

	// The cluster's nodes are simulated and cannot run the hook's Job. Run its pod locally, and then let Helm
	// uninstall.
	began = time.Now()
	x.runPreDeleteHook(t, first, a)
	t.Logf("an uninstall took the account out of Clouddriver within %.1f s", time.Since(began).Seconds())
	x.helm(t, namespace, nil, "uninstall", "--wait")
	for what, list := range map[string]func() (int, error){
		"ClusterRole": func() (int, error) {
			l, err := x.kube.RbacV1().ClusterRoles().List(t.Context(),
				metav1.ListOptions{LabelSelector: "app.kubernetes.io/part-of=fairlead,app.kubernetes.io/instance=agent"})
			n := 0
			for _, r := range l.Items {
				if strings.HasPrefix(r.Name, namespace) {
					n++
				}
			}
			return n, err
		},
		"Secret": func() (int, error) {
			l, err := x.kube.CoreV1().Secrets(namespace).List(t.Context(), metav1.ListOptions{})
			return len(l.Items), err
		},
		"Job": func() (int, error) {
			l, err := x.kube.BatchV1().Jobs(namespace).List(t.Context(), metav1.ListOptions{})
			return len(l.Items), err
		},
	} {
		n, err := list()
		must.NoError(t, err)
		if n > 0 {
			t.Errorf("%d %s are left after the uninstall", n, what)
		}
	}
}

// testIdentitySecretIsKept moves the token out of the values, so that the chart no longer renders the agent's Secret.
func (x *fixture) testIdentitySecretIsKept(t *testing.T) {
	const namespace, secret = "fairlead-own-secret", "agent-fairlead-agent-token"
	x.installChart(t, namespace, chartValues(t, "token: {value: t, certificateSecret: "+secret+"}"))
	x.shell(t, "kubectl -n "+namespace+" patch secret "+secret+" -p 'stringData: {certificate.pem: key}'")

	x.deployChart(t, namespace, chartValues(t, "token: {secretName: "+secret+", certificateSecret: "+secret+"}"),
		"upgrade")

	kept, err := x.kube.CoreV1().Secrets(namespace).Get(t.Context(), secret, metav1.GetOptions{})
	must.NoError(t, err)
	if string(kept.Data["certificate.pem"]) != "key" {
		t.Error("the Secret has lost the agent's key")
	}
}

// testAccountRemoval removes accounts from a release's values. The pods must not restart, so that the running agent can
// detect the removal.
func (x *fixture) testAccountRemoval(t *testing.T) {
	const namespace = "fairlead-fewer"
	token, pin := createToken(t, x.admin, "fewer-*")
	first := x.installChart(t, namespace, chartValues(t, fmt.Sprintf(`
bridge: {address: %q, caPin: %q}
token: {value: %q}
accounts: [{name: fewer-stays, serviceAccount: true}, {name: fewer-leaves, serviceAccount: true}]`, x.bridge.Agents, pin, token)))
	a := x.startAgent(t, first)
	x.expectOperations(t, "fewer-leaves", nil)

	template := func(r *helmRelease) (all []*object, pod corev1.PodTemplateSpec) {
		all, err := ParseObjects([]byte(r.Manifest))
		must.NoError(t, err)
		return all, deploymentOf(t, all, "agent-fairlead-agent").Spec.Template
	}
	_, before := template(first)
	for _, remaining := range [][]string{{"fewer-stays"}, {}} {
		accounts := []any{}
		for _, name := range remaining {
			accounts = append(accounts, map[string]any{"name": name, "serviceAccount": true})
		}
		next := x.deployChart(t, namespace, map[string]any{"accounts": accounts}, "upgrade", "--wait", "--reuse-values")
		all, after := template(next)
		if diff := cmp.Diff(before, after); diff != "" {
			t.Fatalf("removing an account restarts the pods, so they cannot withdraw it: %s", diff)
		}
		a.Objects = all
		must.NoError(t, a.Prepare())
		began := time.Now()
		must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(context.Context) error {
			names := slices.DeleteFunc(accountNames(t, x.admin), func(name string) bool {
				return !strings.HasPrefix(name, "fewer-")
			})
			if !slices.Equal(names, remaining) {
				return fmt.Errorf("the bridge knows %v, want %v", names, remaining)
			}
			return nil
		}))
		t.Logf("an account that was taken out of the values left Clouddriver %.1f s after the ConfigMap had reached the pod", time.Since(began).Seconds())
	}
}

// runPreDeleteHook runs the pod of the release's pre-delete hook.
func (x *fixture) runPreDeleteHook(t *testing.T, rel *helmRelease, running *agentPod) {
	t.Helper()
	all, err := ParseObjects([]byte(rel.Manifest))
	must.NoError(t, err)
	var hooks []*object
	for _, hook := range rel.Hooks {
		if !slices.Equal(hook.Events, []string{"pre-delete"}) {
			t.Errorf("hook %s runs at %v", hook.Name, hook.Events)
		}
		parsed, err := ParseObjects([]byte(hook.Manifest))
		must.NoError(t, err)
		hooks = append(hooks, parsed...)
	}
	if len(hooks) != 1 {
		t.Fatalf("got %d hooks, want only the pre-delete hook", len(hooks))
	}
	if !slices.Contains(accountNames(t, x.admin), "released") {
		t.Fatal("the account is not there before it leaves")
	}
	pod := newAgentPod(t, x.env, all, findObject[job](t, hooks, "Job", hooks[0].GetName()).Spec.Template, rel.Namespace)
	cmd, err := pod.Command(must.Context(t, time.Minute), pod.container, pod.log)
	must.NoError(t, err)
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v: %s", err, pod.log)
	}
	if names := accountNames(t, x.admin); slices.Contains(names, "released") {
		t.Errorf("after the agent has left, the accounts are %v; its log: %s", names, tail(running.log.String()))
	}
}

// testKustomization runs the agent from the kustomization for agent mode, with a user's configuration.
func (x *fixture) testKustomization(t *testing.T) {
	const account = "kustomized"
	all := renderObjects(t, func() ([]byte, error) { return buildAgentKustomization(t, x, "agent", account) })
	x.apply(t, all)
	a := newAgentPod(t, x.env, all, deploymentOf(t, all, "fairlead-agent").Spec.Template, "fairlead")
	a.run()
	x.expectOperations(t, account, []operation{
		{"apply -o json -f -", fmt.Sprintf(deploymentJSON, "shop"), true}, {"delete deployment web --namespace shop",
			"", true},
		{"-o json get clusterRole", "", false},
	})
}

// testSingleFileManifest runs the agent from the single-file manifest, after replacing the four placeholders in its
// configuration.
func (x *fixture) testSingleFileManifest(t *testing.T) {
	const account = "onefile"
	token, pin := createToken(t, x.admin, account)
	text := readFile(t, filepath.Join(agentDeployDir, "manifests", "configuration.yaml"))
	for from, to := range map[string]string{"BRIDGE:9091": x.bridge.Agents, `"PIN"`: `"` + pin + `"`,
		"name: CLUSTER": "name: " + account, "token: TOKEN": "token: " + token} {
		if strings.Count(text, from) != 1 {
			t.Errorf("%s is in the configuration %d times", from, strings.Count(text, from))
		}
		text = strings.Replace(text, from, to, 1)
	}
	text = readFile(t, filepath.Join(agentDeployDir, "manifests", "fairlead-agent.yaml")) + "---\n" + text
	all, err := ParseObjects([]byte(text))
	must.NoError(t, err)
	x.shell(t, "kubectl create namespace fairlead --dry-run=client -o yaml | kubectl apply -f -")
	x.apply(t, all)
	a := newAgentPod(t, x.env, all, deploymentOf(t, all, "fairlead-agent").Spec.Template, "fairlead")
	a.run()
	x.expectOperations(t, account, []operation{{"-o json get pod --namespace shop", "", true}})
}
