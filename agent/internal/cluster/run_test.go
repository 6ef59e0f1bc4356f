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

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	"github.com/fairlead/fairlead/testenv/faultnet"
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
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), nil)
	f.createNamespace()
	manifests := defaultKindManifests()
	f.create(f.namespace, manifests["service"])
	f.run()
	f.eventually("all kinds are live", func() bool { return f.sink.isLive(cats.DefaultTypes()...) })
	path := f.namespace + "/each"
	if f.sink.object("service", path) == nil {
		t.Error("what was there before the listing is missing")
	}
	for kind, manifest := range manifests {
		if kind != "service" {
			f.create(f.namespace, manifest)
		}
	}
	for kind := range manifests {
		f.eventually(string(kind)+" is there", func() bool { return f.sink.object(kind, path) != nil })
		object := f.sink.object(kind, path)
		metadata := object["metadata"].(map[string]any)
		if metadata["managedFields"] != nil || object["apiVersion"] == "" || object["kind"] == "" ||
			metadata["resourceVersion"] == "" {
			t.Errorf("%s: %v", kind, object)
		}
	}
	if _, err := f.resourceClient(f.namespace, "Service").Patch(context.Background(), "each", types.MergePatchType,
		[]byte(`{"metadata":{"labels":{"changed":"yes"}}}`), metav1.PatchOptions{}); err != nil {
		t.Fatal(err)
	}
	f.eventually("the change is there", func() bool {
		labels, _ := f.sink.object("service", path)["metadata"].(map[string]any)["labels"].(map[string]any)
		return labels["changed"] == "yes"
	})
	f.remove(f.namespace, "Service", "each")
	f.eventually("the service is gone", func() bool { return f.sink.object("service", path) == nil })
	f.eventually("facts are known", func() bool {
		var known bool
		f.sink.withLock(func() {
			known = f.sink.facts.GetServerVersion() != "" &&
				slices.Contains(f.sink.facts.GetNamespaces(), f.namespace) &&
				slices.Contains(f.sink.facts.GetNamespaces(), "default")
		})
		return known
	})
	f.sink.withLock(func() {
		if len(f.sink.watches) != 1 || len(f.sink.watches[0]) != 10 || len(f.sink.dropReasons) > 0 ||
			f.sink.facts.GetProblem() != "" || f.sink.facts.GetAccount() != "acct" {
			t.Errorf("watches %v, dropped %v, facts %v", f.sink.watches, f.sink.dropReasons, f.sink.facts)
		}
		for kind, n := range f.sink.beginCounts {
			if n != 1 {
				t.Errorf("%s was listed %d times", kind, n)
			}
		}
	})
	for _, k := range f.cluster.Status().Kinds {
		if k.State != "live" || k.Error != "" {
			t.Errorf("%+v", k)
		}
	}
}

func TestList_ReadsAllPagesAndSetsTypeMeta(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"cm"}
		a.Namespaces = []string{"NAMESPACE"}
	})
	f.createNamespace()
	for i := range 1100 {
		f.create(f.namespace, configMap(fmt.Sprintf("many-%04d", i)))
	}
	f.run()
	f.eventually("config maps are live", func() bool { return f.sink.isLive("configMap") })
	if n := len(f.sink.paths("configMap", f.namespace)); n != 1101 { // The control plane creates one more ConfigMap.
		t.Errorf("%d config maps", n)
	}
	if o := f.sink.object("configMap", f.namespace+"/many-0000"); o["kind"] != "ConfigMap" || o["apiVersion"] != "v1" {
		t.Error(o)
	}
}

func TestRun_StripsSecretData(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"Secret"}
	})
	f.createNamespace()
	secret := func(name string) string {
		return fmt.Sprintf(`{"apiVersion":"v1","kind":"Secret","metadata":{"name":%q,"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"{\"data\":{\"p\":\"aHVudGVyMg==\"}}","keep":"this"}},"data":{"p":"aHVudGVyMg=="}}`, name)
	}
	f.create(f.namespace, secret("before"))
	f.run()
	f.eventually("secrets are live", func() bool { return f.sink.isLive("secret") })
	f.create(f.namespace, secret("after"))
	for _, name := range []string{"before", "after"} {
		path := f.namespace + "/" + name
		f.eventually(name, func() bool { return f.sink.object("secret", path) != nil })
		text, err := json.Marshal(f.sink.object("secret", path))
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
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"service", "CronTab.watch.example.com"}
	})
	const kind = "CronTab.watch.example.com"
	f.createNamespace()
	f.run()
	f.eventually("services are live", func() bool { return f.sink.isLive("service") })
	f.sink.withLock(func() {
		if f.sink.dropReasons[kind] == "" || len(f.sink.watches) != 1 ||
			!slices.Equal(f.sink.watches[0], []cats.Type{"service"}) {
			t.Errorf("a kind that is not there: dropped %v, watches %v", f.sink.dropReasons, f.sink.watches)
		}
	})
	for round := range 2 {
		start := time.Now()
		f.create("", cronTabCRD())
		f.eventually("the kind is live", func() bool { return f.sink.isLive(kind) })
		t.Logf("live %s after its definition", time.Since(start).Round(time.Millisecond))
		f.create(f.namespace, `{"apiVersion":"watch.example.com/v1","kind":"CronTab","metadata":{"name":"ct"},"spec":{"cron":"* * *"}}`)
		f.eventually("its object is there", func() bool { return f.sink.object(kind, f.namespace+"/ct") != nil })
		f.eventually("facts include the kind", func() bool {
			var found bool
			f.sink.withLock(func() {
				for _, c := range f.sink.facts.GetCustomResources() {
					found = found || c.GetKubernetesKind() == kind && c.GetNamespaced()
				}
			})
			return found
		})
		f.remove("", "CustomResourceDefinition", "crontabs.watch.example.com")
		f.eventually("the kind is dropped", func() bool {
			var dropped bool
			f.sink.withLock(func() { dropped = f.sink.dropReasons[kind] != "" })
			return dropped
		})
		f.eventually("the definition is gone", func() bool {
			_, err := f.resourceClient("", "CustomResourceDefinition").Get(context.Background(),
				"crontabs.watch.example.com", metav1.GetOptions{})
			return err != nil
		})
		f.eventually("facts no longer include the kind", func() bool {
			var removed bool
			f.sink.withLock(func() {
				removed = !slices.ContainsFunc(f.sink.facts.GetCustomResources(), func(c *customResource) bool {
					return c.GetKubernetesKind() == kind
				})
			})
			return removed
		})
		f.sink.withLock(func() {
			last := f.sink.watches[len(f.sink.watches)-1]
			if len(f.sink.watches) != 3+2*round || !slices.Equal(last, []cats.Type{"service"}) ||
				f.sink.beginCounts["service"] != 1 {
				t.Errorf("watches %v, services listed %d times", f.sink.watches, f.sink.beginCounts["service"])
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
func (f *fixture) awaitPermission(user, namespace string) {
	f.t.Helper()
	f.awaitAuthorizer(user, namespace, true)
}

func (f *fixture) awaitAuthorizer(user, namespace string, wantAllowed bool) {
	f.t.Helper()
	reviews := f.admin.Resource(schema.GroupVersionResource{Group: "authorization.k8s.io", Version: "v1",
		Resource: "subjectaccessreviews"})
	f.eventually("the binding of "+user+" is in effect", func() bool {
		review, err := reviews.Create(f.t.Context(), &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
			"spec": map[string]any{"user": user, "resourceAttributes": map[string]any{
				"verb": "list", "resource": "configmaps", "namespace": namespace}},
		}}, metav1.CreateOptions{})
		must.NoError(f.t, err)
		allowed, _, _ := unstructured.NestedBool(review.Object, "status", "allowed")
		return allowed == wantAllowed
	})
}

func TestDenial_DropsForbiddenKindUntilPermitted(t *testing.T) {
	t.Parallel()
	p, useProxy := startTCPProxy(t, controlPlaneKubeconfig(t))
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds = []string{"cm", "service"}
		impersonate("watcher")(a, k)
		useProxy(a, k)
	})
	name := f.namespace
	f.createNamespace()
	f.create(f.namespace, configMap("cm"))
	f.create("", clusterRoleManifest(name, `"list","watch"`, "", `"configmaps"`))
	f.create("", bindingManifest("ClusterRoleBinding", name, "watcher"))
	f.awaitPermission("watcher", "")
	t.Cleanup(func() {
		_ = f.resourceClient("", "ClusterRoleBinding").Delete(context.Background(), name, metav1.DeleteOptions{})
		_ = f.resourceClient("", "ClusterRole").Delete(context.Background(), name, metav1.DeleteOptions{})
	})
	f.run()
	f.eventually("config maps are live", func() bool { return f.sink.isLive("configMap") })
	f.eventually("services are dropped", func() bool { return f.dropReason("service") != "" })
	if reason := f.dropReason("service"); !strings.Contains(reason, `cannot list resource "services"`) {
		t.Error(reason)
	}
	f.eventually("the missing namespace permission is reported", func() bool {
		var problem string
		f.sink.withLock(func() { problem = f.sink.facts.GetProblem() })
		return strings.Contains(problem, "cannot list namespaces") &&
			strings.Contains(problem, "specify the namespaces in the account's namespaces setting")
	})
	f.setRules(name, `"configmaps","services","namespaces"`)
	f.eventually("services are live", func() bool { return f.sink.isLive("service") })
	f.eventually("no problem is left", func() bool {
		var healthy bool
		f.sink.withLock(func() {
			healthy = f.sink.facts.GetProblem() == "" && slices.Contains(f.sink.facts.GetNamespaces(), name)
		})
		return healthy
	})
	// Revoking a permission does not close a running watch, so force a new request.
	f.setRules(name, `"services","namespaces"`)
	f.awaitAuthorizer("watcher", "", false)
	p.SetFaults(faultnet.Faults{Cut: true})
	p.SetFaults(faultnet.Faults{})
	f.eventually("config maps are dropped", func() bool {
		return f.dropReason("configMap") != "" && len(f.sink.paths("configMap", f.namespace)) == 0
	})
}

func (f *fixture) dropReason(t cats.Type) string {
	var reason string
	f.sink.withLock(func() { reason = f.sink.dropReasons[t] })
	return reason
}

func (f *fixture) setRules(name, resources string) {
	f.t.Helper()
	patch := fmt.Sprintf(`[{"op":"replace","path":"/rules/0/resources","value":[%s]}]`, resources)
	if _, err := f.resourceClient("", "ClusterRole").Patch(context.Background(), name, types.JSONPatchType,
		[]byte(patch), metav1.PatchOptions{}); err != nil {
		f.t.Fatal(err)
	}
}

func TestRun_WatchesOnlyConfiguredNamespaces(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE", "NAMESPACE-b"}
		a.OnlyNamespaced = true
		a.CustomKinds = []config.CustomKind{{Kind: "Foo.example.com", Namespaced: true}}
		impersonate("bound")(a, k)
	})
	other := &fixture{t: t, admin: f.admin, namespace: f.namespace + "-b"}
	f.createNamespace()
	other.createNamespace()
	name := f.namespace
	f.create("", clusterRoleManifest(name, `"list","watch"`, "", `"configmaps"`))
	f.create(f.namespace, bindingManifest("RoleBinding", name, "bound"))
	f.awaitPermission("bound", f.namespace)
	t.Cleanup(func() {
		_ = f.resourceClient("", "ClusterRole").Delete(context.Background(), name, metav1.DeleteOptions{})
	})
	f.create(f.namespace, configMap("a"))
	f.create(other.namespace, configMap("b"))
	f.run()
	f.eventually("the permitted namespace is live", func() bool { return f.sink.isLive("configMap") })
	if f.sink.object("configMap", f.namespace+"/a") == nil || len(f.sink.paths("configMap", other.namespace)) > 0 {
		t.Error(f.sink.objects["configMap"])
	}
	denied := f.cluster.Status().Kinds[0].DeniedNamespaces
	if !slices.Equal(denied, []string{other.namespace}) {
		t.Error(denied)
	}
	f.eventually("the cluster info is sent", func() (isSent bool) {
		f.sink.withLock(func() { isSent = len(f.sink.facts.GetCustomResources()) > 0 })
		return isSent
	})
	f.sink.withLock(func() {
		facts := f.sink.facts
		if !slices.Equal(facts.GetNamespaces(), []string{f.namespace, other.namespace}) ||
			len(facts.GetCustomResources()) != 1 ||
			facts.GetCustomResources()[0].GetKubernetesKind() != "Foo.example.com" {
			t.Error(facts)
		}
	})
	f.create(f.namespace, configMap("later"))
	f.eventually("a new resource is cached", func() bool {
		return f.sink.object("configMap", f.namespace+"/later") != nil
	})
	f.create(other.namespace, bindingManifest("RoleBinding", name, "bound"))
	f.eventually("the other namespace is there when it is permitted", func() bool {
		return f.sink.object("configMap", other.namespace+"/b") != nil && f.sink.isLive("configMap")
	})
	f.create(other.namespace, configMap("later"))
	f.eventually("the other namespace is watched", func() bool {
		return f.sink.object("configMap", other.namespace+"/later") != nil
	})
}

func TestRun_AppliesBackpressureWithoutLoss(t *testing.T) {
	t.Parallel()
	f := startFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds = []string{"cm", "service"}
	})
	f.createNamespace()
	f.eventually("kinds are live", func() bool { return f.sink.isLive("configMap", "service") })
	hold := make(chan struct{})
	f.sink.withLock(func() { f.sink.blockers["configMap"] = hold })
	for i := range 300 {
		f.create(f.namespace, configMap(fmt.Sprintf("held-%03d", i)))
	}
	f.eventually("the sink is blocked", func() bool { return f.sink.blockedCalls.Load() == 1 })
	f.create(f.namespace, defaultKindManifests()["service"])
	f.eventually("another kind is still updated", func() bool {
		return f.sink.object("service", f.namespace+"/each") != nil
	})
	if n := len(f.sink.paths("configMap", f.namespace)); n > 1 || f.sink.blockedCalls.Load() != 1 {
		t.Errorf("%d config maps passed a full sink, %d wait", n, f.sink.blockedCalls.Load())
	}
	f.sink.withLock(func() { delete(f.sink.blockers, "configMap") })
	close(hold)
	f.eventually("everything is there", func() bool { return len(f.sink.paths("configMap", f.namespace)) == 301 })
	f.sink.withLock(func() {
		if f.sink.beginCounts["configMap"] != 1 {
			t.Errorf("listed %d times", f.sink.beginCounts["configMap"])
		}
	})
}

func TestRun_ExcludesFilteredResources(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.OnlySpinnakerManaged = []string{"cm"}, true
		a.OmitNamespaces = []string{"default", "kube-system"}
	})
	f.createNamespace()
	managed := strings.Replace(configMap("managed"), `"metadata":{`,
		`"metadata":{"annotations":{"moniker.spinnaker.io/application":"app"},`, 1)
	f.create(f.namespace, managed)
	f.create(f.namespace, configMap("other"))
	f.create("default", strings.Replace(managed, `"managed"`, `"`+f.namespace+`"`, 1))
	t.Cleanup(func() { f.remove("default", "ConfigMap", f.namespace) })
	f.run()
	f.eventually("config maps are live", func() bool { return f.sink.isLive("configMap") })
	annotate := func(name, value string) {
		patch := fmt.Sprintf(`{"metadata":{"annotations":{"moniker.spinnaker.io/application":%s}}}`, value)
		if _, err := f.resourceClient(f.namespace, "ConfigMap").Patch(context.Background(), name, types.MergePatchType,
			[]byte(patch), metav1.PatchOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if all := f.sink.paths("configMap", f.namespace); !slices.Equal(all, []string{f.namespace + "/managed"}) ||
		len(f.sink.paths("configMap", "default")) > 0 {
		t.Error(all)
	}
	annotate("other", `"app"`)
	f.eventually("a newly managed resource is cached", func() bool {
		return f.sink.object("configMap", f.namespace+"/other") != nil
	})
	annotate("managed", "null")
	f.eventually("a resource that is no longer managed is removed", func() bool {
		return f.sink.object("configMap", f.namespace+"/managed") == nil
	})
	f.eventually("facts leave out namespaces that are omitted", func() bool {
		var all []string
		f.sink.withLock(func() { all = f.sink.facts.GetNamespaces() })
		return slices.Contains(all, f.namespace) && !slices.Contains(all, "default")
	})
}
