package controllers

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// claimObjects returns the owned objects that match the owner's selector. It plans to adopt matching orphans and to
// release owned objects that no longer match.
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

// selectorOf parses s. An empty or invalid selector, which the API server would reject, selects nothing.
func selectorOf(s *metav1.LabelSelector) labels.Selector {
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil || selector.Empty() {
		return labels.Nothing()
	}
	return selector
}
