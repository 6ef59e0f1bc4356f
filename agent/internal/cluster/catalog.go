package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"sync"
	"weak"

	openapiv2 "github.com/google/gnostic-models/openapiv2"
	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/openapi"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"

	"github.com/fairlead/fairlead/agent/internal/cluster/transport"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// catalog is the result of API discovery: every kind that a server has. It is immutable, so that accounts whose servers
// have the same kinds can share it.
type catalog struct {
	groups         []*metav1.APIGroup
	resources      []*metav1.APIResourceList
	resourcesByGVR map[schema.GroupVersionResource]*metav1.APIResource
	mapper         meta.RESTMapper
	// failedGroups holds the API groups whose aggregated API server did not respond to discovery. The kinds of these
	// groups may still exist, although the catalog does not list them.
	failedGroups map[string]bool
	// mappingCache caches REST mappings by kind name. A nil mapping means that the kind does not exist. The cache is
	// needed because each uncached lookup scans all kinds, and every account looks up all of its kinds.
	mappingCache sync.Map
	// customResourceCache caches custom resource kinds by CRD name.
	customResourceCache sync.Map
}

// SharedState holds the discovery results, rate limiters and metrics that all accounts of an agent share. Any number of
// Clusters may use one SharedState.
type SharedState struct {
	// OnActiveListsChange is called with 1 when the agent starts to list a kind, and with -1 when that list ends. The
	// field may be set only before any Cluster uses this SharedState.
	OnActiveListsChange func(delta int)

	mu       sync.Mutex
	catalogs map[[sha256.Size]byte]weak.Pointer[catalog]

	// limitsByServer holds the shared limiters of each API server, keyed by the server's URL.
	limitsByServer map[string]weak.Pointer[serverLimits]

	metrics *metrics

	// globalListSlots is a semaphore that limits concurrent lists across all accounts.
	globalListSlots chan struct{}
}

// serverLimits holds the limiters that all accounts of one API server share, so that the server's load is the same for
// one account or a hundred.
type serverLimits struct {
	// listLimiter limits how often lists start. Without it, a hundred single-namespace accounts would send a thousand
	// lists to one API server at once.
	listLimiter *rate.Limiter
	// inventoryLimiter limits the rate of the discovery, list and watch requests that fill the cache. operationLimiter
	// limits the rate of the requests that operations send.
	inventoryLimiter, operationLimiter *rate.Limiter
	// watchCheckLimiter limits how often watch checks start. Their requests also pass inventoryLimiter.
	watchCheckLimiter *rate.Limiter
	// accessCheckLimiter limits the requests of access checks, which also pass inventoryLimiter.
	accessCheckLimiter *rate.Limiter
	// operationConcurrencyLimiter limits how many requests of operations run at the same time.
	operationConcurrencyLimiter *transport.ConcurrencyLimiter

	mu sync.Mutex
	// accountSettings holds the limits that each account configures.
	accountSettings map[*Cluster]*linkv1.AccountSettings
}

// listStartRate (per second) and listStartBurst limit how often lists start on one API server.
const listStartRate, listStartBurst = 20, 40

// limitsFor returns the limiters of the API server at url. The limiters are garbage collected when no account
// references them.
func (s *SharedState) limitsFor(url string) *serverLimits {
	s.mu.Lock()
	defer s.mu.Unlock()
	if existing := s.limitsByServer[url].Value(); existing != nil {
		return existing
	}
	created := &serverLimits{
		listLimiter:                 rate.NewLimiter(listStartRate, listStartBurst),
		inventoryLimiter:            rate.NewLimiter(inventoryRate, inventoryBurst),
		watchCheckLimiter:           rate.NewLimiter(watchCheckRateShare*inventoryRate, 1),
		accessCheckLimiter:          rate.NewLimiter(accessCheckRateShare*inventoryRate, accessCheckBurst),
		operationLimiter:            rate.NewLimiter(operationRate, operationBurst),
		operationConcurrencyLimiter: transport.NewConcurrencyLimiter(),
		accountSettings:             map[*Cluster]*linkv1.AccountSettings{},
	}
	s.limitsByServer[url] = weak.Make(created)
	runtime.AddCleanup(created, func(url string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.limitsByServer[url].Value() == nil {
			delete(s.limitsByServer, url)
		}
	}, url)
	return created
}

// maxConcurrentLists limits how many kinds are listed at the same time across all accounts. The limit bounds memory at
// startup, when thousands of accounts start together. One running list holds about 200 kB.
const maxConcurrentLists = 128

// NewSharedState returns the state to share between accounts.
func NewSharedState() *SharedState {
	return &SharedState{
		OnActiveListsChange: func(int) {},
		metrics:             newMetrics(),
		catalogs:            map[[sha256.Size]byte]weak.Pointer[catalog]{},
		limitsByServer:      map[string]weak.Pointer[serverLimits]{},
		globalListSlots:     make(chan struct{}, maxConcurrentLists),
	}
}

// getOrCreateCatalog returns the catalog for a discovery result. Accounts with identical results get the same catalog.
func (s *SharedState) getOrCreateCatalog(groups []*metav1.APIGroup, resources []*metav1.APIResourceList,
	failed map[string]bool) (*catalog, error) {
	content, err := json.Marshal([]any{groups, resources, slices.Sorted(maps.Keys(failed))})
	if err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	digest := sha256.Sum256(content)
	s.mu.Lock()
	existing := s.catalogs[digest].Value()
	s.mu.Unlock()
	if existing != nil {
		return existing, nil
	}
	created := &catalog{groups: groups, resources: resources, failedGroups: failed,
		resourcesByGVR: indexResources(resources)}
	groupResources, err := restmapper.GetAPIGroupResources(cachedDiscovery{catalog: created})
	if err != nil {
		return nil, fmt.Errorf("discovery: %w", err)
	}
	created.mapper = restmapper.NewDiscoveryRESTMapper(groupResources)
	s.mu.Lock()
	s.catalogs[digest] = weak.Make(created)
	s.mu.Unlock()
	runtime.AddCleanup(created, func(digest [sha256.Size]byte) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.catalogs[digest].Value() == nil {
			delete(s.catalogs, digest)
		}
	}, digest)
	return created, nil
}

// shortcutMapper returns a mapper that resolves short names as kubectl does. warn may be nil.
func (c *catalog) shortcutMapper(warn func(string)) meta.RESTMapper {
	return restmapper.NewShortcutExpander(c.mapper, cachedDiscovery{catalog: c}, warn)
}

// resource returns the discovery entry for gvr.
func (c *catalog) resource(gvr schema.GroupVersionResource) (metav1.APIResource, bool) {
	r, ok := c.resourcesByGVR[gvr]
	if !ok {
		return metav1.APIResource{}, false
	}
	return *r, true
}

// indexResources indexes resources by group, version and name.
func indexResources(lists []*metav1.APIResourceList) map[schema.GroupVersionResource]*metav1.APIResource {
	index := map[schema.GroupVersionResource]*metav1.APIResource{}
	for _, list := range lists {
		gv, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			continue // client-go's REST mapper also skips a list with an invalid group version.
		}
		for i := range list.APIResources {
			index[gv.WithResource(list.APIResources[i].Name)] = &list.APIResources[i]
		}
	}
	return index
}

// coreGroupVersion is the core API, which serves pods and namespaces. Discovery fails if this API is unavailable.
var coreGroupVersion = schema.GroupVersion{Version: "v1"}

// discover runs API discovery once.
func discover(ctx context.Context, config *rest.Config, s *SharedState) (*catalog, error) {
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	groups, resources, err := client.ServerGroupsAndResourcesWithContext(ctx)
	failed := map[string]bool{}
	var partial *discovery.ErrGroupDiscoveryFailed
	if errors.As(err, &partial) && partial.Groups[coreGroupVersion] == nil {
		for gv := range partial.Groups {
			failed[gv.Group] = true
		}
		err = nil
	}
	if err != nil {
		return nil, err
	}
	return s.getOrCreateCatalog(groups, sortByPriority(groups, resources), failed)
}

// sortByPriority sorts resources in the order of their groups and versions. That order is the API server's priority,
// which resolves ambiguous short names. client-go returns resources in arbitrary order.
func sortByPriority(groups []*metav1.APIGroup, resources []*metav1.APIResourceList) []*metav1.APIResourceList {
	rank := map[string]int{}
	for _, g := range groups {
		for _, v := range g.Versions {
			rank[v.GroupVersion] = len(rank)
		}
	}
	slices.SortStableFunc(resources, func(a, b *metav1.APIResourceList) int {
		return rank[a.GroupVersion] - rank[b.GroupVersion]
	})
	return resources
}

// cachedDiscovery adapts a catalog to the discovery interface that kubectl's libraries require. The client is optional,
// and handles the calls that need the API server, such as ServerVersion.
type cachedDiscovery struct {
	catalog *catalog
	client  *discovery.DiscoveryClient
}

var errNoRESTClient = errors.New("this discovery cache has no REST client")

var _ discovery.CachedDiscoveryInterface = cachedDiscovery{}

func (v cachedDiscovery) Fresh() bool { return true }
func (v cachedDiscovery) Invalidate() {}

func (v cachedDiscovery) ServerGroups() (*metav1.APIGroupList, error) {
	list := &metav1.APIGroupList{}
	for _, g := range v.catalog.groups {
		list.Groups = append(list.Groups, *g)
	}
	return list, nil
}

func (v cachedDiscovery) ServerGroupsAndResources() ([]*metav1.APIGroup, []*metav1.APIResourceList, error) {
	return v.catalog.groups, v.catalog.resources, nil
}

func (v cachedDiscovery) ServerResourcesForGroupVersion(groupVersion string) (*metav1.APIResourceList, error) {
	for _, list := range v.catalog.resources {
		if list.GroupVersion == groupVersion {
			return list, nil
		}
	}
	gv, err := schema.ParseGroupVersion(groupVersion)
	if err != nil {
		return nil, err
	}
	return nil, &discovery.ErrGroupDiscoveryFailed{Groups: map[schema.GroupVersion]error{gv: errors.New("not served")}}
}

func (v cachedDiscovery) ServerPreferredResources() ([]*metav1.APIResourceList, error) {
	return discovery.ServerPreferredResources(v)
}

func (v cachedDiscovery) ServerPreferredNamespacedResources() ([]*metav1.APIResourceList, error) {
	return discovery.ServerPreferredNamespacedResources(v)
}

func (v cachedDiscovery) ServerVersion() (*version.Info, error) {
	if v.client == nil {
		return nil, errNoRESTClient
	}
	return v.client.ServerVersion()
}

func (v cachedDiscovery) OpenAPISchema() (*openapiv2.Document, error) {
	return nil, errors.New("the OpenAPI v2 document is not supported because of its size; the agent uses OpenAPI v3")
}

func (v cachedDiscovery) OpenAPIV3() openapi.Client {
	if v.client == nil {
		return nil
	}
	return v.client.OpenAPIV3()
}

func (v cachedDiscovery) RESTClient() rest.Interface {
	if v.client == nil {
		return nil
	}
	return v.client.RESTClient()
}

func (v cachedDiscovery) WithLegacy() discovery.DiscoveryInterface { return v }
