package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd/api"
)

// newFixtureWithPolicy returns a fixture whose cluster uses policy.
func newFixtureWithPolicy(t *testing.T, policy *linkv1.CachePolicy, configure func(*config.Account,
	*api.Config)) *fixture {
	t.Helper()
	b := newFixture(t, controlPlaneKubeconfig(t), configure)
	b.cluster.policy = policy
	return b
}

// watchedKinds returns the last list of kinds that the sink received, or nil if it received none.
func (b *fixture) watchedKinds() (last []cats.Type) {
	b.sink.withLock(func() {
		if n := len(b.sink.watches); n > 0 {
			last = b.sink.watches[n-1]
		}
	})
	return last
}

func TestCachePolicy_WatchesNothingUntilSet(t *testing.T) {
	b := newFixtureWithPolicy(t, nil, nil)
	b.run()
	b.eventually("facts are known", func() bool {
		known := false
		b.sink.withLock(func() {
			known = b.sink.facts.GetServerVersion() != "" && len(b.sink.facts.GetNamespaces()) > 0
		})
		return known
	})
	if w := b.watchedKinds(); w != nil {
		t.Errorf("watches %v", w)
	}
	b.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"service"}})
	b.eventually("the policy's kind is watched", func() bool { return b.sink.isLive("service") })
	if w := b.watchedKinds(); !slices.Equal(w, []cats.Type{"service"}) {
		t.Error(w)
	}
}

func TestCachePolicy_ChangeAddsAndDropsKinds(t *testing.T) {
	b := newFixtureWithPolicy(t, &linkv1.CachePolicy{Kinds: []string{"cm", "service"}}, nil)
	b.createNamespace()
	b.create(b.namespace, configMap("cm"))
	b.create(b.namespace, defaultKindManifests()["service"])
	b.run()
	b.eventually("kinds are live", func() bool { return b.sink.isLive("configMap", "service") })
	// An identical policy has no effect.
	b.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm", "service"}})
	b.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"service", "secret"}, OnlySpinnakerManaged: true})
	b.eventually("the new kind is live and the old one is dropped", func() bool {
		return b.sink.isLive("service", "secret") && b.dropReason("configMap") != "" &&
			len(b.sink.paths("configMap", b.namespace)) == 0
	})
	b.eventually("unmanaged resources are removed", func() bool { return len(b.sink.paths("service", b.namespace)) == 0 })
	if w := b.watchedKinds(); !slices.Equal(w, []cats.Type{"secret", "service"}) ||
		b.dropReason("configMap") != "the kind is no longer configured for caching" {
		t.Error(w, b.dropReason("configMap"))
	}
	b.sink.withLock(func() {
		if n := b.sink.beginCounts["service"]; n != 2 {
			t.Errorf("services were listed %d times, want once for each policy", n)
		}
	})
	// Namespaces are facts, so onlySpinnakerManaged does not filter them.
	later := b.namespace + "-later"
	b.create("", fmt.Sprintf(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q}}`, later))
	t.Cleanup(func() {
		_ = b.resourceClient("", "Namespace").Delete(context.Background(), later, metav1.DeleteOptions{})
	})
	b.eventually("an unmanaged namespace is reported", func() (reported bool) {
		b.sink.withLock(func() { reported = slices.Contains(b.sink.facts.GetNamespaces(), later) })
		return reported
	})
}

func TestCachePolicy_IsFilteredByAccount(t *testing.T) {
	for name, c := range map[string]struct {
		policy         *linkv1.CachePolicy
		kinds, omitted []string
		want           []cats.Type
	}{
		"the default": {&linkv1.CachePolicy{}, nil, nil, cats.DefaultTypes()},
		"the account's kinds among the default": {&linkv1.CachePolicy{}, []string{"pods", "deploy", "cm"}, nil,
			[]cats.Type{"deployment", "pod"}},
		"the account's kinds among the given": {&linkv1.CachePolicy{Kinds: []string{"configMap", "pod"}},
			[]string{"cm"}, nil, []cats.Type{"configMap"}},
		"omitted by the account": {&linkv1.CachePolicy{Kinds: []string{"configMap", "pod"}}, nil,
			[]string{"po"}, []cats.Type{"configMap"}},
		"omitted by the policy": {&linkv1.CachePolicy{Kinds: []string{"configMap", "pod"},
			OmitKinds: []string{"cm"}}, nil, nil, []cats.Type{"pod"}},
		"nothing is left": {&linkv1.CachePolicy{}, []string{"cm"}, nil, []cats.Type{}},
	} {
		t.Run(name, func(t *testing.T) {
			b := newFixtureWithPolicy(t, c.policy, func(a *config.Account, _ *api.Config) {
				a.Kinds, a.OmitKinds = c.kinds, c.omitted
			})
			b.run()
			b.eventually("the kinds are reported", func() bool { return b.watchedKinds() != nil })
			if w := b.watchedKinds(); !slices.Equal(w, c.want) {
				t.Errorf("%v, want %v", w, c.want)
			}
			b.sink.withLock(func() {
				if len(b.sink.dropReasons) > 0 {
					t.Errorf("dropped: %v", b.sink.dropReasons)
				}
			})
		})
	}
}

func TestCachePolicy_AllIncludesBuiltInAndCustomKinds(t *testing.T) {
	const kind = "Widget.all.example.com"
	widgets := strings.NewReplacer("crontabs", "widgets", "crontab", "widget", "CronTab", "Widget", "watch.example.com",
		"all.example.com", "wct", "wdg").Replace(cronTabCRD())
	b := newFixtureWithPolicy(t, &linkv1.CachePolicy{All: true, OmitKinds: []string{"clusterRole"}}, nil)
	b.createNamespace()
	b.run()
	b.eventually("kinds are live", func() bool {
		return b.sink.isLive("pod", "configMap", "secret", "event", "namespace", "customResourceDefinition",
			"serviceAccount")
	})
	for _, absent := range []cats.Type{"clusterRole", "podPreset", "Event.events.k8s.io", "Lease.coordination.k8s.io",
		kind} {
		if slices.Contains(b.watchedKinds(), absent) {
			t.Errorf("%s is watched", absent)
		}
	}
	b.sink.withLock(func() {
		if len(b.sink.dropReasons) > 0 {
			t.Errorf("kinds that were not requested are reported: %v", b.sink.dropReasons)
		}
	})
	b.create("", widgets)
	b.eventually("the new kind is live", func() bool { return b.sink.isLive(kind) })
	b.remove("", "CustomResourceDefinition", "widgets.all.example.com")
	b.eventually("the kind is dropped", func() bool {
		return b.dropReason(kind) != "" && !slices.Contains(b.watchedKinds(), kind)
	})
}

// API servers before 1.26 serve discovery per group version. Later versions serve aggregated discovery.
func TestDiscovery_SupportsLegacyAndAggregated(t *testing.T) {
	for name, legacy := range map[string]bool{"legacy": true, "aggregated": false} {
		t.Run(name, func(t *testing.T) {
			b, m := newFaultFixture(t)
			m.legacyDiscovery.Store(legacy)
			b.run()
			b.waitForSync()
			if n := m.discoveryReads.Load(); (n >= 10) != legacy {
				t.Errorf("%d groups were read individually", n)
			}
		})
	}
}

// The custom kinds have the names of built-in kinds, and their resources have the same names and namespace.
func TestDiscovery_SeparatesSameKindInDifferentGroups(t *testing.T) {
	const group = "twin.example.com"
	natives, customs := []cats.Type{"job", "ingress"}, []cats.Type{"Job." + group, "Ingress." + group}
	b := newFixtureWithPolicy(t, &linkv1.CachePolicy{Kinds: []string{"job", "ingress", "Job." + group, "Ingress." +
		group}}, nil)
	b.createNamespace()
	custom := func(kind string) dynamic.ResourceInterface {
		return b.admin.Resource(schema.GroupVersionResource{Group: group, Version: "v1",
			Resource: map[string]string{"Job": "jobs", "Ingress": "ingresses"}[kind]}).Namespace(b.namespace)
	}
	for _, kind := range []string{"Job", "Ingress"} {
		plural := map[string]string{"Job": "jobs", "Ingress": "ingresses"}[kind]
		b.create("", strings.NewReplacer("crontabs", plural, "crontab", strings.ToLower(kind), "CronTab", kind,
			"watch.example.com", group, "wct", "t"+plural).Replace(cronTabCRD()))
		t.Cleanup(func() {
			_ = b.resourceClient("", "CustomResourceDefinition").Delete(context.Background(), plural+"."+group,
				metav1.DeleteOptions{})
		})
	}
	manifests := defaultKindManifests()
	b.create(b.namespace, manifests["job"])
	b.run()
	b.eventually("all four kinds are live", func() bool { return b.sink.isLive(append(natives, customs...)...) })
	b.create(b.namespace, manifests["ingress"])
	for _, kind := range []string{"Job", "Ingress"} {
		object := &unstructured.Unstructured{Object: map[string]any{"apiVersion": group + "/v1", "kind": kind,
			"metadata": map[string]any{"name": "each"}, "spec": map[string]any{"mine": kind}}}
		if _, err := custom(kind).Create(t.Context(), object, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	path := b.namespace + "/each"
	has := func(kind cats.Type, apiVersion string) bool {
		o := b.sink.object(kind, path)
		return o != nil && o["apiVersion"] == apiVersion
	}
	b.eventually("each kind has its object, of its own group", func() bool {
		return has("job", "batch/v1") && has("ingress", "networking.k8s.io/v1") && has(customs[0], group+"/v1") &&
			has(customs[1], group+"/v1")
	})
	if err := custom("Job").Delete(t.Context(), "each", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	b.remove(b.namespace, "Ingress", "each")
	b.eventually("deleted resources are removed", func() bool {
		return b.sink.object(customs[0], path) == nil && b.sink.object("ingress", path) == nil
	})
	if !has("job", "batch/v1") || !has(customs[1], group+"/v1") {
		t.Error("a resource with the same kind and name in another group was removed too")
	}
	b.remove("", "CustomResourceDefinition", "ingresses."+group)
	b.eventually("the custom kind is dropped", func() bool {
		return b.dropReason(customs[1]) != "" && !slices.Contains(b.watchedKinds(), customs[1])
	})
	if w := b.watchedKinds(); !slices.Contains(w, "ingress") || !slices.Contains(w, "job") ||
		b.dropReason("ingress") != "" || !has("job", "batch/v1") {
		t.Errorf("built-in kinds were dropped with the custom kind: %v", w)
	}
}

// If an aggregated API server does not respond, its kinds are unknown rather than absent.
func TestDiscovery_KeepsKindsOfUnavailableAPIService(t *testing.T) {
	const kind = "Thing.stale.example.com"
	service := `{"apiVersion":"apiregistration.k8s.io/v1","kind":"APIService","metadata":{"name":"v1.stale.example.com"},"spec":{"group":"stale.example.com","version":"v1",
"groupPriorityMinimum":1000,"versionPriority":10,"insecureSkipTLSVerify":true,"service":{"namespace":"default","name":"nobody"}}}`
	b := newFixtureWithPolicy(t, &linkv1.CachePolicy{Kinds: []string{"service", kind}}, nil)
	b.cluster.timing.rediscoverInterval = 100 * time.Millisecond
	b.create("", service)
	deleteAPIService := func() {
		_ = b.resourceClient("", "APIService").Delete(context.Background(), "v1.stale.example.com",
			metav1.DeleteOptions{})
	}
	t.Cleanup(deleteAPIService)
	b.eventually("the API server knows of the group", func() bool {
		catalog, err := discover(t.Context(), b.cluster.connection, b.cluster.shared)
		return err == nil && catalog.failedGroups["stale.example.com"]
	})
	b.run()
	b.eventually("services are live", func() bool { return b.sink.isLive("service") })
	if w := b.watchedKinds(); !slices.Equal(w, []cats.Type{"service", kind}) || b.dropReason(kind) != "" {
		t.Errorf("watches %v, dropped %q", w, b.dropReason(kind))
	}
	deleteAPIService()
	b.eventually("the kind is dropped", func() bool {
		return b.dropReason(kind) != "" && slices.Equal(b.watchedKinds(), []cats.Type{"service"})
	})
}

// Deployment is a built-in kind, so its type does not include the group apps.
func TestDiscovery_KeepsBuiltInKindsOfFailedGroup(t *testing.T) {
	for name, policy := range map[string]*linkv1.CachePolicy{"explicit kinds": {Kinds: []string{"cm",
		"deployment"}}, "all kinds": {All: true}} {
		t.Run(name, func(t *testing.T) {
			m, useProxy := startFaultProxy(t, controlPlaneKubeconfig(t))
			m.legacyDiscovery.Store(true)
			m.rejectPaths(func(path string) bool { return path == "/apis/apps/v1" }, http.StatusServiceUnavailable, "")
			b := newFixtureWithPolicy(t, policy, func(a *config.Account, k *api.Config) {
				useProxy(a, k)
				a.Kinds = nil
			})
			b.run()
			b.eventually("the kinds of other groups are live", func() bool { return b.sink.isLive("configMap") })
			if w := b.watchedKinds(); !slices.Contains(w, "deployment") || b.dropReason("deployment") != "" {
				t.Errorf("watches %v, deployments are dropped: %q", w, b.dropReason("deployment"))
			}
			m.pathHandler.Store(nil)
			b.eventually("deployments are live when their group responds", func() bool {
				return b.sink.isLive("deployment")
			})
		})
	}
}

func TestDenial_DropsListOnlyKindUntilPermitted(t *testing.T) {
	for scope, namespaces := range map[string][]string{"all namespaces": nil, "one namespace": {"NAMESPACE"}} {
		t.Run(scope, func(t *testing.T) {
			user := "lister-" + strings.ReplaceAll(scope, " ", "-")
			b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
				a.Kinds, a.Namespaces = []string{"cm"}, namespaces
				impersonate(user)(a, k)
			})
			b.createNamespace()
			b.create(b.namespace, configMap("cm"))
			b.create("", clusterRoleManifest(b.namespace, `"list"`, "", `"configmaps"`))
			b.create("", bindingManifest("ClusterRoleBinding", b.namespace, user))
			b.awaitPermission(user, "")
			t.Cleanup(func() {
				_ = b.resourceClient("", "ClusterRoleBinding").Delete(context.Background(), b.namespace,
					metav1.DeleteOptions{})
				_ = b.resourceClient("", "ClusterRole").Delete(context.Background(), b.namespace,
					metav1.DeleteOptions{})
			})
			b.run()
			b.eventually("config maps are dropped", func() bool { return b.dropReason("configMap") != "" })
			if reason := b.dropReason("configMap"); !strings.Contains(reason, "the account can list this kind but cannot watch it") ||
				!strings.Contains(reason, `cannot watch resource "configmaps"`) {
				t.Error(reason)
			}
			if n := len(b.sink.paths("configMap", b.namespace)); n > 0 {
				t.Errorf("%d objects of a dropped kind", n)
			}
			begins := b.listCount()
			b.eventually("it is tried again", func() bool { return b.cluster.Status().Kinds[0].State == "forbidden" })
			patch := `[{"op":"replace","path":"/rules/0/verbs","value":["list","watch"]}]`
			if _, err := b.resourceClient("", "ClusterRole").Patch(t.Context(), b.namespace,
				"application/json-patch+json", []byte(patch), metav1.PatchOptions{}); err != nil {
				t.Fatal(err)
			}
			b.eventually("config maps are live", func() bool {
				return b.sink.isLive("configMap") && b.sink.object("configMap", b.namespace+"/cm") != nil
			})
			if n := b.listCount(); n != begins+1 {
				t.Errorf("listed %d times while it was known that it may not be watched", n-begins-1)
			}
		})
	}
}

func TestDenial_SkipsListOnlyNamespace(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE", "NAMESPACE-b"}
		impersonate("half")(a, k)
	})
	other := &fixture{t: t, admin: b.admin, namespace: b.namespace + "-b"}
	b.createNamespace()
	other.createNamespace()
	lists, watches := b.namespace, b.namespace+"-both"
	b.create("", clusterRoleManifest(lists, `"list"`, "", `"configmaps"`))
	b.create("", clusterRoleManifest(watches, `"list","watch"`, "", `"configmaps"`))
	t.Cleanup(func() {
		for _, name := range []string{lists, watches} {
			_ = b.resourceClient("", "ClusterRole").Delete(context.Background(), name, metav1.DeleteOptions{})
		}
	})
	b.create(b.namespace, bindingManifest("RoleBinding", watches, "half"))
	b.create(other.namespace, bindingManifest("RoleBinding", lists, "half"))
	b.awaitPermission("half", b.namespace)
	b.awaitPermission("half", other.namespace)
	b.create(b.namespace, configMap("a"))
	b.create(other.namespace, configMap("b"))
	b.run()
	b.eventually("the permitted namespace is live without the other", func() bool {
		return b.sink.isLive("configMap") && b.sink.object("configMap", b.namespace+"/a") != nil &&
			len(b.sink.paths("configMap", other.namespace)) == 0 &&
			slices.Equal(b.cluster.Status().Kinds[0].DeniedNamespaces, []string{other.namespace})
	})
	b.create(other.namespace, bindingManifest("RoleBinding", watches, "half"))
	b.eventually("the other namespace is there when it may be watched", func() bool {
		return b.sink.isLive("configMap") && b.sink.object("configMap", other.namespace+"/b") != nil
	})
}

func TestAcquireListSlot_SharesRatePerServer(t *testing.T) {
	shared := NewShared()
	newCluster := func(server string) *Cluster {
		c := &Cluster{shared: shared, limits: shared.limitsFor(server), listSlots: make(chan struct{},
			maxListsPerAccount),
			timing: defaultTiming()}
		return c
	}
	a, b, otherServer := newCluster("https://one"), newCluster("https://one"), newCluster("https://two")
	if a.limits != b.limits || a.limits == otherServer.limits {
		t.Fatal("want limits to be shared only by accounts of the same API server")
	}
	a.limits.listLimiter.SetLimit(0.001)
	a.limits.listLimiter.SetBurst(1)
	if _, err := a.acquireListSlot(t.Context()); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	waiting := make(chan error, 1)
	go func() {
		_, err := b.acquireListSlot(ctx)
		waiting <- err
	}()
	if _, err := otherServer.acquireListSlot(t.Context()); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-waiting:
		t.Errorf("a listing started beyond the rate: %v", err)
	default:
	}
	cancel()
	if err := <-waiting; err == nil {
		t.Error("a slot was acquired after cancellation")
	}
	if len(b.listSlots) != 0 {
		t.Error("the account's slot was not released")
	}
}

func eventManifest(name, lastTimestamp string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Event","metadata":{"name":%q},"involvedObject":{"kind":"Pod","namespace":"NAMESPACE","name":"p"},"reason":"r","message":"m","lastTimestamp":%q}`, name, lastTimestamp)
}

func TestEvents_ExpireAfterTwoHours(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.Namespaces = []string{"events"}, []string{"NAMESPACE"}
	})
	b.createNamespace()
	event := func(name string, age time.Duration) {
		b.create(b.namespace, strings.ReplaceAll(eventManifest(name, time.Now().Add(-age).UTC().Format(time.RFC3339)),
			"NAMESPACE", b.namespace))
	}
	event("fresh", time.Minute)
	event("old", 3*time.Hour)
	event("soon", 2*time.Hour-3*time.Second)
	b.run()
	b.eventually("events are live", func() bool { return b.sink.isLive("event") })
	if b.sink.object("event", b.namespace+"/fresh") == nil || b.sink.object("event", b.namespace+"/old") != nil {
		t.Error(b.sink.paths("event", b.namespace))
	}
	b.eventually("an expired event is removed", func() bool {
		return b.sink.object("event", b.namespace+"/soon") == nil
	})
	event("later", 2*time.Hour-2*time.Second)
	event("sentinel", time.Minute) // The watch delivers this Event after "later".
	b.eventually("an event from the watch expires too", func() bool {
		return b.sink.object("event", b.namespace+"/sentinel") != nil &&
			b.sink.object("event", b.namespace+"/later") == nil
	})
	if b.sink.object("event", b.namespace+"/fresh") == nil {
		t.Error("a fresh event was removed")
	}
}

func TestCachingPolicy_KeepsFirstResources(t *testing.T) {
	b := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE"}
		a.CachingPolicies = []*linkv1.CachingPolicy{{KubernetesKind: "configMap", MaxEntriesPerAgent: 3}}
	})
	b.createNamespace()
	for _, name := range []string{"b", "c", "d", "e"} {
		b.create(b.namespace, configMap(name))
	}
	cacheEquals := func(names ...string) func() bool {
		return func() bool {
			var paths []string
			for _, n := range names {
				paths = append(paths, b.namespace+"/"+n)
			}
			return slices.Equal(b.sink.paths("configMap", b.namespace), paths)
		}
	}
	b.run()
	b.eventually("the kind is live", func() bool { return b.sink.isLive("configMap") })
	b.eventually("the first three are cached", cacheEquals("b", "c", "d"))
	b.create(b.namespace, configMap("a"))
	b.eventually("an earlier name evicts the last", cacheEquals("a", "b", "c"))
	b.create(b.namespace, configMap("z"))
	b.remove(b.namespace, "ConfigMap", "b")
	b.eventually("a skipped resource fills the free slot", cacheEquals("a", "c", "d"))
}
