package operations

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// From 2026.4 on, Clouddriver gives the namespace "default" to every operation that specifies none.
func TestDefaultNamespace_AppliesInEveryRelease(t *testing.T) {
	for _, version := range testenv.AvailableVersions(t) {
		t.Run(version, func(t *testing.T) {
			f := newNamespaceFixture(t, version)
			t.Run("account", func(t *testing.T) { f.testOperations(t, "shop", "shop") })
			t.Run("account with a list of namespaces", func(t *testing.T) { f.testOperations(t, "limited", "limited") })
			t.Run("group with one namespace", func(t *testing.T) { f.testOperations(t, "uniform", "shop") })
			t.Run("group with two namespaces", f.testMixedGroup)
			t.Run("rollout strategy", f.testStrategy)
			t.Run("excluded default namespace", f.testExcludedNamespace)
			t.Run("explicit namespaces", f.testExplicitNamespaces)
			t.Run("cluster-scoped resource", f.testClusterScoped)
		})
	}
}

// namespaceFixture has three accounts in one cluster. Each has the default namespace with its name, and the account
// "excluded" does not allow that namespace.
type namespaceFixture struct {
	rest *testenv.REST
	kube kubernetes.Interface
}

func addNamespaceAccounts(config map[string]any) {
	section := config["kubernetes"].(map[string]any)
	accounts := section["accounts"].([]any)
	shop := maps.Clone(accounts[0].(map[string]any))
	maps.Copy(shop, map[string]any{"name": "shop", "defaultNamespace": "shop"})
	limited := maps.Clone(shop)
	maps.Copy(limited, map[string]any{"name": "limited", "defaultNamespace": "limited", "namespaces": []any{"limited"}})
	excluded := maps.Clone(limited)
	maps.Copy(excluded, map[string]any{"name": "excluded", "defaultNamespace": "excluded"})
	section["accounts"] = append(accounts, shop, limited, excluded)
}

func newNamespaceFixture(t *testing.T, version string) *namespaceFixture {
	env := testenv.UpForTest(t, testenv.Options{
		Clouddriver: version, Cluster: testenv.EmbeddedCluster, ConfigureAgent: addNamespaceAccounts,
	})
	ctx := must.Context(t, 2*time.Minute)
	kube, err := env.Kube(0)
	must.NoError(t, err)
	for _, namespace := range []string{"shop", "limited", "excluded"} {
		must.NoError(t, (&scenario.Application{Kube: kube, Namespace: namespace}).EnsureNamespace(ctx))
	}

	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	groups := []string{ // Without health checks, no wave soaks.
		`{"name": "uniform", "accounts": ["shop"], "settle": "0s"}`,
		`{"name": "mixed", "accounts": ["shop", "limited"], "settle": "0s"}`,
		`{"name": "partial", "accounts": ["limited", "excluded"], "settle": "0s"}`,
	}
	for _, definition := range groups {
		_, err := admin.SetGroup(ctx, connect.NewRequest(&adminv1.SetGroupRequest{Definition: definition}))
		must.NoError(t, err)
	}
	for _, account := range []string{"shop", "limited", "excluded", "uniform", "mixed", "partial"} {
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			return env.REST().Get(ctx, "/credentials/"+account, new(map[string]any))
		}))
	}
	return &namespaceFixture{rest: env.REST(), kube: kube}
}

// run returns the error of a rejected request or of a failed task.
func (f *namespaceFixture) run(t *testing.T, op testenv.Op) error {
	task, _, err := f.rest.Run(must.Context(t, 2*time.Minute), op)
	if err == nil && task.Status.Failed {
		return &scenario.TaskError{Task: task}
	}
	return err
}

// expectReplicas checks the replicas of the Deployments with a name, by namespace.
func (f *namespaceFixture) expectReplicas(t *testing.T, name string, want map[string]int32) {
	t.Helper()
	list, err := f.kube.AppsV1().Deployments(metav1.NamespaceAll).List(t.Context(), metav1.ListOptions{})
	must.NoError(t, err)
	got := map[string]int32{}
	for _, deployment := range list.Items {
		if deployment.Name == name {
			got[deployment.Namespace] = *deployment.Spec.Replicas
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("deployment %s has the replicas %v, want %v", name, got, want)
	}
}

// newDeployment returns a Deployment with one replica. The namespace may be empty.
func newDeployment(name, namespace string) map[string]any {
	metadata := map[string]any{"name": name, "labels": map[string]any{"app": name}}
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	labels := map[string]any{"app": name}
	pod := map[string]any{"containers": []any{map[string]any{"name": "web", "image": "web:1"}}}
	return map[string]any{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata, "spec": map[string]any{
		"replicas": 1, "selector": map[string]any{"matchLabels": labels},
		"template": map[string]any{"metadata": map[string]any{"labels": labels}, "spec": pod},
	}}
}

// newOperation returns an operation on a Deployment, without a namespace.
func newOperation(operation, account, name string, fields map[string]any) testenv.Op {
	description := map[string]any{
		"account": account, "cloudProvider": "kubernetes", "manifestName": "deployment " + name,
	}
	maps.Copy(description, fields)
	return testenv.Op{operation: description}
}

// testOperations runs each kind of operation next to a Deployment in "default" that has the same name.
func (f *namespaceFixture) testOperations(t *testing.T, account, namespace string) {
	name := account + "-web"
	must.NoError(t, f.run(t, testenv.Deploy("shop", "shop", newDeployment(name, "default"))))
	must.NoError(t, f.run(t, testenv.Deploy(account, "shop", newDeployment(name, ""))))
	f.expectReplicas(t, name, map[string]int32{"default": 1, namespace: 1})

	must.NoError(t, f.run(t, newOperation("scaleManifest", account, name, map[string]any{"replicas": 2})))
	f.expectReplicas(t, name, map[string]int32{"default": 1, namespace: 2})

	must.NoError(t, f.run(t, newOperation("patchManifest", account, name, map[string]any{
		"patchBody": map[string]any{"spec": map[string]any{"replicas": 3}},
		"options":   map[string]any{"mergeStrategy": "merge"},
	})))
	f.expectReplicas(t, name, map[string]int32{"default": 1, namespace: 3})

	must.NoError(t, f.run(t, newOperation("deleteManifest", account, name, nil)))
	f.expectReplicas(t, name, map[string]int32{"default": 1})

	must.NoError(t, f.run(t, testenv.Deploy(account, "shop", newDeployment(name, ""))))
	selector := map[string]any{"key": "app", "kind": "EQUALS", "values": []any{name}}
	must.NoError(t, f.run(t, newOperation("deleteManifest", account, name, map[string]any{
		"manifestName": nil, "kinds": []any{"deployment"},
		"labelSelectors": map[string]any{"selectors": []any{selector}},
	})))
	f.expectReplicas(t, name, map[string]int32{"default": 1})
}

func (f *namespaceFixture) testMixedGroup(t *testing.T) {
	must.NoError(t, f.run(t, testenv.Deploy("shop", "shop", newDeployment("mixed", "default"))))
	must.NoError(t, f.run(t, testenv.Deploy("mixed", "shop", newDeployment("mixed", ""))))
	f.expectReplicas(t, "mixed", map[string]int32{"default": 1, "shop": 1, "limited": 1})

	err := f.run(t, newOperation("scaleManifest", "mixed", "mixed", map[string]any{"replicas": 2}))
	if err == nil {
		f.expectReplicas(t, "mixed", map[string]int32{"default": 1, "shop": 2, "limited": 2})
		return
	}
	if !strings.Contains(err.Error(), "the members have no common default namespace") {
		t.Errorf("the scale failed without its reason: %v", err)
	}
	f.expectReplicas(t, "mixed", map[string]int32{"default": 1, "shop": 1, "limited": 1})
}

// testStrategy sends the stage's settings as Orca does. Orca would then disable old versions in only one namespace.
func (f *namespaceFixture) testStrategy(t *testing.T) {
	deploy := func(group string) error {
		replicaSet := newDeployment(group+"-versioned", "")
		replicaSet["kind"] = "ReplicaSet"
		op := testenv.Deploy(group, "shop", replicaSet)
		op["deployManifest"].(map[string]any)["trafficManagement"] = map[string]any{
			"enabled": true, "options": map[string]any{"strategy": "bluegreen"},
		}
		return f.run(t, op)
	}
	must.NoError(t, deploy("uniform"))

	const want = `would go to "limited" in limited and to "shop" in shop`
	if err := deploy("mixed"); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want an error with %s", err, want)
	}
	list, err := f.kube.AppsV1().ReplicaSets(metav1.NamespaceAll).List(t.Context(),
		metav1.ListOptions{LabelSelector: "app=mixed-versioned"})
	must.NoError(t, err)
	if len(list.Items) > 0 {
		t.Errorf("the rejected deploy created %d ReplicaSets", len(list.Items))
	}
}

// testExcludedNamespace expects a group to reject a deploy in exactly the releases in which its member does.
func (f *namespaceFixture) testExcludedNamespace(t *testing.T) {
	accountErr := f.run(t, testenv.Deploy("excluded", "shop", newDeployment("through-account", "")))
	groupErr := f.run(t, testenv.Deploy("partial", "shop", newDeployment("through-group", "")))
	if accountErr == nil {
		must.NoError(t, groupErr)
		f.expectReplicas(t, "through-group", map[string]int32{"excluded": 1, "limited": 1})
		return
	}
	if groupErr == nil || !strings.Contains(groupErr.Error(), `exclude its default namespace "excluded"`) {
		t.Errorf("the account failed with %v, but the group with %v", accountErr, groupErr)
	}
	f.expectReplicas(t, "through-group", map[string]int32{})
}

func (f *namespaceFixture) testExplicitNamespaces(t *testing.T) {
	items := []any{newDeployment("listed", ""), newDeployment("listed", "default")}
	list := map[string]any{"apiVersion": "v1", "kind": "List", "items": items}
	must.NoError(t, f.run(t, testenv.Deploy("shop", "shop", list, newDeployment("explicit", "default"))))
	f.expectReplicas(t, "listed", map[string]int32{"default": 1, "shop": 1})
	f.expectReplicas(t, "explicit", map[string]int32{"default": 1})

	op := testenv.Deploy("shop", "shop", newDeployment("overridden", ""))
	op["deployManifest"].(map[string]any)["namespaceOverride"] = "default"
	must.NoError(t, f.run(t, op))
	f.expectReplicas(t, "overridden", map[string]int32{"default": 1})
}

func (f *namespaceFixture) testClusterScoped(t *testing.T) {
	hasNamespace := func() bool {
		list, err := f.kube.CoreV1().Namespaces().List(t.Context(), metav1.ListOptions{})
		must.NoError(t, err)
		return slices.ContainsFunc(list.Items, func(n corev1.Namespace) bool { return n.Name == "new" })
	}
	manifest := map[string]any{"apiVersion": "v1", "kind": "Namespace", "metadata": map[string]any{"name": "new"}}
	must.NoError(t, f.run(t, testenv.Deploy("uniform", "shop", manifest)))
	if !hasNamespace() {
		t.Fatal("the namespace was not created")
	}
	target := map[string]any{"manifestName": "namespace new"}
	must.NoError(t, f.run(t, newOperation("deleteManifest", "uniform", "", target)))
	if hasNamespace() {
		t.Error("the namespace was not deleted")
	}
}
