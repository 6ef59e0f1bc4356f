package embedded

import (
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// delete removes an object, or marks it for deletion if a grace period, finalizers or namespace content block the
// removal. It returns the last state of the object and reports whether the object was removed.
func (w *write) delete(options *metav1.DeleteOptions) (o object, removed bool, err error) {
	o, err = w.read()
	if err != nil {
		return nil, false, err
	}
	if err := w.checkPreconditions(o, options.Preconditions); err != nil {
		return nil, false, err
	}
	old := o.DeepCopyObject().(object)
	grace := gracePeriodForDelete(o, options)
	if o.GetDeletionTimestamp() != nil && (grace >= deletionGracePeriod(o) && deletionGracePeriod(o) > 0 ||
		hasNamespaceFinalizers(o)) {
		return o, false, nil // The deletion is already in progress.
	}
	if o.GetDeletionTimestamp() == nil {
		o.SetFinalizers(w.kind.finalizersForDelete(o, options))
	}
	if grace == 0 && len(o.GetFinalizers()) == 0 && !hasNamespaceFinalizers(o) {
		w.remove(o)
		return o, true, nil
	}
	if o.GetDeletionTimestamp() == nil && o.GetGeneration() > 0 {
		o.SetGeneration(o.GetGeneration() + 1)
	}
	deletionTime := metav1.Time{Time: time.Now().UTC().Truncate(time.Second).Add(time.Duration(grace) * time.Second)}
	o.SetDeletionTimestamp(&deletionTime)
	if o.SetDeletionGracePeriodSeconds(&grace); hasNamespaceFinalizers(o) {
		o.SetDeletionGracePeriodSeconds(nil)
		o.(*corev1.Namespace).Status.Phase = corev1.NamespaceTerminating
	}
	w.store(old, o)
	return o, false, nil
}

// checkPreconditions returns a conflict error if o does not satisfy p.
func (w *write) checkPreconditions(o object, p *metav1.Preconditions) error {
	resource := schema.GroupResource{Group: w.kind.Group, Resource: w.kind.Kind}
	switch {
	case p == nil:
	case p.UID != nil && *p.UID != o.GetUID():
		return apierrors.NewConflict(resource, w.name, fmt.Errorf(
			"the UID in the precondition (%s) does not match the UID in record (%s). The object might have been deleted and then recreated", *p.UID, o.GetUID()))
	case p.ResourceVersion != nil && *p.ResourceVersion != o.GetResourceVersion():
		return apierrors.NewConflict(resource, w.name, fmt.Errorf(
			"the ResourceVersion in the precondition (%s) does not match the ResourceVersion in record (%s). The object might have been modified", *p.ResourceVersion, o.GetResourceVersion()))
	}
	return nil
}

// gracePeriodForDelete returns the grace period in seconds. Only scheduled pods that have not terminated get one.
func gracePeriodForDelete(o object, options *metav1.DeleteOptions) int64 {
	pod, ok := o.(*corev1.Pod)
	if !ok || pod.Spec.NodeName == "" || pod.Status.Phase == corev1.PodSucceeded ||
		pod.Status.Phase == corev1.PodFailed {
		return 0
	}
	switch {
	case options.GracePeriodSeconds != nil:
		return max(*options.GracePeriodSeconds, 0)
	case pod.DeletionTimestamp != nil:
		return deletionGracePeriod(pod)
	case pod.Spec.TerminationGracePeriodSeconds != nil:
		return *pod.Spec.TerminationGracePeriodSeconds
	}
	return 0
}

// hasNamespaceFinalizers reports whether o is a namespace whose content has not been confirmed as deleted.
func hasNamespaceFinalizers(o object) bool {
	namespace, ok := o.(*corev1.Namespace)
	return ok && len(namespace.Spec.Finalizers) > 0
}

// finalizersForDelete returns the finalizers of o, with the garbage collector's finalizer for the propagation policy.
func (k *kind) finalizersForDelete(o object, options *metav1.DeleteOptions) []string {
	policy := metav1.DeletePropagationBackground
	if k.Group == batchv1.GroupName || k.Plural == "replicationcontrollers" {
		policy = metav1.DeletePropagationOrphan // the default for legacy clients
	}
	for _, finalizer := range o.GetFinalizers() {
		switch finalizer {
		case metav1.FinalizerOrphanDependents:
			policy = metav1.DeletePropagationOrphan
		case metav1.FinalizerDeleteDependents:
			policy = metav1.DeletePropagationForeground
		}
	}
	if options.PropagationPolicy != nil {
		policy = *options.PropagationPolicy
	}
	if orphan := options.OrphanDependents; orphan != nil { //nolint:staticcheck // clients still send it
		if policy = metav1.DeletePropagationBackground; *orphan {
			policy = metav1.DeletePropagationOrphan
		}
	}
	finalizers := slices.DeleteFunc(slices.Clone(o.GetFinalizers()), func(f string) bool {
		return f == metav1.FinalizerOrphanDependents || f == metav1.FinalizerDeleteDependents
	})
	switch policy {
	case metav1.DeletePropagationOrphan:
		finalizers = append(finalizers, metav1.FinalizerOrphanDependents)
	case metav1.DeletePropagationForeground:
		finalizers = append(finalizers, metav1.FinalizerDeleteDependents)
	}
	return finalizers
}
