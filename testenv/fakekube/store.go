package fakekube

import (
	"net/http"
	"slices"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
)

// Store is what a cluster keeps of a kind, for a program that has rules of its own for writes (testenv/embedded).
// Lists and watches show what is written here like everything else.
type Store struct {
	cluster *Cluster
	kind    *kind
}

// Stored is a state of an object.
type StoredObject struct {
	Namespace, Name, UID string
	// Version is the resourceVersion.
	Version int64
	// JSON is without apiVersion and kind. It does not change.
	JSON []byte
}

// Store returns what the cluster keeps of a group's kind; nil: it has no such kind.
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

func (o *object) toStoredObject() StoredObject {
	return StoredObject{Namespace: o.namespace, Name: o.name, UID: o.uid, Version: o.version, JSON: o.appendTo(nil)}
}

// Get returns an object; false: there is none.
func (s *Store) Get(namespace, name string) (StoredObject, bool) {
	s.cluster.mu.Lock()
	o := s.kind.objects[keyOf(namespace, name)]
	s.cluster.mu.Unlock()
	if o == nil {
		return StoredObject{}, false
	}
	return o.toStoredObject(), true
}

// List returns the objects of a namespace, or all with "", sorted.
func (s *Store) List(namespace string) []StoredObject {
	return s.list(selection{namespace: namespace, labels: labels.Everything(), fields: fields.Everything()})
}

// Select is List of what a request's labelSelector and fieldSelector say.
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

// Set stores an object's next state, which encode makes for its resourceVersion: JSON with metadata, without
// apiVersion and kind.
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

// Remove deletes an object and returns its last state; false: there is none.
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
