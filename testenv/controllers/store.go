package controllers

import (
	"strconv"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// object is any Kubernetes object. Objects from a store are shared: whoever changes one copies it first.
type object interface {
	metav1.Object
	runtime.Object
}

// key names an object among those of its kind.
type key = types.NamespacedName

func keyOf(o metav1.Object) key { return key{Namespace: o.GetNamespace(), Name: o.GetName()} }

// store holds all objects of a kind: what the watch has told, and what was written since. It is the
// cache.ReflectorStore that the watch fills.
//
// Invariants:
//   - an object never goes back to an older version;
//   - an object that the watch has seen leave does not come back because a write's answer arrives late;
//   - an object that was deleted here counts as leaving from then on.
type store[T object] struct {
	// changed is told each change once, outside the lock; before or after is nil when the object was not there or is
	// gone.
	onChange func(before, after T)

	mu      sync.RWMutex
	objects map[key]T
	// groups are the objects by owner and by namespace.
	index map[indexKey]map[key]T
	// leaving are objects that were deleted here; the watch has not told so yet.
	pendingDeletes map[types.UID]bool
	// told is the newest version that the watch has told.
	watchVersion uint64
	synced       chan struct{}
}

// group names objects with something in common: all of a namespace, those that one controller owns, or those of a
// namespace that none owns.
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

// version orders the states of all objects of a kind; 0 means that it is not known.
func versionOf(o metav1.Object) uint64 {
	v, _ := strconv.ParseUint(o.GetResourceVersion(), 10, 64)
	return v
}

// get returns nil if there is no such object.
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

// ownedBy returns what the object controls, and what nobody in its namespace does.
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

// wrote takes the answer to a write. What the watch has told already is not news.
func (s *store[T]) recordWrite(o T) {
	s.mu.Lock()
	if versionOf(o) <= s.watchVersion {
		s.mu.Unlock()
		return
	}
	s.putAndNotify(o)
}

// deleted takes note that an object was deleted here.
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

// putAndTell is called with the lock and gives it back.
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

// Add takes an object from the watch.
func (s *store[T]) Add(o any) error { return s.Update(o) }

// Update takes an object's new state from the watch.
func (s *store[T]) Update(o any) error {
	after := o.(T)
	s.mu.Lock()
	s.watchVersion = max(s.watchVersion, versionOf(after))
	before, exists := s.objects[keyOf(after)]
	if exists && versionOf(before) == versionOf(after) && versionOf(after) > 0 {
		s.mu.Unlock()
		return nil // known from the write's answer
	}
	s.putAndNotify(after)
	return nil
}

// Delete takes the end of an object from the watch.
func (s *store[T]) Delete(o any) error {
	last := o.(T)
	k := keyOf(last)
	s.mu.Lock()
	s.watchVersion = max(s.watchVersion, versionOf(last))
	delete(s.pendingDeletes, last.GetUID())
	before, exists := s.objects[k]
	if !exists || before.GetUID() != last.GetUID() {
		s.mu.Unlock()
		return nil // another one has its name already
	}
	s.remove(k)
	s.mu.Unlock()
	var none T
	s.onChange(before, none)
	return nil
}

// Replace takes a list from the watch: when it begins, and when it has missed something.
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

// Resync is part of cache.ReflectorStore; nothing is ever told twice.
func (s *store[T]) Resync() error { return nil }
