package embedded

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
)

// objectRef identifies a stored object.
type objectRef struct {
	kind            *kind
	namespace, name string
}

// ownerGraph indexes objects and their owner references by UID. dirty holds the objects that may have lost their owner
// or whose deletion may be able to finish. Cluster.mu guards the graph.
type ownerGraph struct {
	refs       map[types.UID]objectRef
	owners     map[types.UID][]types.UID
	dependents map[types.UID]sets.Set[types.UID]
	dirty      sets.Set[types.UID]
}

func newOwnerGraph() ownerGraph {
	return ownerGraph{
		refs:       map[types.UID]objectRef{},
		owners:     map[types.UID][]types.UID{},
		dependents: map[types.UID]sets.Set[types.UID]{},
		dirty:      sets.New[types.UID](),
	}
}

func (g *ownerGraph) recordWrite(k *kind, old, next object) {
	if next == nil {
		uid := old.GetUID()
		g.dirty.Insert(g.dependents[uid].UnsortedList()...)
		g.dirty.Insert(g.owners[uid]...) // A foreground deletion may be waiting for this object.
		g.setOwners(uid, nil)
		delete(g.refs, uid)
		delete(g.dependents, uid)
		return
	}
	uid := next.GetUID()
	g.refs[uid] = objectRef{kind: k, namespace: next.GetNamespace(), name: next.GetName()}
	var owners []types.UID
	for _, reference := range next.GetOwnerReferences() {
		owners = append(owners, reference.UID)
	}
	g.setOwners(uid, owners)
	if len(owners) > 0 || next.GetDeletionTimestamp() != nil {
		g.dirty.Insert(uid)
		g.dirty.Insert(owners...)
	}
}

// setOwners replaces the owners of an object.
func (g *ownerGraph) setOwners(uid types.UID, owners []types.UID) {
	for _, owner := range g.owners[uid] {
		if g.dependents[owner].Delete(uid); g.dependents[owner].Len() == 0 {
			delete(g.dependents, owner)
		}
	}
	if g.owners[uid] = owners; len(owners) == 0 {
		delete(g.owners, uid)
	}
	for _, owner := range owners {
		if g.dependents[owner] == nil {
			g.dependents[owner] = sets.New[types.UID]()
		}
		g.dependents[owner].Insert(uid)
	}
}

// findByUID returns an object and a write that can change it. It returns nil if the object does not exist.
func (c *Cluster) findByUID(uid types.UID) (object, *write) {
	ref, known := c.ownerGraph.refs[uid]
	if !known {
		return nil, nil
	}
	w := &write{
		cluster: c, kind: ref.kind, version: ref.kind.Version, namespace: ref.namespace, name: ref.name,
		manager: "kube-controller-manager",
	}
	o, err := w.read()
	if err != nil || o.GetUID() != uid {
		return nil, nil
	}
	return o, w
}

// collectGarbage processes dirty objects like the Kubernetes garbage collector, until none remain.
func (c *Cluster) collectGarbage() {
	for c.ownerGraph.dirty.Len() > 0 {
		dirty := c.ownerGraph.dirty
		c.ownerGraph.dirty = sets.New[types.UID]()
		for _, uid := range sets.List(dirty) {
			if o, w := c.findByUID(uid); o != nil {
				c.collectObject(o, w)
			}
		}
	}
}

func (c *Cluster) collectObject(o object, w *write) {
	if o.GetDeletionTimestamp() != nil {
		switch {
		case slices.Contains(o.GetFinalizers(), metav1.FinalizerOrphanDependents):
			c.orphanDependents(o, w)
		case slices.Contains(o.GetFinalizers(), metav1.FinalizerDeleteDependents):
			c.deleteDependents(o, w)
		}
		return
	}
	liveOwners, waiting := []metav1.OwnerReference{}, false
	for _, reference := range o.GetOwnerReferences() {
		owner, ownerWrite := c.findByUID(reference.UID)
		switch {
		case owner == nil || ownerWrite.namespace != "" && ownerWrite.namespace != w.namespace:
		case owner.GetDeletionTimestamp() != nil &&
			slices.Contains(owner.GetFinalizers(), metav1.FinalizerDeleteDependents):
			waiting = true
		default:
			liveOwners = append(liveOwners, reference)
		}
	}
	switch {
	case len(liveOwners) == len(o.GetOwnerReferences()):
	case len(liveOwners) > 0:
		w.editMetadata(func(o object) { o.SetOwnerReferences(liveOwners) })
	case waiting && c.ownerGraph.dependents[o.GetUID()].Len() > 0:
		w.deleteWithPolicy(metav1.DeletePropagationForeground)
	default:
		w.deleteWithPolicy(metav1.DeletePropagationBackground)
	}
}

// orphanDependents removes the references to o from its dependents, and then removes the orphan finalizer.
func (c *Cluster) orphanDependents(o object, w *write) {
	for _, uid := range sets.List(c.ownerGraph.dependents[o.GetUID()]) {
		if dependent, dependentWrite := c.findByUID(uid); dependent != nil {
			dependentWrite.editMetadata(func(dependent object) {
				dependent.SetOwnerReferences(slices.DeleteFunc(dependent.GetOwnerReferences(),
					func(r metav1.OwnerReference) bool {
						return r.UID == o.GetUID()
					}))
			})
		}
	}
	w.removeFinalizer(metav1.FinalizerOrphanDependents)
}

// deleteDependents deletes the dependents of o, and removes the foreground finalizer once no dependent blocks the
// deletion.
func (c *Cluster) deleteDependents(o object, w *write) {
	blocked := false
	for _, uid := range sets.List(c.ownerGraph.dependents[o.GetUID()]) {
		dependent, dependentWrite := c.findByUID(uid)
		if dependent == nil {
			continue
		}
		if dependent.GetDeletionTimestamp() == nil {
			c.collectObject(dependent, dependentWrite)
		}
		if dependent, _ = c.findByUID(uid); dependent == nil {
			continue
		}
		blocked = blocked || slices.ContainsFunc(dependent.GetOwnerReferences(), func(r metav1.OwnerReference) bool {
			return r.UID == o.GetUID() && r.BlockOwnerDeletion != nil && *r.BlockOwnerDeletion
		})
	}
	if !blocked {
		w.removeFinalizer(metav1.FinalizerDeleteDependents)
	}
}

// editMetadata updates the metadata of the object. It cannot conflict, because writes are serialized.
func (w *write) editMetadata(change func(o object)) {
	_, _ = w.update(func(old object) (object, error) {
		next := old.DeepCopyObject().(object)
		change(next)
		return w.kind.fieldManager(w.version, "").UpdateNoErrors(old, next, w.manager).(object), nil
	})
}

func (w *write) removeFinalizer(finalizer string) {
	w.editMetadata(func(o object) {
		o.SetFinalizers(slices.DeleteFunc(slices.Clone(o.GetFinalizers()), func(f string) bool {
			return f == finalizer
		}))
	})
}

// deleteWithPolicy deletes the object and ignores errors.
func (w *write) deleteWithPolicy(policy metav1.DeletionPropagation) {
	_, _, _ = w.delete(&metav1.DeleteOptions{PropagationPolicy: &policy})
}
