package cluster

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/fairlead/fairlead/agent/internal/config"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// gadgetCRD is a CRD of the kind Gadget, in a group that belongs to one test.
type gadgetCRD struct {
	f             *fixture
	plural, scope string
	versions      []string
	// properties holds the schemas of the fields of spec.
	properties string
}

func newGadgetCRD(f *fixture) *gadgetCRD {
	return &gadgetCRD{f: f, plural: "gadgets", scope: "Namespaced", versions: []string{"v1"}}
}

func (d *gadgetCRD) group() string   { return d.f.namespace + ".example.com" }
func (d *gadgetCRD) name() string    { return d.plural + "." + d.group() }
func (d *gadgetCRD) kind() cats.Type { return cats.Type("Gadget." + d.group()) }

// apply creates or updates the CRD, and waits until discovery lists all of its versions.
func (d *gadgetCRD) apply() {
	f, name := d.f, d.name()
	f.t.Helper()
	var versions []string
	for i, version := range d.versions {
		versions = append(versions, fmt.Sprintf(`{"name":%q,"served":true,"storage":%t,"schema":{"openAPIV3Schema":
{"type":"object","properties":{"spec":{"type":"object","properties":{%s}}}}}}`, version, i == 0, d.properties))
	}
	crds := f.resourceClient("", "CustomResourceDefinition")
	_, err := crds.Patch(f.t.Context(), name, types.ApplyPatchType, fmt.Appendf(nil,
		`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":%q},
"spec":{"group":%q,"scope":%q,"names":{"kind":"Gadget","plural":%q},"versions":[%s]}}`,
		name, d.group(), d.scope, d.plural, strings.Join(versions, ",")), metav1.PatchOptions{FieldManager: "test"})
	must.NoError(f.t, err)
	f.t.Cleanup(func() { _ = crds.Delete(context.Background(), name, metav1.DeleteOptions{}) })
	for _, version := range d.versions {
		d.awaitDiscovery(version, true)
	}
}

func (d *gadgetCRD) remove() {
	d.f.t.Helper()
	d.f.remove("", "CustomResourceDefinition", d.name())
	d.awaitDiscovery(d.versions[0], false)
}

func (d *gadgetCRD) awaitDiscovery(version string, served bool) {
	d.f.t.Helper()
	awaitSettledDiscovery(d.f.t)
	d.f.eventually("discovery has the change", func() bool {
		catalog, err := newCatalogCache(d.f.cluster.connection, NewSharedState()).get(d.f.t.Context())
		if err != nil {
			return false
		}
		_, found := catalog.resource(schema.GroupVersionResource{Group: d.group(), Version: version,
			Resource: d.plural})
		return found == served
	})
}

// put creates a Gadget, and returns its path in the sink.
func (d *gadgetCRD) put(name string) string {
	d.f.t.Helper()
	namespace := d.f.namespace
	if d.scope == "Cluster" {
		namespace = ""
	}
	resource := schema.GroupVersionResource{Group: d.group(), Version: d.versions[0], Resource: d.plural}
	d.f.eventually("the resource is created", func() bool {
		_, err := d.f.admin.Resource(resource).Namespace(namespace).Patch(d.f.t.Context(), name, types.ApplyPatchType,
			fmt.Appendf(nil, `{"apiVersion":%q,"kind":"Gadget","metadata":{"name":%q},"spec":{}}`,
				resource.GroupVersion(), name), metav1.PatchOptions{FieldManager: "test"})
		return err == nil
	})
	return cats.Key{Scope: namespace, Name: name}.Path()
}

// forbidCRDs makes the proxy respond as an API server does to an account that may not read CRDs.
func (m *faultProxy) forbidCRDs() {
	m.rejectPaths(func(path string) bool { return strings.HasSuffix(path, "/customresourcedefinitions") },
		http.StatusForbidden, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403}`)
}

// newProxiedFixture returns a fixture for an account with one namespace, which connects through a fault proxy.
func newProxiedFixture(t *testing.T, configure ...func(*config.Account)) (*fixture, *faultProxy) {
	t.Helper()
	m, useProxy := startFaultProxy(t, controlPlaneKubeconfig(t))
	f := newFixture(t, controlPlaneKubeconfig(t), func(a *config.Account, k *api.Config) {
		useProxy(a, k)
		a.Kinds, a.Namespaces = nil, []string{"NAMESPACE"}
		for _, c := range configure {
			c(a)
		}
	})
	f.createNamespace()
	f.cluster.timing.discoveryCheckInterval = 50 * time.Millisecond
	f.cluster.rediscoverLimiter.SetLimit(rate.Every(100 * time.Millisecond))
	return f, m
}

func TestWatch_FollowsCRDWithoutPermissionToReadIt(t *testing.T) {
	f, m := newProxiedFixture(t)
	m.forbidCRDs()
	crd := newGadgetCRD(f)
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{string(crd.kind())}})
	f.run()
	f.eventually("the kind is dropped", func() bool { return f.dropReason(crd.kind()) != "" })
	f.eventually("CRDs are forbidden", func() bool { return strings.Contains(f.logs.String(), "cannot list Custom") })
	awaitGadget := func(what, path, content string) {
		t.Helper()
		f.eventually(what, func() bool {
			return strings.Contains(fmt.Sprint(f.sink.object(crd.kind(), path)), content)
		})
	}

	crd.apply()
	first := crd.put("first")
	awaitGadget("a new kind is cached", first, "apiVersion:"+crd.group()+"/v1")

	crd.versions = []string{"v2", "v1"}
	crd.apply()
	awaitGadget("the new preferred version is cached", first, "apiVersion:"+crd.group()+"/v2")

	crd.properties = `"color":{"type":"string","default":"red"}`
	crd.apply()
	awaitGadget("the default of a new field is cached", first, "color:red")

	crd.remove()
	crd.plural = "gadgetries"
	crd.apply()
	awaitGadget("the kind is cached under its new plural", crd.put("second"), "name:second")
	f.eventually("the deleted resource is removed", func() bool { return f.sink.object(crd.kind(), first) == nil })
}

// The agent can miss the time in which a recreated CRD does not exist.
func TestWatch_RestartsWhenScopeChanges(t *testing.T) {
	f, m := newProxiedFixture(t)
	m.forbidCRDs()
	crd := newGadgetCRD(f)
	crd.apply()
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{Kinds: []string{string(crd.kind())}})
	f.run()
	f.eventually("the kind is live", func() bool { return f.sink.isLive(crd.kind()) })
	f.cluster.catalogCache.refreshLock <- struct{}{}
	crd.remove()
	crd.scope = "Cluster"
	crd.apply()
	<-f.cluster.catalogCache.refreshLock
	path := crd.put("wide")
	f.eventually("the cluster-scoped resource is cached", func() bool { return f.sink.object(crd.kind(), path) != nil })
}

func TestClusterInfo_ReportsUpgradedVersion(t *testing.T) {
	t.Parallel()
	// This account does not watch CRDs, whose changes would also cause the version to be read.
	f, m := newProxiedFixture(t, func(a *config.Account) { a.OnlyNamespaced = true })
	serverVersion := func() (version string) {
		f.sink.withLock(func() { version = f.sink.facts.GetServerVersion() })
		return version
	}
	f.run()
	f.eventually("the version is known", func() bool { return serverVersion() != "" })
	for _, version := range []string{"v1.98.0", "v1.99.0"} {
		m.rejectPaths(func(path string) bool { return path == "/version" }, http.StatusOK,
			fmt.Sprintf(`{"gitVersion":%q}`, version))
		f.eventually("the new version is reported", func() bool { return serverVersion() == version })
	}
}

func TestCachePolicy_AllUsesCustomKindsAfterCRDsBecomeForbidden(t *testing.T) {
	f, m := newProxiedFixture(t)
	crd := newGadgetCRD(f)
	f.cluster.account.Kinds = []string{"cm", string(crd.kind())}
	f.cluster.account.CustomKinds = []config.CustomKind{{Kind: string(crd.kind()), Namespaced: true}}
	f.cluster.SetCachePolicy(&linkv1.CachePolicy{All: true})
	f.run()
	f.eventually("config maps are live", func() bool { return f.sink.isLive("configMap") })
	m.forbidCRDs()
	m.closeConnections()
	f.eventually("CRDs are forbidden", func() bool { return strings.Contains(f.logs.String(), "cannot list Custom") })
	crd.apply()
	f.eventually("the configured kind is cached", func() bool { return slices.Contains(f.watchedKinds(), crd.kind()) })
}

// Without aggregated discovery, the list of groups does not change when a kind does.
func TestResolveKind_FollowsCRDWithLegacyDiscovery(t *testing.T) {
	f, m := newProxiedFixture(t)
	crd := newGadgetCRD(f)
	crd.apply()
	m.legacyDiscovery.Store(true)
	resolve := func() string {
		mapping, err := f.cluster.Client(t.Context()).ResolveKind(string(crd.kind()))
		must.NoError(t, err)
		return mapping.Resource.Resource
	}
	resolve()
	m.discoveryReads.Store(0)
	if resolve(); m.discoveryReads.Load() > 1 {
		t.Errorf("%d group versions were read, although nothing changed", m.discoveryReads.Load())
	}
	crd.remove()
	crd.plural = "gadgetries"
	crd.apply()
	if plural := resolve(); plural != crd.plural {
		t.Errorf("the plural is %q", plural)
	}
}

func TestClusterInfo_KeepsCustomKindWhileItsDiscoveryFails(t *testing.T) {
	f, m := newProxiedFixture(t)
	crd := newGadgetCRD(f)
	crd.apply()
	m.legacyDiscovery.Store(true)
	f.cluster.timing.rediscoverInterval = 100 * time.Millisecond
	f.cluster.limits.inventoryLimiter.SetLimit(rate.Inf) // Each discovery reads every group version.
	f.run()
	hasKind := func() (found bool) {
		f.sink.withLock(func() {
			found = slices.ContainsFunc(f.sink.facts.GetCustomResources(), func(c *customResource) bool {
				return c.GetKubernetesKind() == string(crd.kind())
			})
		})
		return found
	}
	f.eventually("the cluster info has the kind", hasKind)
	var rejected atomic.Int32
	m.rejectPaths(func(path string) bool {
		return path == "/apis/"+crd.group()+"/v1" && rejected.Add(1) > 0
	}, http.StatusServiceUnavailable, "")
	for want := range int32(10) {
		f.cluster.requestRediscovery()
		f.eventually("discovery fails again", func() bool { return rejected.Load() > want })
		if !hasKind() {
			t.Fatal("the kind was removed from the cluster info")
		}
	}
}

func TestDiscovery_FailsUntilCoreAPIResponds(t *testing.T) {
	t.Parallel()
	f, _, proxy := newProxiedFakeFixture(t)
	proxy.legacyDiscovery.Store(true)
	cache := f.cluster.catalogCache
	_, err := cache.get(t.Context())
	must.NoError(t, err)

	proxy.failPaths(http.StatusServiceUnavailable, "/api/v1")
	cache.invalidate()
	for attempt := range 2 {
		if _, err := cache.get(t.Context()); err == nil {
			t.Errorf("attempt %d returned an incomplete or outdated catalog", attempt)
		}
	}
}

func TestResolveKind_DoesNotReportKindAsUnknownIfDiscoveryFails(t *testing.T) {
	t.Parallel()
	f, fake, proxy := newProxiedFakeFixture(t)
	fake.Define(fakekube.Resource{Group: "example.com", Version: "v1", Kind: "Gadget", Plural: "gadgets"})
	proxy.failPaths(http.StatusInternalServerError, "/apis")
	if _, err := f.cluster.Client(t.Context()).ResolveKind("pod"); !apierrors.IsInternalError(err) {
		t.Errorf("without a catalog: got %v", err)
	}
	if _, err := f.cluster.Client(t.Context()).ToDiscoveryClient(); !apierrors.IsInternalError(err) {
		t.Errorf("discovery client: got %v", err)
	}
	proxy.pathHandler.Store(nil)
	_, err := f.cluster.catalogCache.get(t.Context())
	must.NoError(t, err)

	proxy.failPaths(http.StatusInternalServerError, "/apis")
	client := f.cluster.Client(t.Context())
	if _, err := client.ResolveKind("gadget"); err != nil {
		t.Errorf("known kind: got %v", err)
	}
	if _, err := client.ResolveKind("widget"); !apierrors.IsInternalError(err) {
		t.Errorf("other kind: got %v", err)
	}
}

func TestDiscovery_ResolvesKindThatIsDefinedDuringOperation(t *testing.T) {
	t.Parallel()
	f, fake, _ := newFakeKubeFixture(t)
	gadgets := schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "gadgets"}
	client := f.cluster.Client(t.Context())
	if _, err := client.resolver.ResourceFor(gadgets); !meta.IsNoMatchError(err) || client.IsServed(gadgets) {
		t.Errorf("the kind is served before it is defined: %v", err)
	}
	fake.Define(fakekube.Resource{Group: "example.com", Version: "v1", Kind: "Gadget", Plural: "gadgets"})
	if !client.IsServed(gadgets) {
		t.Error("the new kind is not served")
	}

	current, err := f.cluster.catalogCache.get(t.Context())
	must.NoError(t, err)
	if got := new(watchManager).resolveCacheType(current, "gadgets"); got != "Gadget.example.com" {
		t.Errorf("the plural name has the cache type %s", got)
	}
}
