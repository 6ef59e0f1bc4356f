package controllers

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// listen says which objects are looked at when one changes: itself, its owner, and who might want it.
func (c *cluster) listen() {
	itself(c, c.deployments, "Deployment")
	itself(c, c.statefulSets, "StatefulSet")
	itself(c, c.daemonSets, "DaemonSet")
	itself(c, c.cronJobs, "CronJob")
	itself(c, c.services, "Service")
	itself(c, c.volumes, "PersistentVolume")
	itself(c, c.ingresses, "Ingress")
	c.replicaSets.changed = func(before, set *appsv1.ReplicaSet) {
		c.loops["ReplicaSet"].look(keyOf(cmp.Or(before, set)))
		lookAtOwners(c, before, set)
		if isOrphan(set) {
			lookAtTakers(c, c.deployments, "Deployment", set, func(d *appsv1.Deployment) *metav1.LabelSelector {
				return d.Spec.Selector
			})
		}
	}
	c.jobs.changed = func(before, job *batchv1.Job) {
		c.loops["Job"].look(keyOf(cmp.Or(before, job)))
		lookAtOwners(c, before, job)
	}
	c.claims.changed = func(before, claim *corev1.PersistentVolumeClaim) {
		c.loops["PersistentVolumeClaim"].look(keyOf(cmp.Or(before, claim)))
		if claim == nil && before.Spec.VolumeName != "" {
			c.loops["PersistentVolume"].look(key{Name: before.Spec.VolumeName})
		}
	}
	c.pods.changed = c.podChanged
	c.nodes.changed = c.nodeChanged
	c.endpoints.changed = func(before, e *corev1.Endpoints) {
		if e == nil {
			c.loops["Service"].look(keyOf(before))
		}
	}
	c.slices.changed = func(before, s *discoveryv1.EndpointSlice) {
		if s == nil {
			c.loops["Service"].look(key{Namespace: before.Namespace, Name: before.Labels[discoveryv1.LabelServiceName]})
		}
	}
}

// itself has an object of the kind looked at when it changes.
func itself[T any, P pointer[T]](c *cluster, k *kind[P], name string) {
	k.changed = func(before, after P) { c.loops[name].look(keyOf(P(cmp.Or[*T](before, after)))) }
}

func (c *cluster) podChanged(before, pod *corev1.Pod) {
	c.loops["Pod"].look(keyOf(cmp.Or(before, pod)))
	if before == nil {
		c.addresses.skip(pod.Status.PodIP)
	}
	lookAtOwners(c, before, pod)
	if isOrphan(pod) {
		lookAtTakers(c, c.replicaSets, "ReplicaSet", pod, func(s *appsv1.ReplicaSet) *metav1.LabelSelector {
			return s.Spec.Selector
		})
		lookAtTakers(c, c.statefulSets, "StatefulSet", pod, func(s *appsv1.StatefulSet) *metav1.LabelSelector {
			return s.Spec.Selector
		})
		lookAtTakers(c, c.daemonSets, "DaemonSet", pod, func(s *appsv1.DaemonSet) *metav1.LabelSelector {
			return s.Spec.Selector
		})
	}
	for _, service := range c.services.in(cmp.Or(before, pod).Namespace) {
		if selects(service, before) || selects(service, pod) {
			c.loops["Service"].lookSoon(keyOf(service))
		}
	}
}

// nodeChanged looks at those who may want a node that is new or has changed, or miss one that has gone.
func (c *cluster) nodeChanged(_, _ *corev1.Node) {
	for _, set := range c.daemonSets.all() {
		c.loops["DaemonSet"].lookSoon(keyOf(set))
	}
	for _, pod := range c.pods.all() {
		if pod.Spec.NodeName == "" {
			c.loops["Pod"].look(keyOf(pod))
		}
	}
}

// pointer is a pointer to an object, which may be nil.
type pointer[T any] interface {
	*T
	object
}

// lookAtOwners looks at the controllers that an object has or had.
func lookAtOwners[T any, P pointer[T]](c *cluster, before, after P) {
	for _, o := range []P{before, after} {
		if o == nil {
			continue
		}
		if owner := metav1.GetControllerOfNoCopy(o); owner != nil && c.loops[owner.Kind] != nil {
			c.loops[owner.Kind].lookSoon(key{Namespace: o.GetNamespace(), Name: owner.Name})
		}
	}
}

func isOrphan[T any, P pointer[T]](o P) bool {
	return o != nil && metav1.GetControllerOfNoCopy(o) == nil && o.GetDeletionTimestamp() == nil
}

// lookAtTakers looks at objects that would take an orphan, by their selectors.
func lookAtTakers[T object](
	c *cluster, takers *kind[T], name string, orphan metav1.Object, selector func(T) *metav1.LabelSelector,
) {
	for _, taker := range takers.in(orphan.GetNamespace()) {
		if selectorOf(selector(taker)).Matches(labels.Set(orphan.GetLabels())) {
			c.loops[name].lookSoon(keyOf(taker))
		}
	}
}
