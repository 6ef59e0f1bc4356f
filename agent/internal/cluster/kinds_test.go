package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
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
	f := newFixture(t, controlPlaneKubeconfig(t), configure)
	f.cluster.policy = policy
	return f
}

// watchedKinds returns the last list of kinds that the sink received, or nil if it received none.
func (f *fixture) watchedKinds() (last []cats.Type) {
	f.sink.withLock(func() {
		if n := len(f.sink.watches); n > 0 {
			last = f.sink.watches[n-1]
		}
	})
	return last
}

func TestCachePolicy_WatchesNothingUntilSet(t *testing.T) {
	t.Parallel()
	f := newFixtureWithPolicy(t, nil, nil)
	f.run()
	f.eventually("facts are known", func() bool {
		known := false
		f.sink.withLock(func() {
			known = f.sink.facts.GetServerVersion() != "" && len(f.sink.facts.GetNamespaces()) > 0
		})
		return known
	})
	if w := f.watchedKinds(); w != nil {
		t.Errorf("watches %v", w)
	}
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"service"}})
	f.eventually("the policy's kind is watched", func() bool { return f.sink.isLive("service") })
	if w := f.watchedKinds(); !slices.Equal(w, []cats.Type{"service"}) {
		t.Error(w)
	}
}

func TestCachePolicy_ChangeAddsAndDropsKinds(t *testing.T) {
	t.Parallel()
	f := newFixtureWithPolicy(t, &linkv1.CachePolicy{Kinds: []string{"cm", "service"}}, nil)
	f.createNamespace()
	f.create(f.namespace, configMap("cm"))
	f.create(f.namespace, defaultKindManifests()["service"])
	f.run()
	f.eventually("kinds are live", func() bool { return f.sink.isLive("configMap", "service") })
	// An identical policy has no effect.
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm", "service"}})
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"service", "secret"}, OnlySpinnakerManaged: true})
	f.eventually("the new kind is live and the old one is dropped", func() bool {
		return f.sink.isLive("service", "secret") && f.dropReason("configMap") != "" &&
			len(f.sink.paths("configMap", f.namespace)) == 0
	})
	f.eventually("unmanaged resources are removed", func() bool { return len(f.sink.paths("service", f.namespace)) == 0 })
	if w := f.watchedKinds(); !slices.Equal(w, []cats.Type{"secret", "service"}) ||
		f.dropReason("configMap") != "the kind is no longer configured for caching" {
		t.Error(w, f.dropReason("configMap"))
	}
	f.sink.withLock(func() {
		if n := f.sink.beginCounts["service"]; n != 2 {
			t.Errorf("services were listed %d times, want once for each policy", n)
		}
	})
	// Namespaces are part of the cluster info, so onlySpinnakerManaged does not filter them.
	later := f.namespace + "-later"
	f.create("", fmt.Sprintf(`{"apiVersion":"v1","kind":"Namespace","metadata":{"name":%q}}`, later))
	t.Cleanup(func() {
		_ = f.resourceClient("", "Namespace").Delete(context.Background(), later, metav1.DeleteOptions{})
	})
	f.eventually("an unmanaged namespace is reported", func() (reported bool) {
		f.sink.withLock(func() { reported = slices.Contains(f.sink.facts.GetNamespaces(), later) })
		return reported
	})
}

// Each signal makes the agent reconcile the account's watches.
func TestCluster_SignalsOnlyChangedConfiguration(t *testing.T) {
	t.Parallel()
	c := &Cluster{configChanged: make(chan struct{}, 1)}
	for name, set := range map[string]func(){
		"policy":  func() { c.SetCachePolicy(&linkv1.CachePolicy{}) },
		"standby": func() { c.SetStandby(true) },
	} {
		set()
		if len(c.configChanged) == 0 {
			t.Fatalf("the new %s was not signaled", name)
		}
		<-c.configChanged
		set()
		if len(c.configChanged) > 0 {
			t.Fatalf("the unchanged %s was signaled", name)
		}
	}
}

func TestCachePolicy_IsFilteredByAccount(t *testing.T) {
	t.Parallel()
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
			t.Parallel()
			f := newFixtureWithPolicy(t, c.policy, func(a *config.Account, _ *api.Config) {
				a.Kinds, a.OmitKinds = c.kinds, c.omitted
			})
			f.run()
			f.eventually("the kinds are reported", func() bool { return f.watchedKinds() != nil })
			if w := f.watchedKinds(); !slices.Equal(w, c.want) {
				t.Errorf("%v, want %v", w, c.want)
			}
			f.sink.withLock(func() {
				if len(f.sink.dropReasons) > 0 {
					t.Errorf("dropped: %v", f.sink.dropReasons)
				}
			})
		})
	}
}

func TestCachePolicy_AllIncludesBuiltInAndCustomKinds(t *testing.T) {
	const kind = "Widget.all.example.com"
	widgets := strings.NewReplacer("crontabs", "widgets", "crontab", "widget", "CronTab", "Widget", "watch.example.com",
		"all.example.com", "wct", "wdg").Replace(cronTabCRD())
	f := newFixtureWithPolicy(t, &linkv1.CachePolicy{All: true, OmitKinds: []string{"clusterRole"}}, nil)
	f.createNamespace()
	f.run()
	f.eventually("kinds are live", func() bool {
		return f.sink.isLive("pod", "configMap", "secret", "event", "namespace", "customResourceDefinition",
			"serviceAccount")
	})
	for _, absent := range []cats.Type{"clusterRole", "podPreset", "Event.events.k8s.io", "Lease.coordination.k8s.io",
		kind} {
		if slices.Contains(f.watchedKinds(), absent) {
			t.Errorf("%s is watched", absent)
		}
	}
	f.sink.withLock(func() {
		if len(f.sink.dropReasons) > 0 {
			t.Errorf("kinds that were not requested are reported: %v", f.sink.dropReasons)
		}
	})
	f.create("", widgets)
	f.eventually("the new kind is live", func() bool { return f.sink.isLive(kind) })
	f.remove("", "CustomResourceDefinition", "widgets.all.example.com")
	f.eventually("the kind is dropped", func() bool {
		return f.dropReason(kind) != "" && !slices.Contains(f.watchedKinds(), kind)
	})
}

// API servers before 1.26 serve discovery per group version. Later versions serve aggregated discovery.
func TestDiscovery_SupportsLegacyAndAggregated(t *testing.T) {
	t.Parallel()
	for name, legacy := range map[string]bool{"legacy": true, "aggregated": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, m := newFaultFixture(t)
			m.legacyDiscovery.Store(legacy)
			f.run()
			f.waitForSync()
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
	f := newFixtureWithPolicy(t, &linkv1.CachePolicy{Kinds: []string{"job", "ingress", "Job." + group, "Ingress." +
		group}}, nil)
	f.createNamespace()
	custom := func(kind string) dynamic.ResourceInterface {
		return f.admin.Resource(schema.GroupVersionResource{Group: group, Version: "v1",
			Resource: map[string]string{"Job": "jobs", "Ingress": "ingresses"}[kind]}).Namespace(f.namespace)
	}
	for _, kind := range []string{"Job", "Ingress"} {
		plural := map[string]string{"Job": "jobs", "Ingress": "ingresses"}[kind]
		f.create("", strings.NewReplacer("crontabs", plural, "crontab", strings.ToLower(kind), "CronTab", kind,
			"watch.example.com", group, "wct", "t"+plural).Replace(cronTabCRD()))
		t.Cleanup(func() {
			_ = f.resourceClient("", "CustomResourceDefinition").Delete(context.Background(), plural+"."+group,
				metav1.DeleteOptions{})
		})
	}
	manifests := defaultKindManifests()
	f.create(f.namespace, manifests["job"])
	f.run()
	f.eventually("all four kinds are live", func() bool { return f.sink.isLive(append(natives, customs...)...) })
	f.create(f.namespace, manifests["ingress"])
	for _, kind := range []string{"Job", "Ingress"} {
		object := &unstructured.Unstructured{Object: map[string]any{"apiVersion": group + "/v1", "kind": kind,
			"metadata": map[string]any{"name": "each"}, "spec": map[string]any{"mine": kind}}}
		if _, err := custom(kind).Create(t.Context(), object, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	path := f.namespace + "/each"
	has := func(kind cats.Type, apiVersion string) bool {
		o := f.sink.object(kind, path)
		return o != nil && o["apiVersion"] == apiVersion
	}
	f.eventually("each kind has its object, of its own group", func() bool {
		return has("job", "batch/v1") && has("ingress", "networking.k8s.io/v1") && has(customs[0], group+"/v1") &&
			has(customs[1], group+"/v1")
	})
	if err := custom("Job").Delete(t.Context(), "each", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	f.remove(f.namespace, "Ingress", "each")
	f.eventually("deleted resources are removed", func() bool {
		return f.sink.object(customs[0], path) == nil && f.sink.object("ingress", path) == nil
	})
	if !has("job", "batch/v1") || !has(customs[1], group+"/v1") {
		t.Error("a resource with the same kind and name in another group was removed too")
	}
	f.remove("", "CustomResourceDefinition", "ingresses."+group)
	f.eventually("the custom kind is dropped", func() bool {
		return f.dropReason(customs[1]) != "" && !slices.Contains(f.watchedKinds(), customs[1])
	})
	if w := f.watchedKinds(); !slices.Contains(w, "ingress") || !slices.Contains(w, "job") ||
		f.dropReason("ingress") != "" || !has("job", "batch/v1") {
		t.Errorf("built-in kinds were dropped with the custom kind: %v", w)
	}
}

// If an aggregated API server does not respond, its kinds are unknown rather than absent.
func TestDiscovery_KeepsKindsOfUnavailableAPIService(t *testing.T) {
	const kind = "Thing.stale.example.com"
	service := `{"apiVersion":"apiregistration.k8s.io/v1","kind":"APIService","metadata":{"name":"v1.stale.example.com"},"spec":{"group":"stale.example.com","version":"v1",
"groupPriorityMinimum":1000,"versionPriority":10,"insecureSkipTLSVerify":true,"service":{"namespace":"default","name":"nobody"}}}`
	f := newFixtureWithPolicy(t, &linkv1.CachePolicy{Kinds: []string{"service", kind}}, nil)
	f.cluster.timing.rediscoverInterval = 100 * time.Millisecond
	f.create("", service)
	deleteAPIService := func() {
		_ = f.resourceClient("", "APIService").Delete(context.Background(), "v1.stale.example.com",
			metav1.DeleteOptions{})
	}
	t.Cleanup(deleteAPIService)
	f.eventually("the API server knows of the group", func() bool {
		catalog, err := discover(t.Context(), f.cluster.connection.inventoryConfig(t.Context()), f.cluster.sharedState)
		return err == nil && catalog.failedGroups["stale.example.com"]
	})
	f.run()
	f.eventually("services are live", func() bool { return f.sink.isLive("service") })
	if w := f.watchedKinds(); !slices.Equal(w, []cats.Type{"service", kind}) || f.dropReason(kind) != "" {
		t.Errorf("watches %v, dropped %q", w, f.dropReason(kind))
	}
	for name, want := range map[string]bool{kind: true, "things.v1.stale.example.com": true,
		"Thing.other.example.com": false, "podPreset": false} {
		var unknown *UnknownKindError
		if _, err := f.cluster.Client(t.Context()).ResolveKind(name); !errors.As(err, &unknown) ||
			unknown.DiscoveryFailed != want {
			t.Errorf("%s: got %#v, want DiscoveryFailed to be %v", name, err, want)
		}
	}
	deleteAPIService()
	f.eventually("the kind is dropped", func() bool {
		return f.dropReason(kind) != "" && slices.Equal(f.watchedKinds(), []cats.Type{"service"})
	})
}

// Deployment is a built-in kind, so its type does not include the group apps.
func TestDiscovery_KeepsBuiltInKindsOfFailedGroup(t *testing.T) {
	t.Parallel()
	for name, policy := range map[string]*linkv1.CachePolicy{"explicit kinds": {Kinds: []string{"cm",
		"deployment"}}, "all kinds": {All: true}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, useProxy := startFaultProxy(t, controlPlaneKubeconfig(t))
			m.legacyDiscovery.Store(true)
			m.rejectPaths(func(path string) bool { return path == "/apis/apps/v1" }, http.StatusServiceUnavailable, "")
			f := newFixtureWithPolicy(t, policy, func(a *config.Account, k *api.Config) {
				useProxy(a, k)
				a.Kinds = nil
			})
			f.run()
			f.eventually("the kinds of other groups are live", func() bool { return f.sink.isLive("configMap") })
			if w := f.watchedKinds(); !slices.Contains(w, "deployment") || f.dropReason("deployment") != "" {
				t.Errorf("watches %v, deployments are dropped: %q", w, f.dropReason("deployment"))
			}
			m.pathHandler.Store(nil)
			f.eventually("deployments are live when their group responds", func() bool {
				return f.sink.isLive("deployment")
			})
		})
	}
}

func TestDenial_DropsListOnlyKindUntilPermitted(t *testing.T) {
	t.Parallel()
	for scope, namespaces := range map[string][]string{"all namespaces": nil, "one namespace": {"NAMESPACE"}} {
		t.Run(scope, func(t *testing.T) {
			t.Parallel()
			user := "lister-" + strings.ReplaceAll(scope, " ", "-")
			f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
				a.Kinds, a.Namespaces = []string{"cm"}, namespaces
				impersonate(user)(a, k)
			})
			f.createNamespace()
			f.create(f.namespace, configMap("cm"))
			f.create("", clusterRoleManifest(f.namespace, `"list"`, "", `"configmaps"`))
			f.create("", bindingManifest("ClusterRoleBinding", f.namespace, user))
			f.awaitPermission(user, "")
			t.Cleanup(func() {
				_ = f.resourceClient("", "ClusterRoleBinding").Delete(context.Background(), f.namespace,
					metav1.DeleteOptions{})
				_ = f.resourceClient("", "ClusterRole").Delete(context.Background(), f.namespace,
					metav1.DeleteOptions{})
			})
			f.run()
			f.eventually("config maps are dropped", func() bool { return f.dropReason("configMap") != "" })
			if reason := f.dropReason("configMap"); !strings.Contains(reason, "the account can list this kind but cannot watch it") ||
				!strings.Contains(reason, `cannot watch resource "configmaps"`) {
				t.Error(reason)
			}
			if n := len(f.sink.paths("configMap", f.namespace)); n > 0 {
				t.Errorf("%d objects of a dropped kind", n)
			}
			begins := f.listCount()
			f.eventually("it is tried again", func() bool { return f.cluster.Status().Kinds[0].State == "forbidden" })
			patch := `[{"op":"replace","path":"/rules/0/verbs","value":["list","watch"]}]`
			if _, err := f.resourceClient("", "ClusterRole").Patch(t.Context(), f.namespace,
				"application/json-patch+json", []byte(patch), metav1.PatchOptions{}); err != nil {
				t.Fatal(err)
			}
			f.eventually("config maps are live", func() bool {
				return f.sink.isLive("configMap") && f.sink.object("configMap", f.namespace+"/cm") != nil
			})
			if n := f.listCount(); n != begins+1 {
				t.Errorf("listed %d times while it was known that it may not be watched", n-begins-1)
			}
		})
	}
}

func TestDenial_SkipsListOnlyNamespace(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE", "NAMESPACE-b"}
		impersonate("half")(a, k)
	})
	other := &fixture{t: t, admin: f.admin, namespace: f.namespace + "-b"}
	f.createNamespace()
	other.createNamespace()
	lists, watches := f.namespace, f.namespace+"-both"
	f.create("", clusterRoleManifest(lists, `"list"`, "", `"configmaps"`))
	f.create("", clusterRoleManifest(watches, `"list","watch"`, "", `"configmaps"`))
	t.Cleanup(func() {
		for _, name := range []string{lists, watches} {
			_ = f.resourceClient("", "ClusterRole").Delete(context.Background(), name, metav1.DeleteOptions{})
		}
	})
	f.create(f.namespace, bindingManifest("RoleBinding", watches, "half"))
	f.create(other.namespace, bindingManifest("RoleBinding", lists, "half"))
	f.awaitPermission("half", f.namespace)
	f.awaitPermission("half", other.namespace)
	f.create(f.namespace, configMap("a"))
	f.create(other.namespace, configMap("b"))
	f.run()
	f.eventually("the permitted namespace is live without the other", func() bool {
		return f.sink.isLive("configMap") && f.sink.object("configMap", f.namespace+"/a") != nil &&
			len(f.sink.paths("configMap", other.namespace)) == 0 &&
			slices.Equal(f.cluster.Status().Kinds[0].DeniedNamespaces, []string{other.namespace})
	})
	f.create(other.namespace, bindingManifest("RoleBinding", watches, "half"))
	f.eventually("the other namespace is there when it may be watched", func() bool {
		return f.sink.isLive("configMap") && f.sink.object("configMap", other.namespace+"/b") != nil
	})
}

func TestAcquireListSlot_SharesRatePerServer(t *testing.T) {
	shared := NewSharedState()
	newCluster := func(server string) *Cluster {
		c := &Cluster{sharedState: shared, limits: shared.limitsFor(server), listSlots: make(chan struct{},
			maxListsPerAccount),
			timing: defaultTiming()}
		return c
	}
	a, f, otherServer := newCluster("https://one"), newCluster("https://one"), newCluster("https://two")
	if a.limits != f.limits || a.limits == otherServer.limits {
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
		_, err := f.acquireListSlot(ctx)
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
	if len(f.listSlots) != 0 {
		t.Error("the account's slot was not released")
	}
}

func eventManifest(name, lastTimestamp string) string {
	return fmt.Sprintf(`{"apiVersion":"v1","kind":"Event","metadata":{"name":%q},"involvedObject":{"kind":"Pod","namespace":"NAMESPACE","name":"p"},"reason":"r","message":"m","lastTimestamp":%q}`, name, lastTimestamp)
}

func TestEvents_ExpireAfterTwoHours(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.Namespaces = []string{"events"}, []string{"NAMESPACE"}
	})
	f.createNamespace()
	event := func(name string, age time.Duration) {
		f.create(f.namespace, strings.ReplaceAll(eventManifest(name, time.Now().Add(-age).UTC().Format(time.RFC3339)),
			"NAMESPACE", f.namespace))
	}
	event("fresh", time.Minute)
	event("old", 3*time.Hour)
	event("soon", 2*time.Hour-3*time.Second)
	f.run()
	f.eventually("events are live", func() bool { return f.sink.isLive("event") })
	if f.sink.object("event", f.namespace+"/fresh") == nil || f.sink.object("event", f.namespace+"/old") != nil {
		t.Error(f.sink.paths("event", f.namespace))
	}
	f.eventually("an expired event is removed", func() bool {
		return f.sink.object("event", f.namespace+"/soon") == nil
	})
	event("later", 2*time.Hour-2*time.Second)
	event("sentinel", time.Minute) // The watch delivers this Event after "later".
	f.eventually("an event from the watch expires too", func() bool {
		return f.sink.object("event", f.namespace+"/sentinel") != nil &&
			f.sink.object("event", f.namespace+"/later") == nil
	})
	if f.sink.object("event", f.namespace+"/fresh") == nil {
		t.Error("a fresh event was removed")
	}
}

func TestCachingPolicy_KeepsFirstResources(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, _ *api.Config) {
		a.Kinds, a.Namespaces = []string{"cm"}, []string{"NAMESPACE"}
		a.CachingPolicies = []*linkv1.CachingPolicy{{KubernetesKind: "configMap", MaxEntriesPerAgent: 3}}
	})
	f.createNamespace()
	for _, name := range []string{"b", "c", "d", "e"} {
		f.create(f.namespace, configMap(name))
	}
	cacheEquals := func(names ...string) func() bool {
		return func() bool {
			var paths []string
			for _, n := range names {
				paths = append(paths, f.namespace+"/"+n)
			}
			return slices.Equal(f.sink.paths("configMap", f.namespace), paths)
		}
	}
	f.run()
	f.eventually("the kind is live", func() bool { return f.sink.isLive("configMap") })
	f.eventually("the first three are cached", cacheEquals("b", "c", "d"))
	f.create(f.namespace, configMap("a"))
	f.eventually("an earlier name evicts the last", cacheEquals("a", "b", "c"))
	f.create(f.namespace, configMap("z"))
	f.remove(f.namespace, "ConfigMap", "b")
	f.eventually("a skipped resource fills the free slot", cacheEquals("a", "c", "d"))
}

// A list of watched kinds without the custom kinds would delete their rows.
func TestCachePolicy_AllWaitsUntilCustomKindsAreKnown(t *testing.T) {
	t.Parallel()
	f, fake, _ := newFakeKubeFixture(t)
	c := f.cluster
	c.SetCachePolicy(&linkv1.CachePolicy{All: true})
	withCRDs, err := c.catalogCache.refresh(t.Context(), time.Now())
	must.NoError(t, err)
	fake.Undefine(crdResource.Group, crdResource.Resource)
	withoutCRDs, err := c.catalogCache.refresh(t.Context(), time.Now())
	must.NoError(t, err)
	failed, err := c.sharedState.getOrCreateCatalog(withoutCRDs.groups, withoutCRDs.resources,
		map[string]bool{crdResource.Group: true})
	must.NoError(t, err)

	for name, test := range map[string]struct {
		catalog                 *catalog
		onlyNamespaced, isKnown bool
	}{
		"CRDs are not listed yet":  {catalog: withCRDs},
		"discovery of CRDs fails":  {catalog: failed},
		"CRDs are not served":      {catalog: withoutCRDs, isKnown: true},
		"the account lists no CRD": {catalog: withCRDs, onlyNamespaced: true, isKnown: true},
	} {
		c.account.OnlyNamespaced = test.onlyNamespaced
		if _, isKnown := c.candidateKinds(test.catalog); isKnown != test.isKnown {
			t.Errorf("%s: the kinds are known: %t", name, isKnown)
		}
	}
}

func TestDiscovery_KeepsRunningWatchOfFailedGroup(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t, "default")
	f.cluster.account.Kinds = nil
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{"cm", "deployment"}})
	proxy.legacyDiscovery.Store(true)
	f.run()
	f.eventually("the kinds are live", func() bool { return f.sink.isLive("configMap", "deployment") })

	proxy.failPaths(http.StatusServiceUnavailable, "/apis/apps/v1")
	must.NoError(t, f.cluster.rediscoverKinds(must.Context(t, time.Minute), time.Now()))
	if kinds := f.watchedKinds(); !slices.Contains(kinds, "deployment") || !f.sink.isLive("deployment") {
		t.Errorf("watches %v, and the drop reason is %q", kinds, f.dropReason("deployment"))
	}
}
