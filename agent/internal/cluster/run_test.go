package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd/api"
)

const podTemplate = `{"metadata":{"labels":{"app":"x"}},"spec":{"restartPolicy":"RESTART","containers":[{"name":"c","image":"i"}]}}`

func podTemplateWith(restart string) string {
	return strings.ReplaceAll(podTemplate, "RESTART", restart)
}

// defaultKindManifests returns one manifest for each kind that is watched by default.
func defaultKindManifests() map[cats.Type]string {
	selector := `"selector":{"matchLabels":{"app":"x"}},"template":` + podTemplateWith("Always")
	return map[cats.Type]string{
		"deployment": `{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"each"},"spec":{"replicas":0,` +
			selector + `}}`,
		"replicaSet": `{"apiVersion":"apps/v1","kind":"ReplicaSet","metadata":{"name":"each"},"spec":{"replicas":0,` +
			selector + `}}`,
		"statefulSet": `{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"name":"each"},"spec":{"serviceName":"each","replicas":0,` + selector + `}}`,
		"daemonSet": `{"apiVersion":"apps/v1","kind":"DaemonSet","metadata":{"name":"each"},"spec":{` + selector +
			`}}`,
		"job":           `{"apiVersion":"batch/v1","kind":"Job","metadata":{"name":"each"},"spec":{"suspend":true,"template":` + podTemplateWith("Never") + `}}`,
		"cronJob":       `{"apiVersion":"batch/v1","kind":"CronJob","metadata":{"name":"each"},"spec":{"schedule":"0 0 1 1 *","jobTemplate":{"spec":{"template":` + podTemplateWith("Never") + `}}}}`,
		"pod":           `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"each"},"spec":{"containers":[{"name":"c","image":"i"}]}}`,
		"service":       `{"apiVersion":"v1","kind":"Service","metadata":{"name":"each"},"spec":{"ports":[{"port":80}]}}`,
		"ingress":       `{"apiVersion":"networking.k8s.io/v1","kind":"Ingress","metadata":{"name":"each"},"spec":{"defaultBackend":{"service":{"name":"each","port":{"number":80}}}}}`,
		"networkPolicy": `{"apiVersion":"networking.k8s.io/v1","kind":"NetworkPolicy","metadata":{"name":"each"},"spec":{"podSelector":{}}}`,
	}
}

func TestRun_ListsAndWatchesDefaultKinds(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), nil)
	b.createNamespace()
	manifests := defaultKindManifests()
	b.create(b.namespace, manifests["service"])
	b.run()
	b.eventually("all kinds are live", func() bool { return b.sink.isLive(cats.DefaultTypes()...) })
	path := b.namespace + "/each"
	if b.sink.object("service", path) == nil {
		t.Error("what was there before the listing is missing")
	}
	for kind, manifest := range manifests {
		if kind != "service" {
			b.create(b.namespace, manifest)
		}
	}
	for kind := range manifests {
		b.eventually(string(kind)+" is there", func() bool { return b.sink.object(kind, path) != nil })
		object := b.sink.object(kind, path)
		metadata := object["metadata"].(map[string]any)
		if metadata["managedFields"] != nil || object["apiVersion"] == "" || object["kind"] == "" ||
			metadata["resourceVersion"] == "" {
			t.Errorf("%s: %v", kind, object)
		}
	}
	if _, err := b.resourceClient(b.namespace, "Service").Patch(context.Background(), "each", types.MergePatchType,
		[]byte(`{"metadata":{"labels":{"changed":"yes"}}}`), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	b.eventually("the change is there", func() bool {
		labels, _ := b.sink.object("service", path)["metadata"].(map[string]any)["labels"].(map[string]any)
		return labels["changed"] == "yes"
	})
	b.remove(b.namespace, "Service", "each")
	b.eventually("the service is gone", func() bool { return b.sink.object("service", path) == nil })
	b.eventually("facts are known", func() bool {
		var known bool
		b.sink.withLock(func() {
			known = b.sink.facts.GetServerVersion() != "" &&
				slices.Contains(b.sink.facts.GetNamespaces(), b.namespace) &&
				slices.Contains(b.sink.facts.GetNamespaces(), "default")
		})
		return known
	})
	b.sink.withLock(func() {
		if len(b.sink.watches) != 1 || len(b.sink.watches[0]) != 10 || len(b.sink.dropReasons) > 0 ||
			b.sink.facts.GetProblem() != "" || b.sink.facts.GetAccount() != "acct" {
			t.Errorf("watches %v, dropped %v, facts %v", b.sink.watches, b.sink.dropReasons, b.sink.facts)
		}
		for kind, n := range b.sink.beginCounts {
			if n != 1 {
				t.Errorf("%s was listed %d times", kind, n)
			}
		}
	})
	for _, k := range b.cluster.Status().Kinds {
		if k.State != "live" || k.Error != "" {
			t.Errorf("%+v", k)
		}
	}
}

func TestList_ReadsAllPagesAndSetsTypeMeta(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"cm"}
		a.Namespaces = []string{"NAMESPACE"}
	})
	b.createNamespace()
	for i := range 1100 {
		b.create(b.namespace, configMap(fmt.Sprintf("many-%04d", i)))
	}
	b.run()
	b.eventually("config maps are live", func() bool { return b.sink.isLive("configMap") })
	if n := len(b.sink.paths("configMap", b.namespace)); n != 1101 { // The control plane creates one more ConfigMap.
		t.Errorf("%d config maps", n)
	}
	if o := b.sink.object("configMap", b.namespace+"/many-0000"); o["kind"] != "ConfigMap" || o["apiVersion"] != "v1" {
		t.Error(o)
	}
}

func TestRun_StripsSecretData(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"Secret"}
	})
	b.createNamespace()
	secret := func(name string) string {
		return fmt.Sprintf(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":%q,"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"{\"data\":{\"p\":\"aHVudGVyMg==\"}}","keep":"this"}},"data":{"p":"aHVudGVyMg=="}}`, name)
	}
	b.create(b.namespace, secret("before"))
	b.run()
	b.eventually("secrets are live", func() bool { return b.sink.isLive("secret") })
	b.create(b.namespace, secret("after"))
	for _, name := range []string{"before", "after"} {
		path := b.namespace + "/" + name
		b.eventually(name, func() bool { return b.sink.object("secret", path) != nil })
		text, err := json.Marshal(b.sink.object("secret", path))
		if err != nil || strings.Contains(string(text), "aHVudGVyMg") ||
			!strings.Contains(string(text), `"keep":"this"`) || !strings.Contains(string(text), `"type":"Opaque"`) {
			t.Errorf("%s %v", text, err)
		}
	}
}

func cronTabCRD() string {
	return `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"crontabs.watch.example.com"},
"spec":{"group":"watch.example.com","scope":"Namespaced","names":{"plural":"crontabs","singular":"crontab","kind":"CronTab","listKind":"CronTabList","shortNames":["wct"]},
"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}}`
}

func TestRun_WatchesCustomKindWhileCRDExists(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"service", "CronTab.watch.example.com"}
	})
	const kind = "CronTab.watch.example.com"
	b.createNamespace()
	b.run()
	b.eventually("services are live", func() bool { return b.sink.isLive("service") })
	b.sink.withLock(func() {
		if b.sink.dropReasons[kind] == "" || len(b.sink.watches) != 1 ||
			!slices.Equal(b.sink.watches[0], []cats.Type{"service"}) {
			t.Errorf("a kind that is not there: dropped %v, watches %v", b.sink.dropReasons, b.sink.watches)
		}
	})
	for round := range 2 {
		start := time.Now()
		b.create("", cronTabCRD())
		b.eventually("the kind is live", func() bool { return b.sink.isLive(kind) })
		t.Logf("live %s after its definition", time.Since(start).Round(time.Millisecond))
		b.create(b.namespace, `{"apiVersion":"watch.example.com/v1","kind":"CronTab","metadata":{"name":"ct"},"spec":{"cron":"* * *"}}`)
		b.eventually("its object is there", func() bool { return b.sink.object(kind, b.namespace+"/ct") != nil })
		b.eventually("facts include the kind", func() bool {
			var found bool
			b.sink.withLock(func() {
				for _, c := range b.sink.facts.GetCustomResources() {
					found = found || c.GetKubernetesKind() == kind && c.GetNamespaced()
				}
			})
			return found
		})
		b.remove("", "CustomResourceDefinition", "crontabs.watch.example.com")
		b.eventually("the kind is dropped", func() bool {
			var dropped bool
			b.sink.withLock(func() { dropped = b.sink.dropReasons[kind] != "" })
			return dropped
		})
		b.eventually("the definition is gone", func() bool {
			_, err := b.resourceClient("", "CustomResourceDefinition").Get(context.Background(),
				"crontabs.watch.example.com", metav1.GetOptions{})
			return err != nil
		})
		b.eventually("facts no longer include the kind", func() bool {
			var removed bool
			b.sink.withLock(func() {
				removed = !slices.ContainsFunc(b.sink.facts.GetCustomResources(), func(c *customResource) bool {
					return c.GetKubernetesKind() == kind
				})
			})
			return removed
		})
		b.sink.withLock(func() {
			last := b.sink.watches[len(b.sink.watches)-1]
			if len(b.sink.watches) != 3+2*round || !slices.Equal(last, []cats.Type{"service"}) ||
				b.sink.beginCounts["service"] != 1 {
				t.Errorf("watches %v, services listed %d times", b.sink.watches, b.sink.beginCounts["service"])
			}
		})
	}
}

func impersonate(name string) func(*config.Account, *api.Config) {
	return func(_ *config.Account, k *api.Config) {
		for _, u := range k.AuthInfos {
			u.Impersonate = name
		}
	}
}

func clusterRoleManifest(name, verbs, group, resources string) string {
	return fmt.Sprintf(`{"apiVersion":"rbac.authorization.k8s.io/v1","kind":"ClusterRole","metadata":{"name":%q},"rules":[{"apiGroups":[%q],"resources":[%s],"verbs":[%s]}]}`, name, group, resources, verbs)
}

func bindingManifest(kind, role, user string) string {
	return fmt.Sprintf(`{"apiVersion":"rbac.authorization.k8s.io/v1","kind":%q,"metadata":{"name":%q},"roleRef":{"apiGroup":"rbac.authorization.k8s.io","kind":"ClusterRole","name":%q},"subjects":[{"kind":"User","apiGroup":"rbac.authorization.k8s.io","name":%q}]}`, kind, role, role, user)
}

// awaitPermission waits until the API server lets user list ConfigMaps in namespace. The authorizer applies a binding
// asynchronously, and on a slow machine that can take longer than timing.denialGracePeriod.
func (b *fixture) awaitPermission(user, namespace string) {
	b.t.Helper()
	reviews := b.admin.Resource(schema.GroupVersionResource{Group: "authorization.k8s.io", Version: "v1",
		Resource: "subjectaccessreviews"})
	b.eventually("the binding of "+user+" is in effect", func() bool {
		review, err := reviews.Create(b.t.Context(), &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
			"spec": map[string]any{"user": user, "resourceAttributes": map[string]any{
				"verb": "list", "resource": "configmaps", "namespace": namespace}},
		}}, metav1.CreateOptions{})
		must.NoError(b.t, err)
		allowed, _, _ := unstructured.NestedBool(review.Object, "status", "allowed")
		return allowed
	})
}

func TestDenial_DropsForbiddenKindUntilPermitted(t *testing.T) {
	p, useProxy := startTCPProxy(t, controlPlaneKubeconfig(t))
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm", "service"}
		impersonate("watcher")(a, k)
		useProxy(a, k)
	})
	name := b.namespace
	b.createNamespace()
	b.create(b.namespace, configMap("cm"))
	b.create("", clusterRoleManifest(name, `"list","watch"`, "", `"configmaps"`))
	b.create("", bindingManifest("ClusterRoleBinding", name, "watcher"))
	b.awaitPermission("watcher", "")
	t.Cleanup(func() {
		_ = b.resourceClient("", "ClusterRoleBinding").Delete(context.Background(), name, metav1.DeleteOptions{})
		_ = b.resourceClient("", "ClusterRole").Delete(context.Background(), name, metav1.DeleteOptions{})
	})
	b.run()
	b.eventually("config maps are live", func() bool { return b.sink.isLive("configMap") })
	b.eventually("services are dropped", func() bool { return b.dropReason("service") != "" })
	if reason := b.dropReason("service"); !strings.Contains(reason, `cannot list resource "services"`) {
		t.Error(reason)
	}
	b.eventually("the missing namespace permission is reported", func() bool {
		var problem string
		b.sink.withLock(func() { problem = b.sink.facts.GetProblem() })
		return strings.Contains(problem, "cannot list namespaces") &&
			strings.Contains(problem, "specify the namespaces in the account's namespaces setting")
	})
	b.setRules(name, `"configmaps","services","namespaces"`)
	b.eventually("services are live", func() bool { return b.sink.isLive("service") })
	b.eventually("no problem is left", func() bool {
		var healthy bool
		b.sink.withLock(func() {
			healthy = b.sink.facts.GetProblem() == "" && slices.Contains(b.sink.facts.GetNamespaces(), name)
		})
		return healthy
	})
	// Revoking a permission does not close a running watch, so force a new request.
	b.setRules(name, `"services","namespaces"`)
	p.setDisconnected(true)
	p.setDisconnected(false)
	b.eventually("config maps are dropped", func() bool {
		return b.dropReason("configMap") != "" && len(b.sink.paths("configMap", b.namespace)) == 0
	})
}

func (b *fixture) dropReason(t cats.Type) string {
	var reason string
	b.sink.withLock(func() { reason = b.sink.dropReasons[t] })
	return reason
}

func (b *fixture) setRules(name, resources string) {
	b.t.Helper()
	patch := fmt.Sprintf(`[{"op":"replace","path":"/rules/0/resources","value":[%s]}]`, resources)
	if _, err := b.resourceClient("", "ClusterRole").Patch(context.Background(), name, types.JSONPatchType,
		[]byte(patch), metav1.PatchOptions{}); err != nil {
		b.t.Fatal(err)
	}
}

func TestRun_WatchesOnlyConfiguredNamespaces(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE", "NAMESPACE-b"}
		a.OnlyNamespaced = true
		a.CustomKinds = []config.CustomKind{{Kind: "Foo.example.com", Namespaced: true}}
		impersonate("bound")(a, k)
	})
	other := &fixture{t: t, admin: b.admin, namespace: b.namespace + "-b"}
	b.createNamespace()
	other.createNamespace()
	name := b.namespace
	b.create("", clusterRoleManifest(name, `"list","watch"`, "", `"configmaps"`))
	b.create(b.namespace, bindingManifest("RoleBinding", name, "bound"))
	b.awaitPermission("bound", b.namespace)
	t.Cleanup(func() {
		_ = b.resourceClient("", "ClusterRole").Delete(context.Background(), name, metav1.DeleteOptions{})
	})
	b.create(b.namespace, configMap("a"))
	b.create(other.namespace, configMap("b"))
	b.run()
	b.eventually("the permitted namespace is live", func() bool { return b.sink.isLive("configMap") })
	if b.sink.object("configMap", b.namespace+"/a") == nil || len(b.sink.paths("configMap", other.namespace)) > 0 {
		t.Error(b.sink.objects["configMap"])
	}
	denied := b.cluster.Status().Kinds[0].DeniedNamespaces
	if !slices.Equal(denied, []string{other.namespace}) {
		t.Error(denied)
	}
	b.sink.withLock(func() {
		facts := b.sink.facts
		if !slices.Equal(facts.GetNamespaces(), []string{b.namespace, other.namespace}) ||
			len(facts.GetCustomResources()) != 1 ||
			facts.GetCustomResources()[0].GetKubernetesKind() != "Foo.example.com" {
			t.Error(facts)
		}
	})
	b.create(b.namespace, configMap("later"))
	b.eventually("a new resource is cached", func() bool {
		return b.sink.object("configMap", b.namespace+"/later") != nil
	})
	b.create(other.namespace, bindingManifest("RoleBinding", name, "bound"))
	b.eventually("the other namespace is there when it is permitted", func() bool {
		return b.sink.object("configMap", other.namespace+"/b") != nil && b.sink.isLive("configMap")
	})
	b.create(other.namespace, configMap("later"))
	b.eventually("the other namespace is watched", func() bool {
		return b.sink.object("configMap", other.namespace+"/later") != nil
	})
}

func TestRun_AppliesBackpressureWithoutLoss(t *testing.T) {
	b := startFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"cm", "service"}
	})
	b.createNamespace()
	b.eventually("kinds are live", func() bool { return b.sink.isLive("configMap", "service") })
	hold := make(chan struct{})
	b.sink.withLock(func() { b.sink.blockers["configMap"] = hold })
	for i := range 300 {
		b.create(b.namespace, configMap(fmt.Sprintf("held-%03d", i)))
	}
	b.eventually("the sink is blocked", func() bool { return b.sink.blockedCalls.Load() == 1 })
	b.create(b.namespace, defaultKindManifests()["service"])
	b.eventually("another kind is still updated", func() bool {
		return b.sink.object("service", b.namespace+"/each") != nil
	})
	if n := len(b.sink.paths("configMap", b.namespace)); n > 1 || b.sink.blockedCalls.Load() != 1 {
		t.Errorf("%d config maps passed a full sink, %d wait", n, b.sink.blockedCalls.Load())
	}
	b.sink.withLock(func() { delete(b.sink.blockers, "configMap") })
	close(hold)
	b.eventually("everything is there", func() bool { return len(b.sink.paths("configMap", b.namespace)) == 301 })
	b.sink.withLock(func() {
		if b.sink.beginCounts["configMap"] != 1 {
			t.Errorf("listed %d times", b.sink.beginCounts["configMap"])
		}
	})
}

func TestRun_ExcludesFilteredResources(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.OnlySpinnakerManaged = []string{"cm"}, true
		a.OmitNamespaces = []string{"default", "kube-system"}
	})
	b.createNamespace()
	managed := strings.Replace(configMap("managed"), `"metadata":{`,
		`"metadata":{"annotations":{"moniker.spinnaker.io/application":"app"},`, 1)
	b.create(b.namespace, managed)
	b.create(b.namespace, configMap("other"))
	b.create("default", strings.Replace(managed, `"managed"`, `"`+b.namespace+`"`, 1))
	t.Cleanup(func() { b.remove("default", "ConfigMap", b.namespace) })
	b.run()
	b.eventually("config maps are live", func() bool { return b.sink.isLive("configMap") })
	annotate := func(name, value string) {
		patch := fmt.Sprintf(`{"metadata":{"annotations":{"moniker.spinnaker.io/application":%s}}}`, value)
		if _, err := b.resourceClient(b.namespace, "ConfigMap").Patch(context.Background(), name, types.MergePatchType,
			[]byte(patch), metav1.PatchOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if all := b.sink.paths("configMap", b.namespace); !slices.Equal(all, []string{b.namespace + "/managed"}) ||
		len(b.sink.paths("configMap", "default")) > 0 {
		t.Error(all)
	}
	annotate("other", `"app"`)
	b.eventually("a newly managed resource is cached", func() bool {
		return b.sink.object("configMap", b.namespace+"/other") != nil
	})
	annotate("managed", "null")
	b.eventually("a resource that is no longer managed is removed", func() bool {
		return b.sink.object("configMap", b.namespace+"/managed") == nil
	})
	b.eventually("facts leave out namespaces that are omitted", func() bool {
		var all []string
		b.sink.withLock(func() { all = b.sink.facts.GetNamespaces() })
		return slices.Contains(all, b.namespace) && !slices.Contains(all, "default")
	})
}
