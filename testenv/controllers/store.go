package controllers

import (
	"strconv"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// object is any Kubernetes object. Objects from a store are shared and must be copied before they are modified.
type object interface {
	metav1.Object
	runtime.Object
}

// key identifies an object within its kind.
type key = types.NamespacedName

func keyOf(o metav1.Object) key { return key{Namespace: o.GetNamespace(), Name: o.GetName()} }

// store caches all objects of a kind: the state from the watch plus later writes. It implements cache.ReflectorStore.
//
// Invariants:
//   - An object never reverts to an older version.
//   - A late write response does not restore an object whose deletion the watch has reported.
//   - An object that a controller has deleted has a deletion timestamp from then on.
type store[T object] struct {
	// onChange is called once for each change, without the lock. before is nil for a new object, and after is nil for a
	// deleted object.
	onChange func(before, after T)

	mu      sync.RWMutex
	objects map[key]T
	// index holds the objects by owner and by namespace.
	index map[indexKey]map[key]T
	// pendingDeletes holds the objects that a controller has deleted, until the watch reports the deletion.
	pendingDeletes map[types.UID]bool
	// watchVersion is the newest resource version received from the watch.
	watchVersion uint64
	synced       chan struct{}
}

// indexKey selects all objects in a namespace, the objects of one owner, or the orphans in a namespace.
type indexKey struct {
	namespace string
	owner     types.UID
	orphans   bool
}

func newStore[T object]() *store[T] {
	return &store[T]{
		onChange: func(T, T) {}, objects: map[key]T{}, index: map[indexKey]map[key]T{},
		pendingDeletes: map[types.UID]bool{}, synced: make(chan struct{}),
	}
}

func indexKeysOf(o metav1.Object) [2]indexKey {
	byNamespace := indexKey{namespace: o.GetNamespace()}
	if owner := metav1.GetControllerOfNoCopy(o); owner != nil {
		return [2]indexKey{byNamespace, {owner: owner.UID}}
	}
	return [2]indexKey{byNamespace, {namespace: o.GetNamespace(), orphans: true}}
}

// versionOf returns the resource version of o as a number that is ordered within the kind, or 0 if it is unknown.
func versionOf(o metav1.Object) uint64 {
	v, _ := strconv.ParseUint(o.GetResourceVersion(), 10, 64)
	return v
}

// get returns the object with key k, or nil if it does not exist.
func (s *store[T]) get(k key) T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.objects[k]
}

func (s *store[T]) all() []T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return values(s.objects)
}

func (s *store[T]) inNamespace(namespace string) []T { return s.list(indexKey{namespace: namespace}) }

// ownedAndOrphans returns the objects that owner controls, and the objects in its namespace that have no controller.
func (s *store[T]) ownedAndOrphans(owner metav1.Object) (owned, orphans []T) {
	return s.list(indexKey{owner: owner.GetUID()}), s.list(indexKey{namespace: owner.GetNamespace(), orphans: true})
}

func (s *store[T]) list(g indexKey) []T {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return values(s.index[g])
}

func values[T any](objects map[key]T) []T {
	list := make([]T, 0, len(objects))
	for _, o := range objects {
		list = append(list, o)
	}
	return list
}

// recordWrite stores the response to a write, unless the watch has already reached that version.
func (s *store[T]) recordWrite(o T) {
	s.mu.Lock()
	if versionOf(o) <= s.watchVersion {
		s.mu.Unlock()
		return
	}
	s.putAndNotify(o)
}

// recordDelete marks an object that a controller has deleted.
func (s *store[T]) recordDelete(k key, uid types.UID) {
	s.mu.Lock()
	o, exists := s.objects[k]
	if !exists || o.GetUID() != uid || o.GetDeletionTimestamp() != nil {
		s.mu.Unlock()
		return
	}
	s.pendingDeletes[uid] = true
	s.putAndNotify(o)
}

// putAndNotify stores o and calls onChange. The caller must hold s.mu, and putAndNotify releases it.
func (s *store[T]) putAndNotify(o T) {
	k := keyOf(o)
	before, exists := s.objects[k]
	if exists && versionOf(before) > versionOf(o) {
		s.mu.Unlock()
		return
	}
	if s.pendingDeletes[o.GetUID()] {
		if o.GetDeletionTimestamp() == nil {
			o = o.DeepCopyObject().(T)
			now := metav1.Now()
			o.SetDeletionTimestamp(&now)
		} else {
			delete(s.pendingDeletes, o.GetUID())
		}
	}
	s.put(k, o)
	s.mu.Unlock()
	s.onChange(before, o)
}

func (s *store[T]) put(k key, o T) {
	s.remove(k)
	s.objects[k] = o
	for _, g := range indexKeysOf(o) {
		if s.index[g] == nil {
			s.index[g] = map[key]T{}
		}
		s.index[g][k] = o
	}
}

func (s *store[T]) remove(k key) {
	o, exists := s.objects[k]
	if !exists {
		return
	}
	delete(s.objects, k)
	for _, g := range indexKeysOf(o) {
		delete(s.index[g], k)
		if len(s.index[g]) == 0 {
			delete(s.index, g)
		}
	}
}

// Add stores a new object from the watch.
func (s *store[T]) Add(o any) error { return s.Update(o) }

// Update stores the new state of an object from the watch.
func (s *store[T]) Update(o any) error {
	after := o.(T)
	s.mu.Lock()
	s.watchVersion = max(s.watchVersion, versionOf(after))
	before, exists := s.objects[keyOf(after)]
	if exists && versionOf(before) == versionOf(after) && versionOf(after) > 0 {
		s.mu.Unlock()
		return nil // recordWrite already stored this version.
	}
	s.putAndNotify(after)
	return nil
}

// Delete removes an object whose deletion the watch has reported.
func (s *store[T]) Delete(o any) error {
	last := o.(T)
	k := keyOf(last)
	s.mu.Lock()
	s.watchVersion = max(s.watchVersion, versionOf(last))
	delete(s.pendingDeletes, last.GetUID())
	before, exists := s.objects[k]
	if !exists || before.GetUID() != last.GetUID() {
		s.mu.Unlock()
		return nil // The object is absent, or a new object has the same name.
	}
	s.remove(k)
	s.mu.Unlock()
	var none T
	s.onChange(before, none)
	return nil
}

// Replace stores a complete list, at startup and after the watch has missed events.
func (s *store[T]) Replace(list []any, resourceVersion string) error {
	listVersion, _ := strconv.ParseUint(resourceVersion, 10, 64)
	listed := make(map[key]bool, len(list))
	for _, o := range list {
		listed[keyOf(o.(T))] = true
	}
	for _, o := range s.all() {
		if !listed[keyOf(o)] && versionOf(o) <= listVersion {
			_ = s.Delete(o)
		}
	}
	for _, o := range list {
		_ = s.Update(o)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watchVersion = max(s.watchVersion, listVersion)
	select {
	case <-s.synced:
	default:
		close(s.synced)
	}
	return nil
}

// Resync implements cache.ReflectorStore. It does nothing, because no change is reported twice.
func (s *store[T]) Resync() error { return nil }
