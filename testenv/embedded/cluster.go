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
	"sigs.k8s.io/structured-merge-diff/v7/typed"
)

// Cluster is an in-memory API server.
type Cluster struct {
	identity *identity
	store    *fakekube.Cluster
	kinds    kindRegistry
	// Kinds that the server itself reads or writes.
	namespaces, services, serviceAccounts, configMaps *kind
	// scales is the kind of the scale subresource. It has no stored objects.
	scales *kind

	// mu serializes all writes. Code that holds it must not block.
	mu sync.Mutex
	// ownerGraph tracks owner references for garbage collection.
	ownerGraph ownerGraph
	// terminatingNamespaces holds the namespaces whose content must be deleted.
	terminatingNamespaces sets.Set[string]
	// lastClusterIP and nodePortCount track the cluster IPs and node ports allocated to Services.
	lastClusterIP netip.Addr
	nodePortCount int32
	// cleanupNeeded notifies the cleanup loop of pending work.
	cleanupNeeded chan struct{}
}

// kindRegistry holds the served kinds, keyed by group and plural name.
type kindRegistry struct {
	mu         sync.RWMutex
	byResource map[[2]string]*kind
}

func (k *kindRegistry) find(group, plural string) *kind {
	k.mu.RLock()
	defer k.mu.RUnlock()
	return k.byResource[[2]string{group, plural}]
}

func (k *kindRegistry) put(entry *kind) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.byResource[[2]string{entry.Group, entry.Plural}] = entry
}

func (k *kindRegistry) remove(group, plural string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byResource, [2]string{group, plural})
}

// listable returns the kinds that have stored objects, in a stable order.
func (k *kindRegistry) listable() []*kind {
	k.mu.RLock()
	defer k.mu.RUnlock()
	var list []*kind
	for _, entry := range k.byResource {
		if slices.Contains(entry.Verbs, "list") {
			list = append(list, entry)
		}
	}
	slices.SortFunc(list, func(a, b *kind) int { return strings.Compare(a.Group+"/"+a.Plural, b.Group+"/"+b.Plural) })
	return list
}

// New returns a cluster with the default namespaces and objects. address is the server address for kubeconfig files.
// Call Run to serve the cluster.
func New(address string) (*Cluster, error) {
	id, err := newIdentity(address)
	if err != nil {
		return nil, err
	}
	resources := builtinResources()
	c := &Cluster{
		// UIDs derive from the name, and the UID of kube-system must differ between clusters.
		identity: id, store: fakekube.NewCluster("embedded at "+address, resources),
		kinds:      kindRegistry{byResource: map[[2]string]*kind{}},
		ownerGraph: newOwnerGraph(), terminatingNamespaces: sets.New[string](), lastClusterIP: clusterIPBase,
		cleanupNeeded: make(chan struct{}, 1),
	}
	for _, r := range resources {
		k := &kind{
			Resource: r, store: c.store.Store(r.Group, r.Plural),
			fieldManagers: map[[2]string]*managedfields.FieldManager{},
		}
		if k.Verbs == nil {
			k.Verbs = allVerbs
		}
		if k.typeConverter = (lazyTypeConverter{}); !k.isTyped() {
			k.typeConverter = managedfields.NewDeducedTypeConverter()
		}
		c.kinds.put(k)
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

// afterWrite updates derived state after next has replaced old. old is nil after a create, and next is nil after a
// delete.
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
	default: // A cleanup is already pending.
	}
}

// lazyTypeConverter is client-go's type converter for the types in k8s.io/api. The converter is slow to load, so it is
// loaded on the first write.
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
