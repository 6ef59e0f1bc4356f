package group

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/managedfields/managedfieldstest"
	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"
)

// fakeAPIServer stores the workloads of one namespace for the property test. Unlike a fakeCluster, it takes valid
// manifests, tracks managed fields, and gives each object its own resourceVersion and generation, because the same
// sequences run on real API servers.
type fakeAPIServer struct {
	mu sync.Mutex
	// objects is indexed by storageKey. A stored object is never modified.
	objects map[string]*unstructured.Unstructured
	version int
	// updated is closed when version increases.
	updated chan struct{}
}

// scaleSuffix marks a field manager that has written to the scale subresource.
const scaleSuffix = "/scale"

var loadTypeConverter = sync.OnceValue(func() managedfields.TypeConverter {
	return applyconfigurations.NewTypeConverter(scheme.Scheme)
})

func newFakeAPIServer() *fakeAPIServer {
	return &fakeAPIServer{objects: map[string]*unstructured.Unstructured{}, updated: make(chan struct{})}
}

// storageKey accepts a kind in any of kubectl's spellings.
func storageKey(kind, name string) string {
	kind, _, _ = strings.Cut(strings.ToLower(kind), ".")
	return strings.TrimSuffix(kind, "s") + "/" + name
}

func mustSucceed(err error) {
	if err != nil {
		panic(err)
	}
}

func decodeUnstructured(content []byte) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	mustSucceed(o.UnmarshalJSON(content))
	return o
}

func setNested(o *unstructured.Unstructured, value any, path ...string) {
	mustSucceed(unstructured.SetNestedField(o.Object, value, path...))
}

func getNested(o *unstructured.Unstructured, path ...string) any {
	value, _, err := unstructured.NestedFieldNoCopy(o.Object, path...)
	mustSucceed(err)
	return value
}

// forDryRun returns a copy whose writes have no effect on the original.
func (s *fakeAPIServer) forDryRun() *fakeAPIServer {
	return &fakeAPIServer{objects: maps.Clone(s.objects), version: s.version, updated: make(chan struct{})}
}

func (s *fakeAPIServer) list(kind, selector string) (list []*unstructured.Unstructured) {
	parsed, err := labels.Parse(selector)
	mustSucceed(err)
	for _, key := range slices.Sorted(maps.Keys(s.objects)) {
		o := s.objects[key]
		if strings.HasPrefix(key, storageKey(kind, "")) && parsed.Matches(labels.Set(o.GetLabels())) {
			list = append(list, o)
		}
	}
	return list
}

// write creates or updates an object for a client, runs the controllers, and returns the stored object.
func (s *fakeAPIServer) write(o *unstructured.Unstructured, manager string) *unstructured.Unstructured {
	key := storageKey(o.GetKind(), o.GetName())
	live := s.objects[key]
	if hasPods(o) && getNested(o, "spec", "replicas") == nil {
		setNested(o, int64(1), "spec", "replicas")
	}
	if live != nil && reflect.DeepEqual(live, o) {
		return live
	}

	o = withManagedFields(live, o, manager)
	if live == nil {
		o.SetGeneration(1)
	} else if changesGeneration(live, o) {
		o.SetGeneration(live.GetGeneration() + 1)
	}
	s.store(o)
	s.reconcile(o)
	return s.objects[key]
}

func hasPods(o *unstructured.Unstructured) bool { return getNested(o, "spec", "template") != nil }

func changesGeneration(live, o *unstructured.Unstructured) bool {
	if o.GetKind() == "Deployment" && !maps.Equal(live.GetAnnotations(), o.GetAnnotations()) {
		return true
	}
	return !reflect.DeepEqual(live.Object["spec"], o.Object["spec"])
}

func withManagedFields(live, o *unstructured.Unstructured, manager string) *unstructured.Unstructured {
	if live == nil {
		live = &unstructured.Unstructured{}
		live.SetGroupVersionKind(o.GroupVersionKind())
	}
	o.SetManagedFields(live.GetManagedFields())
	fields := managedfieldstest.NewFakeFieldManager(loadTypeConverter(), o.GroupVersionKind())
	updated, err := fields.Update(live.DeepCopy(), o, manager)
	mustSucceed(err)
	return updated.(*unstructured.Unstructured)
}

func (s *fakeAPIServer) store(o *unstructured.Unstructured) {
	s.bumpVersion()
	if o.GetUID() == "" {
		o.SetUID(types.UID(fmt.Sprint("uid-", s.version)))
		o.SetCreationTimestamp(metav1.Now())
	}
	o.SetResourceVersion(fmt.Sprint(s.version))
	s.objects[storageKey(o.GetKind(), o.GetName())] = o
}

func (s *fakeAPIServer) bumpVersion() {
	s.version++
	close(s.updated)
	s.updated = make(chan struct{})
}

// remove deletes an object with its ReplicaSets.
func (s *fakeAPIServer) remove(o *unstructured.Unstructured) {
	for _, replicaSet := range s.listReplicaSets(o) {
		s.remove(replicaSet)
	}
	delete(s.objects, storageKey(o.GetKind(), o.GetName()))
	s.bumpVersion()
}

// awaitChange waits for any write if an object still has a resourceVersion.
func (s *fakeAPIServer) awaitChange(key, version string, timeout time.Duration) {
	s.mu.Lock()
	o := s.objects[key]
	updated := s.updated
	s.mu.Unlock()
	if o == nil || o.GetResourceVersion() != version {
		return
	}
	select {
	case <-updated:
	case <-time.After(timeout):
	}
}

// forOutput returns an object as kubectl prints it.
func forOutput(stored *unstructured.Unstructured, showsManagedFields bool) map[string]any {
	metadata := maps.Clone(stored.Object["metadata"].(map[string]any))
	delete(metadata, "managedFields")
	if showsManagedFields {
		entries := stored.GetManagedFields()
		for i, entry := range entries {
			if manager, isScale := strings.CutSuffix(entry.Manager, scaleSuffix); isScale {
				entries[i].Manager = manager
				entries[i].Subresource = "scale"
				entries[i].Time = nil
			}
		}
		metadata["managedFields"] = entries
	}
	o := maps.Clone(stored.Object)
	o["metadata"] = metadata
	return o
}
