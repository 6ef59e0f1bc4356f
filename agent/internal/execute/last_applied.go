package execute

import (
	"bytes"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/csaupgrade"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v7/value"
)

// versionAnnotation holds the version that Clouddriver assigned to a resource, such as "v003". It is empty for
// unversioned resources.
const versionAnnotation = "artifact.spinnaker.io/version"

// restoreLastApplied adds the last-applied annotation to a versioned resource that is too large to store the annotation
// in the cluster. It rebuilds the annotation from the fields that server-side apply owns. Only the output of reads gets
// the annotation, so no apply depends on it.
//
// Clouddriver's ResourceVersioner compares a manifest with this annotation on the existing versions. Without a match,
// it creates a new version, which triggers a rollout.
func restoreLastApplied(object map[string]any) {
	live := &unstructured.Unstructured{Object: object}
	annotations := live.GetAnnotations()
	if annotations[corev1.LastAppliedConfigAnnotation] != "" || annotations[versionAnnotation] == "" {
		return
	}

	version := fieldpath.NewSet(annotationPath(versionAnnotation))
	owners := csaupgrade.FindFieldsOwners(live.GetManagedFields(), metav1.ManagedFieldsOperationApply, version)
	applied := fieldpath.NewSet()
	if len(owners) == 0 || applied.FromJSON(bytes.NewReader(owners[0].FieldsV1.GetRawBytes())) != nil {
		return
	}

	manifest := &unstructured.Unstructured{Object: selectFields(object, applied)}
	manifest.SetAPIVersion(live.GetAPIVersion())
	manifest.SetKind(live.GetKind())
	manifest.SetName(live.GetName())
	manifest.SetNamespace(live.GetNamespace())
	if !isOversized(manifest) {
		return // kubectl shows no annotation for a small resource that was applied server-side.
	}

	text, err := json.Marshal(manifest.Object)
	if err != nil {
		return
	}
	annotations[corev1.LastAppliedConfigAnnotation] = string(text)
	live.SetAnnotations(annotations)
}

// selectFields returns the fields of object that are in fields.
func selectFields(object map[string]any, fields *fieldpath.Set) map[string]any {
	selected := map[string]any{}
	for name, field := range object {
		if part, isSelected := selectElement(field, fieldpath.FieldNameElement(name), fields); isSelected {
			selected[name] = part
		}
	}
	return selected
}

// selectItems returns the items of list that are in fields.
func selectItems(list []any, fields *fieldpath.Set) []any {
	elements := slices.AppendSeq(slices.Collect(fields.Members.All()), fields.Children.All())

	var selected []any
	for _, item := range list {
		i := slices.IndexFunc(elements, func(element fieldpath.PathElement) bool { return identifies(element, item) })
		if i >= 0 {
			part, _ := selectElement(item, elements[i], fields)
			selected = append(selected, part)
		}
	}
	return selected
}

// selectElement returns the part of a field or an item that is in fields. element identifies it in fields.
func selectElement(content any, element fieldpath.PathElement, fields *fieldpath.Set) (part any, isSelected bool) {
	children := fields.WithPrefix(element)
	if children.Empty() {
		return content, fields.Members.Has(element)
	}

	switch content := content.(type) {
	case map[string]any:
		return selectFields(content, children), true
	case []any:
		return selectItems(content, children), true
	default:
		return content, true
	}
}

// identifies reports whether element has the value or the keys of a list item.
func identifies(element fieldpath.PathElement, item any) bool {
	if element.Value != nil {
		return value.Equals(*element.Value, value.NewValueInterface(item))
	}
	fields, isObject := item.(map[string]any)
	if element.Key == nil || !isObject {
		return false
	}

	return !slices.ContainsFunc(*element.Key, func(key value.Field) bool {
		return !value.Equals(key.Value, value.NewValueInterface(fields[key.Name]))
	})
}
