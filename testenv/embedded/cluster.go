package embedded

import (
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/testenv/fakekube"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/structured-merge-diff/v6/typed"
)

// Cluster is an API server with its objects.
type Cluster struct {
	identity *identity
	store    *fakekube.Cluster
	kinds    kindRegistry
	// Kinds that are looked into for others.
	namespaces, services, serviceAccounts, configMaps *kind
	// scales is what subresources named scale show; there are no such objects.
	scales *kind

	// mu is held by whoever writes: there is one write at a time, and nobody waits for anything under it.
	mu sync.Mutex
	// owned says whose dependents are whose.
	ownerGraph ownerGraph
	// leaving are the namespaces that are to be emptied.
	terminatingNamespaces sets.Set[string]
	// address and ports are what services were given last.
	lastClusterIP netip.Addr
	nodePortCount int32
	// due is filled when there is something to tidy up.
	cleanupNeeded chan struct{}
}

// kinds are those that are served, by group and plural.
type kindRegistry struct {
	mu         sync.RWMutex
	byResource map[[2]string]*kind
}

func (k *kindRegistry) find(group, plural string) *kind {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.byResource[[2]string{group, plural}]
}

func (k *kindRegistry) put(item *kind) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.byResource[[2]string{item.Group, item.Plural}] = item
}

func (k *kindRegistry) remove(group, plural string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byResource, [2]string{group, plural})
}

// all returns the kinds that have objects, in a fixed order.
func (k *kindRegistry) listable() []*kind {
	k.mu.RLock()
	defer k.mu.RUnlock()
	var list []*kind
	for _, item := range k.byResource {
		if slices.Contains(item.Verbs, "list") {
			list = append(list, item)
		}
	}
	slices.SortFunc(list, func(a, b *kind) int { return strings.Compare(a.Group+"/"+a.Plural, b.Group+"/"+b.Plural) })
	return list
}

// New makes a cluster with what each one has from the start. It is served by Run; kubeconfigs say the address.
func New(address string) (*Cluster, error) {
	id, err := newIdentity(address)
	if err != nil {
		return nil, err
	}
	resources := builtinResources()
	c := &Cluster{
		identity: id, store: fakekube.NewCluster("embedded", resources),
		kinds:      kindRegistry{byResource: map[[2]string]*kind{}},
		ownerGraph: newOwnerGraph(), terminatingNamespaces: sets.New[string](), lastClusterIP: clusterIPBase,
		cleanupNeeded: make(chan struct{}, 1),
	}
	for _, r := range resources {
		item := &kind{
			Resource: r, store: c.store.Store(r.Group, r.Plural),
			fieldManagers: map[[2]string]*managedfields.FieldManager{},
		}
		if item.Verbs == nil {
			item.Verbs = allVerbs
		}
		if item.typeConverter = (lazyTypeConverter{}); !item.isTyped() {
			item.typeConverter = managedfields.NewDeducedTypeConverter()
		}
		c.kinds.put(item)
	}
	c.namespaces, c.services = c.kinds.find("", "namespaces"), c.kinds.find("", "services")
	c.serviceAccounts, c.configMaps = c.kinds.find("", "serviceaccounts"), c.kinds.find("", "configmaps")
	c.scales = &kind{
		Resource:      scaleResource,
		typeConverter: newScaleTypeConverter(),
		fieldManagers: map[[2]string]*managedfields.FieldManager{},
	}
	c.bootstrap()
	return c, nil
}

// noticed keeps up with a write: next took the place of was; nil: there is or was nothing.
func (c *Cluster) afterWrite(k *kind, old, next object) {
	c.ownerGraph.recordWrite(k, old, next)
	switch {
	case k == c.namespaces && next != nil && next.GetDeletionTimestamp() != nil:
		c.terminatingNamespaces.Insert(next.GetName())
	case k == c.namespaces && next == nil:
		c.terminatingNamespaces.Delete(old.GetName())
	case k == c.namespaces && old == nil:
		c.ensureNamespaceDefaults(next.GetName())
	case k.Plural == crdPlural:
		c.syncDefinition(old, next)
	case next == nil && (k == c.serviceAccounts || k == c.configMaps):
		if c.checkNamespaceActive(k, old.GetNamespace()) == nil {
			c.ensureNamespaceDefaults(old.GetNamespace())
		}
	}
	c.triggerCleanup()
}

func (c *Cluster) triggerCleanup() {
	select {
	case c.cleanupNeeded <- struct{}{}:
	default: // it is known already
	}
}

// clientTypes are what client-go knows of k8s.io/api's types. It takes a while to read them: this is done when the
// first object is written.
type lazyTypeConverter struct{}

var loadTypeConverter = sync.OnceValue(func() managedfields.TypeConverter {
	return applyconfigurations.NewTypeConverter(scheme.Scheme)
})

func (lazyTypeConverter) ObjectToTyped(o runtime.Object, options ...typed.ValidationOptions) (*typed.TypedValue,
	error) {
	return loadTypeConverter().ObjectToTyped(o, options...)
}

func (lazyTypeConverter) TypedToObject(value *typed.TypedValue) (runtime.Object, error) {
	return loadTypeConverter().TypedToObject(value)
}
