package controllers

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// claim tells which objects are the owner's by its selector: those that it has, and orphans that match, which it
// takes. What it has and does not match any more, it lets go.
func claimObjects[T object](
	p *plan, owner metav1.Object, kind schema.GroupVersionKind, selector *metav1.LabelSelector, owned, orphans []T,
) []T {
	parsed := selectorOf(selector)
	if owner.GetDeletionTimestamp() != nil {
		return slices.DeleteFunc(owned, func(o T) bool { return !parsed.Matches(labels.Set(o.GetLabels())) })
	}
	claimed := make([]T, 0, len(owned))
	for _, o := range owned {
		switch {
		case parsed.Matches(labels.Set(o.GetLabels())):
			claimed = append(claimed, o)
		case o.GetDeletionTimestamp() == nil:
			released := o.DeepCopyObject().(T)
			isOwnerRef := func(r metav1.OwnerReference) bool { return r.UID == owner.GetUID() }
			released.SetOwnerReferences(slices.DeleteFunc(released.GetOwnerReferences(), isOwnerRef))
			p.add(update, released)
		}
	}
	for _, o := range orphans {
		if o.GetDeletionTimestamp() == nil && parsed.Matches(labels.Set(o.GetLabels())) {
			adopted := o.DeepCopyObject().(T)
			adopted.SetOwnerReferences(append(adopted.GetOwnerReferences(), *metav1.NewControllerRef(owner, kind)))
			p.add(update, adopted)
		}
	}
	return claimed
}

// selectorOf selects nothing where the API server would have refused the selector.
func selectorOf(s *metav1.LabelSelector) labels.Selector {
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil || selector.Empty() {
		return labels.Nothing()
	}
	return selector
}
