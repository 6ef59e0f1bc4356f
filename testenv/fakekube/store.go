package fakekube

import (
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
)

// Store gives direct access to the objects of a kind, for a server that implements its own writes (testenv/embedded).
// Lists and watches include these writes like any others.
type Store struct {
	cluster *Cluster
	kind    *kind
}

// StoredObject is one state of an object.
type StoredObject struct {
	Namespace, Name, UID string
	// Version is the resourceVersion.
	Version int64
	// JSON has no apiVersion or kind. It is immutable.
	JSON []byte
}

// Store returns the store of a kind, or nil if the cluster does not serve the kind.
func (c *Cluster) Store(group, plural string) *Store {
	c.mu.Lock()
	defer c.mu.Unlock()
	i := slices.IndexFunc(c.kinds, func(k *kind) bool {
		return k.resource.Group == group && k.resource.Plural == plural
	})
	if i < 0 {
		return nil
	}
	return &Store{cluster: c, kind: c.kinds[i]}
}

// Observe calls observer after each change to an object of the current kinds. The cluster is locked during the call.
func (c *Cluster) Observe(observer func(plural, namespace, name string)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range c.kinds {
		k.observer = observer
	}
}

func (o *object) toStoredObject() StoredObject {
	return StoredObject{Namespace: o.namespace, Name: o.name, UID: o.uid, Version: o.version, JSON: o.appendTo(nil)}
}

// Get returns an object and reports whether it exists.
func (s *Store) Get(namespace, name string) (StoredObject, bool) {
	s.cluster.mu.Lock()
	o := s.kind.objects[keyOf(namespace, name)]
	s.cluster.mu.Unlock()
	if o == nil {
		return StoredObject{}, false
	}
	return o.toStoredObject(), true
}

// List returns the objects in namespace, sorted by key. An empty namespace selects all objects.
func (s *Store) List(namespace string) []StoredObject {
	return s.list(selection{namespace: namespace, labels: labels.Everything(), fields: fields.Everything()})
}

// Select is like List, but applies the labelSelector and fieldSelector of r.
func (s *Store) Select(r *http.Request, namespace string) ([]StoredObject, error) {
	req := &request{namespace: namespace}
	if err := req.parseSelectors(r, s.kind.resource.Fields); err != nil {
		return nil, err
	}
	return s.list(req.selection), nil
}

func (s *Store) list(selected selection) []StoredObject {
	s.cluster.mu.Lock()
	objects, _ := s.kind.listPage(s.cluster.version, "", selected, 0)
	s.cluster.mu.Unlock()
	list := make([]StoredObject, 0, len(objects))
	for _, o := range objects {
		list = append(list, o.toStoredObject())
	}
	return list
}

// Set stores the next state of an object. encode receives the new resourceVersion, and must return JSON with metadata
// and without apiVersion or kind.
func (s *Store) Set(namespace, name, uid string, encode func(version int64) []byte) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	s.cluster.version++
	s.kind.set(
		&object{
			namespace: namespace,
			name:      name,
			uid:       uid,
			version:   s.cluster.version,
			json:      encode(s.cluster.version),
		},
	)
}

// Remove deletes an object and returns its last state. It returns false if the object does not exist.
func (s *Store) Remove(namespace, name string) (StoredObject, bool) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	key := keyOf(namespace, name)
	if s.kind.objects[key] == nil {
		return StoredObject{}, false
	}
	s.cluster.version++
	return s.kind.remove(key, s.cluster.version).toStoredObject(), true
}
