package fakekube

import (
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// Cluster is one API server of a fleet.
type Cluster struct {
	// Name is the name that was passed to Fleet.Add or NewCluster.
	Name   string
	fleet  *Fleet
	faults faultSet

	mu sync.Mutex
	// kinds holds the served kinds in discovery order.
	kinds []*kind
	// discoveryRevision is a random value that changes with kinds.
	discoveryRevision string
	// version is the resource version of the last change to any kind.
	version int64
	// uidCount counts created objects, to generate unique UIDs.
	uidCount int
	// bookmarkInterval is the time between the bookmarks of a watch.
	bookmarkInterval time.Duration
	// requestCounts counts requests by verb and plural name.
	requestCounts map[[2]string]int
}

// initialVersion returns the first resource version of a cluster. It depends on the name, so that tests notice when
// clusters are mixed up.
func initialVersion(name string) int64 {
	sum := sha256.Sum256([]byte(name))
	return 1000 + int64(sum[0])<<8 + int64(sum[1])
}

// NewCluster returns a standalone cluster with the given resources and no objects. The caller must serve it with
// ServeHTTP and authenticate clients. URL, Kubeconfig and ResetConnections require a fleet and must not be called.
func NewCluster(name string, resources []Resource) *Cluster {
	// A real API server sends a bookmark about every minute.
	c := &Cluster{
		Name:              name,
		version:           initialVersion(name),
		bookmarkInterval:  time.Minute,
		requestCounts:     map[[2]string]int{},
		faults:            newFaultSet(),
		discoveryRevision: rand.Text(),
	}
	for _, r := range resources {
		c.kinds = append(c.kinds, newKind(r, c.version))
	}
	return c
}

func newCluster(f *Fleet, name string) *Cluster {
	c := NewCluster(name, builtinResources())
	c.fleet = f
	for _, namespace := range []string{"default", "kube-system"} {
		c.mustPut("namespaces",
			"", namespace, []byte(`{"metadata":{"labels":{"kubernetes.io/metadata.name":`+strconv.Quote(namespace)+
				`}},"status":{"phase":"Active"}}`))
	}
	return c
}

// Define adds a kind. It replaces a kind with the same group and plural name, and deletes that kind's objects.
func (c *Cluster) Define(r Resource) {
	c.Undefine(r.Group, r.Plural)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.discoveryRevision = rand.Text()
	c.kinds = append(c.kinds, newKind(r, c.version))
}

// Redefine changes how discovery and lists describe a kind, and keeps its objects.
func (c *Cluster) Redefine(r Resource) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.kinds {
		if k.resource.Group == r.Group && k.resource.Plural == r.Plural {
			k.resource, c.discoveryRevision = r, rand.Text()
		}
	}
}

// Undefine removes a kind and its objects, and ends its watches.
func (c *Cluster) Undefine(group, plural string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kinds = slices.DeleteFunc(c.kinds, func(k *kind) bool {
		if k.resource.Group != group || k.resource.Plural != plural {
			return false
		}
		for _, key := range slices.Clone(k.sortedKeys()) {
			c.version++
			k.remove(key, c.version)
		}
		k.served, c.discoveryRevision = false, rand.Text()
		k.notifyWatches()
		return true
	})
}

// SetBookmarkInterval sets the time between bookmarks for watches that start later.
func (c *Cluster) SetBookmarkInterval(interval time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bookmarkInterval = interval
}

// Compact discards the change history. Watches and list continuations from earlier versions then expire.
func (c *Cluster) Compact() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.kinds {
		k.compact(c.version)
	}
}

// RequestCount returns the number of requests for a kind with a verb such as "list" or "watch". Each page of a list
// counts as one request.
func (c *Cluster) RequestCount(verb, plural string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requestCounts[[2]string{verb, plural}]
}

// Version returns the resourceVersion of the last change.
func (c *Cluster) Version() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.version
}

// Put creates or replaces an object. content is JSON, and may omit the name and namespace.
func (c *Cluster) Put(plural, namespace, name string, content []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.put(plural, namespace, name, content)
}

func (c *Cluster) mustPut(plural, namespace, name string, content []byte) {
	if err := c.Put(plural, namespace, name, content); err != nil {
		panic(err)
	}
}

func (c *Cluster) put(plural, namespace, name string, content []byte) error {
	k := c.findKind("", plural)
	if k == nil {
		return fmt.Errorf("cluster %s has no %s", c.Name, plural)
	}
	decoded, err := decode(content)
	if err != nil {
		return fmt.Errorf("%s %s: %w", plural, keyOf(namespace, name), err)
	}
	c.store(k, namespace, name, decoded)
	return nil
}

// store saves content as the next state of an object.
func (c *Cluster) store(k *kind, namespace, name string, content map[string]any) *object {
	c.version++
	o := &object{namespace: namespace, name: name, version: c.version}
	metadata := metadataOf(content)
	created := any(time.Now().UTC().Format(time.RFC3339))
	if old := k.objects[o.key()]; old != nil {
		o.uid, o.revision = old.uid, old.revision+1
		if old.template == nil {
			stored, _ := decode(old.json)
			created = metadataOf(stored)["creationTimestamp"]
		}
	} else {
		o.uid = c.newUID()
	}
	delete(content, "apiVersion")
	delete(content, "kind")
	metadata["name"], metadata["uid"] = name, o.uid
	metadata["resourceVersion"], metadata["creationTimestamp"] = strconv.FormatInt(c.version, 10), created
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	o.json = encode(content)
	k.set(o)
	return o
}

// newUID returns a UID that is unique within the fleet.
func (c *Cluster) newUID() string {
	c.uidCount++
	sum := sha256.Sum256(fmt.Append(nil, c.Name, "\x00", c.uidCount))
	return fmt.Sprintf("%x-%x-%x-%x-%x", sum[:4], sum[4:6], sum[6:8], sum[8:10], sum[10:16])
}

// CreateFromTemplate creates an object whose JSON is rendered by template on each read. It returns the object's UID.
func (c *Cluster) CreateFromTemplate(plural, namespace, name string, template Template) (uid string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.findKind("", plural)
	c.version++
	o := &object{namespace: namespace, name: name, uid: c.newUID(), version: c.version, template: template}
	k.set(o)
	return o.uid
}

// Touch updates a template object by incrementing its revision. It returns false if the object does not exist.
func (c *Cluster) Touch(plural, namespace, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.findKind("", plural)
	o := k.objects[keyOf(namespace, name)]
	if o == nil {
		return false
	}
	c.version++
	k.set(o.withVersion(c.version, 1))
	return true
}

// Delete removes an object immediately. It returns false if the object does not exist.
func (c *Cluster) Delete(plural, namespace, name string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := c.findKind("", plural)
	key := keyOf(namespace, name)
	if k == nil || k.objects[key] == nil {
		return false
	}
	c.version++
	k.remove(key, c.version)
	return true
}

// Count returns the number of objects of a kind.
func (c *Cluster) Count(plural string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.findKind("", plural); k != nil {
		return len(k.objects)
	}
	return 0
}

// Versions returns the resourceVersion of each object of a kind, keyed by "namespace/name" or, without a namespace, by
// name.
func (c *Cluster) Versions(plural string) map[string]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := map[string]int64{}
	if k := c.findKind("", plural); k != nil {
		for key, o := range k.objects {
			list[key] = o.version
		}
	}
	return list
}

// WatchCount returns the number of open watches of a kind.
func (c *Cluster) WatchCount(plural string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.findKind("", plural); k != nil {
		return k.watchCount
	}
	return 0
}

// findKind returns the kind with the plural name in groupVersion, or nil. An empty groupVersion matches any group.
func (c *Cluster) findKind(groupVersion, plural string) *kind {
	for _, k := range c.kinds {
		if k.resource.Plural != plural {
			continue
		}
		if _, ok := k.resource.forGroupVersion(groupVersion); ok || groupVersion == "" {
			return k
		}
	}
	return nil
}

// hasGroup reports whether the group of groupVersion has a kind in any version.
func (c *Cluster) hasGroup(groupVersion string) bool {
	group, _, found := strings.Cut(groupVersion, "/")
	return !found || slices.ContainsFunc(c.resources(), func(r Resource) bool { return r.Group == group })
}

// resources returns the served resources, with one entry per version.
func (c *Cluster) resources() []Resource {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := make([]Resource, 0, len(c.kinds))
	for _, k := range c.kinds {
		list = append(list, k.resource)
		for _, version := range k.resource.Versions {
			other := k.resource
			other.Version = version
			list = append(list, other)
		}
	}
	return list
}

// write performs a create, update or delete request and returns the resulting object.
func (c *Cluster) write(k *kind, r *request, content map[string]any) (*object, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := k.objects[keyOf(r.namespace, r.name)]
	switch {
	case r.verb == "create" && old != nil:
		return nil, apierrors.NewAlreadyExists(k.resource.groupResource(), r.name)
	case r.verb == "create" && r.namespace != "" && c.findKind("v1", "namespaces").objects[r.namespace] == nil:
		return nil, apierrors.NewNotFound(c.findKind("v1", "namespaces").resource.groupResource(), r.namespace)
	case r.verb != "create" && old == nil:
		return nil, apierrors.NewNotFound(k.resource.groupResource(), r.name)
	case r.verb == "delete":
		c.version++
		return k.remove(old.key(), c.version), nil
	}
	if version, _ := metadataOf(content)["resourceVersion"].(string); old != nil && version != "" &&
		version != strconv.FormatInt(old.version, 10) {
		return nil, apierrors.NewConflict(k.resource.groupResource(), r.name,
			fmt.Errorf("the object has been modified; please apply your changes to the latest version and try again"))
	}
	if old != nil && isUnchanged(old, content) {
		return old, nil
	}
	return c.store(k, r.namespace, r.name, maps.Clone(content)), nil
}

// isUnchanged reports whether writing content is a no-op, for which a real API server keeps the resource version.
func isUnchanged(old *object, content map[string]any) bool {
	if old.template != nil {
		return false
	}
	stored, err := decode(old.json)
	if err != nil {
		return false
	}
	strip := func(content map[string]any) string {
		c := maps.Clone(content)
		delete(c, "apiVersion")
		delete(c, "kind")
		m := maps.Clone(metadataOf(c))
		for _, field := range []string{"resourceVersion", "uid", "creationTimestamp", "namespace"} {
			delete(m, field)
		}
		c["metadata"] = m
		return string(encode(c))
	}
	return strip(stored) == strip(content)
}
