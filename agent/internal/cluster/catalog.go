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
	"time"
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

// catalog is what discovery said: every kind that a server has. It does not change, so that accounts whose servers have
// the same kinds share one.
type catalog struct {
	groups    []*metav1.APIGroup
	resources []*metav1.APIResourceList
	index     map[schema.GroupVersionResource]*metav1.APIResource
	mapper    meta.RESTMapper
	// failed are groups whose own server did not answer: what they have is not known, which is not "nothing".
	failedGroups map[string]bool
	// known are the kinds that were looked up, by how they are called; a nil one is not there. A look-up goes through
	// all kinds, and every account has all of its own looked up.
	mappingCache sync.Map
	// defined are the same, by the names of their definitions.
	customResourceCache sync.Map
}

// Shared is what accounts share. It may be used by any number of clusters.
type Shared struct {
	// Listings is told when a listing begins (1) and when it has ended (-1). It may be set before accounts use it.
	AddActiveLists func(delta int)

	mu       sync.Mutex
	catalogs map[[sha256.Size]byte]weak.Pointer[catalog]

	// servers by URL.
	servers map[string]weak.Pointer[serverLimits]

	metrics *metrics

	// lists bounds how many listings run at once, over all accounts.
	listSlots chan struct{}
}

// server is what the accounts of one API server share, so that it is asked the same whether it has one account or a
// hundred.
type serverLimits struct {
	// starts limits how often listings start: a hundred accounts with a namespace each are a thousand listings of one
	// API server.
	listLimiter *rate.Limiter
	// inventory and operations limit the rates of requests.
	inventoryLimiter, operationLimiter *rate.Limiter
	// requests bounds how many of operations it is asked at one time.
	operationGate *transport.Gate

	mu sync.Mutex
	// wants are the accounts' own limits.
	accountSettings map[*Cluster]*linkv1.AccountSettings
}

// startRate is how many listings a second may start at one API server, startBurst how many at once.
const listStartRate, listStartBurst = 20, 40

// server returns what the accounts of an API server share, for as long as one of them keeps it.
func (s *Shared) limitsFor(url string) *serverLimits {
	s.mu.Lock()
	defer s.mu.Unlock()
	if existing := s.servers[url].Value(); existing != nil {
		return existing
	}
	created := &serverLimits{
		listLimiter:      rate.NewLimiter(listStartRate, listStartBurst),
		inventoryLimiter: rate.NewLimiter(inventoryRate, inventoryBurst),
		operationLimiter: rate.NewLimiter(operationRate, operationBurst),
		operationGate:    transport.NewGate(),
		accountSettings:  map[*Cluster]*linkv1.AccountSettings{},
	}
	s.servers[url] = weak.Make(created)
	runtime.AddCleanup(created, func(url string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.servers[url].Value() == nil {
			delete(s.servers, url)
		}
	}, url)
	return created
}

// concurrentLists bounds memory at start: one listing holds some 200 kB, thousands of accounts start at once.
const maxConcurrentLists = 128

// NewShared makes what accounts share.
func NewShared() *Shared {
	return &Shared{
		AddActiveLists: func(int) {},
		metrics:        newMetrics(),
		catalogs:       map[[sha256.Size]byte]weak.Pointer[catalog]{},
		servers:        map[string]weak.Pointer[serverLimits]{},
		listSlots:      make(chan struct{}, maxConcurrentLists),
	}
}

// intern returns the catalog with this content that some account has already, or makes it.
func (s *Shared) internCatalog(groups []*metav1.APIGroup, resources []*metav1.APIResourceList,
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
	created := &catalog{groups: groups, resources: resources, failedGroups: failed, index: indexResources(resources)}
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

// expander resolves short names as kubectl does. warn may be nil.
func (c *catalog) shortcutMapper(warn func(string)) meta.RESTMapper {
	return restmapper.NewShortcutExpander(c.mapper, cachedDiscovery{catalog: c}, warn)
}

// resource returns what discovery says of a resource.
func (c *catalog) resource(gvr schema.GroupVersionResource) (metav1.APIResource, bool) {
	r, ok := c.index[gvr]
	if !ok {
		return metav1.APIResource{}, false
	}
	return *r, true
}

// indexed finds resources by their names.
func indexResources(lists []*metav1.APIResourceList) map[schema.GroupVersionResource]*metav1.APIResource {
	index := map[schema.GroupVersionResource]*metav1.APIResource{}
	for _, list := range lists {
		gv, err := schema.ParseGroupVersion(list.GroupVersion)
		if err != nil {
			continue // the mapper has none of it either
		}
		for i := range list.APIResources {
			index[gv.WithResource(list.APIResources[i].Name)] = &list.APIResources[i]
		}
	}
	return index
}

// coreVersion has pods and namespaces: without it an account is of no use.
var coreVersion = schema.GroupVersion{Version: "v1"}

// discover reads discovery once.
func discover(ctx context.Context, c *connection, s *Shared) (*catalog, error) {
	client, err := discovery.NewDiscoveryClientForConfig(c.inventoryConfig(ctx))
	if err != nil {
		return nil, err
	}
	groups, resources, err := client.ServerGroupsAndResourcesWithContext(ctx)
	failed := map[string]bool{}
	var partial *discovery.ErrGroupDiscoveryFailed
	if errors.As(err, &partial) && partial.Groups[coreVersion] == nil {
		for gv := range partial.Groups {
			failed[gv.Group] = true
		}
		err = nil
	}
	if err != nil {
		return nil, err
	}
	return s.internCatalog(groups, sortByPriority(groups, resources), failed)
}

// byPriority orders resources as their groups and versions are, which is the API server's priority and decides what an
// ambiguous short name means. client-go returns them in any order.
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

// holder keeps an account's present catalog. Reading discovery is limited, because operations with misspelt kinds would
// otherwise each cost a download: they wait for one that they share. None is turned away, since its kind may be new.
type catalogCache struct {
	connection *connection
	shared     *Shared
	// reading is held (one token) while discovery is read.
	refreshLock chan struct{}
	// missing is held (one token) by the operation that reads, or waits to read, discovery for all that miss a kind.
	missLock    chan struct{}
	missLimiter *rate.Limiter

	mu      sync.Mutex
	current *catalog
	// read is when the current catalog was asked for; stale: an event says that it is out of date.
	requestedAt time.Time
	stale       bool
	// changed is closed and replaced when current is.
	changed chan struct{}
}

const (
	// missInterval and missBurst limit how often unknown kinds read discovery again.
	missInterval = time.Second
	missBurst    = 10
)

func newCatalogCache(c *connection, s *Shared) *catalogCache {
	return &catalogCache{
		connection:  c,
		shared:      s,
		refreshLock: make(chan struct{}, 1),
		missLock:    make(chan struct{}, 1),
		changed:     make(chan struct{}),
		missLimiter: rate.NewLimiter(rate.Every(missInterval), missBurst),
	}
}

// get returns the present catalog, and reads it the first time.
func (h *catalogCache) get(ctx context.Context) (*catalog, error) {
	h.mu.Lock()
	current, stale := h.current, h.stale
	h.mu.Unlock()
	if current != nil && !stale {
		return current, nil
	}
	return h.refresh(ctx, time.Now())
}

// invalidate makes the next get read discovery again.
func (h *catalogCache) invalidate() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.stale = true
}

// afterMiss reads discovery again because a kind is not in c, unless somebody else just did.
func (h *catalogCache) refreshAfterMiss(ctx context.Context, c *catalog) (*catalog, bool) {
	h.mu.Lock()
	latest, stale := h.current, h.stale
	h.mu.Unlock()
	if latest != c && !stale {
		return latest, true
	}
	missedAt := time.Now()
	select {
	case h.missLock <- struct{}{}:
		defer func() { <-h.missLock }()
	case <-ctx.Done():
		return c, false
	}
	h.mu.Lock()
	current, requestedAt := h.current, h.requestedAt
	h.mu.Unlock()
	if requestedAt.After(missedAt) {
		return current, true
	}
	if err := h.missLimiter.Wait(ctx); err != nil {
		return c, false
	}
	fresh, err := h.refresh(ctx, missedAt)
	return fresh, err == nil
}

// refresh reads discovery, unless that was done after the given time.
func (h *catalogCache) refresh(ctx context.Context, since time.Time) (*catalog, error) {
	select {
	case h.refreshLock <- struct{}{}:
		defer func() { <-h.refreshLock }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	h.mu.Lock()
	current, requestedAt := h.current, h.requestedAt
	if current != nil && requestedAt.After(since) {
		h.mu.Unlock()
		return current, nil
	}
	h.stale = false
	h.mu.Unlock()
	startedAt := time.Now()
	fresh, err := discover(ctx, h.connection, h.shared)
	h.mu.Lock()
	defer h.mu.Unlock()
	if err != nil {
		h.stale = true
		return nil, err
	}
	h.requestedAt = startedAt
	if fresh != h.current {
		h.current = fresh
		close(h.changed)
		h.changed = make(chan struct{})
	}
	return fresh, nil
}

// change returns a channel that is closed when the catalog becomes another one.
func (h *catalogCache) changeSignal() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.changed
}

// view shows a catalog as a discovery client, which is how kubectl's library wants it. client, if any, does what a
// catalog cannot.
type cachedDiscovery struct {
	catalog *catalog
	client  *discovery.DiscoveryClient
}

var errNoClient = errors.New("this discovery cache has no REST client")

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
		return nil, errNoClient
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
