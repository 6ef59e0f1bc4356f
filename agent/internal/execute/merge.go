package execute

import (
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	k8sjson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
	"k8s.io/kubectl/pkg/scheme"
	"k8s.io/kubectl/pkg/util"
	"sigs.k8s.io/structured-merge-diff/v7/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v7/value"
)

// prepareMerge returns the inputs of a three-way merge: the live resource (current) and the manifest (modified). Each
// carries a last-applied annotation. kubectl removes the fields that are in the live resource's annotation but not in
// the manifest.
//
// If another field manager deployed the resource server-side, the live annotation is outdated. That manager's fields
// then show what was last applied. prepareMerge adds those fields to the annotation of current, which is a local copy,
// so that a single patch also removes the obsolete fields.
func prepareMerge(
	live, manifest *unstructured.Unstructured, manager string,
) (current *unstructured.Unstructured, modified []byte, err error) {
	owned, others, err := newClientSideTarget(manager).partitionFields(live)
	if err != nil {
		return nil, nil, err
	}
	if owned.Empty() {
		modified, err = util.GetModifiedConfiguration(manifest, true, unstructured.UnstructuredJSONScheme)
		return live, modified, err
	}
	// Drop the manifest's managedFields. In a manifest exported from a cluster, they would overwrite the real owners.
	manifest.SetManagedFields(nil)
	modified, err = util.GetModifiedConfiguration(manifest, true, unstructured.UnstructuredJSONScheme)
	if err != nil {
		return nil, nil, err
	}
	recorded := map[string]any{}
	if text := live.GetAnnotations()[corev1.LastAppliedConfigAnnotation]; text != "" {
		if err := k8sjson.Unmarshal([]byte(text), &recorded); err != nil {
			return nil, nil, fmt.Errorf("last applied configuration of %s: %w", live.GetName(), err)
		}
	}
	applied, _ := extractOwnedFields(live.Object, owned, others).(map[string]any)
	unstructured.RemoveNestedField(applied, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	lastApplied := mergeObjects(live.GroupVersionKind(), recorded, applied)

	desired := map[string]any{}
	if err := k8sjson.Unmarshal(modified, &desired); err != nil {
		return nil, nil, err
	}
	preserveSharedFields(desired, lastApplied, others, scheme.Scheme.Recognizes(live.GroupVersionKind()))
	if modified, err = json.Marshal(desired); err != nil {
		return nil, nil, err
	}
	text, err := json.Marshal(lastApplied)
	if err != nil {
		return nil, nil, err
	}
	current = live.DeepCopy()
	annotations := current.GetAnnotations()
	if annotations == nil {
		annotations = map[string]string{}
	}
	// This text never equals the manifest's annotation, which ends in a newline, so the patch always updates the
	// annotation.
	annotations[corev1.LastAppliedConfigAnnotation] = string(text)
	current.SetAnnotations(annotations)
	return current, modified, nil
}

// extractOwnedFields returns the fields of the live value that are in owned and not in others.
func extractOwnedFields(live any, owned, others *fieldpath.Set) any {
	switch v := live.(type) {
	case map[string]any:
		result := map[string]any{}
		for name, inner := range v {
			e := fieldpath.FieldNameElement(name)
			switch children := owned.WithPrefix(e); {
			case !children.Empty():
				if p := extractOwnedFields(inner, children, others.WithPrefix(e)); p != nil {
					result[name] = p
				}
			case owned.Members.Has(e) && !others.Members.Has(e):
				result[name] = inner
			}
		}
		if len(result) > 0 {
			return result
		}
	case []any:
		var result []any
		for _, item := range v {
			e, found := findPathElement(item, owned)
			if !found {
				continue
			}
			if e.Key == nil {
				if !others.Members.Has(e) {
					result = append(result, item)
				}
				continue
			}
			p, _ := extractOwnedFields(item, owned.WithPrefix(e), others.WithPrefix(e)).(map[string]any)
			if p == nil {
				p = map[string]any{}
			}
			result = append(result, withKeyFields(e, p))
		}
		if len(result) > 0 {
			return result
		}
	}
	return nil
}

// preserveSharedFields keeps the merge from removing a map or list that contains fields of other managers. If desired
// omits such a map or list, preserveSharedFields adds an empty one, so that the merge removes only the obsolete fields
// inside it. Lists are handled only if mergeLists is set, because kubectl merges lists by item only for the kinds in
// its scheme.
func preserveSharedFields(desired, lastApplied map[string]any, others *fieldpath.Set, mergeLists bool) {
	for name, previous := range lastApplied {
		children := others.WithPrefix(fieldpath.FieldNameElement(name))
		if children.Empty() {
			continue
		}
		next, exists := desired[name]
		switch previous := previous.(type) {
		case map[string]any:
			if !exists {
				next = map[string]any{}
				desired[name] = next
			}
			if next, ok := next.(map[string]any); ok {
				preserveSharedFields(next, previous, children, mergeLists)
			}
		case []any:
			if items, ok := next.([]any); mergeLists && (ok || !exists) {
				desired[name] = preserveSharedItems(items, previous, children)
			}
		}
	}
}

// preserveSharedItems is like preserveSharedFields, for list items. It keeps an item that desired omits only if another
// manager owns the item itself, and not just fields inside the item.
func preserveSharedItems(desired, lastApplied []any, others *fieldpath.Set) []any {
	if desired == nil {
		desired = []any{}
	}
	for _, previous := range lastApplied {
		e, found := findPathElement(previous, others)
		fields, ok := previous.(map[string]any)
		if !found || e.Key == nil || !ok {
			continue
		}
		i := slices.IndexFunc(desired, func(next any) bool { return matchesItem(e, next) })
		if i < 0 && others.Members.Has(e) {
			i = len(desired)
			desired = append(desired, withKeyFields(e, map[string]any{}))
		}
		if i < 0 {
			continue
		}
		if next, ok := desired[i].(map[string]any); ok {
			preserveSharedFields(next, fields, others.WithPrefix(e), true)
		}
	}
	return desired
}

// withKeyFields sets the key fields of e on a list item.
func withKeyFields(e fieldpath.PathElement, item map[string]any) map[string]any {
	for _, key := range *e.Key {
		item[key.Name] = key.Value.Unstructured()
	}
	return item
}

// findPathElement returns the element of set that identifies a list item.
func findPathElement(item any, set *fieldpath.Set) (fieldpath.PathElement, bool) {
	for e := range set.Members.All() {
		if matchesItem(e, item) {
			return e, true
		}
	}
	for e := range set.Children.All() {
		if matchesItem(e, item) {
			return e, true
		}
	}
	return fieldpath.PathElement{}, false
}

// matchesItem reports whether the path element e identifies a list item. A key field that the item lacks counts as a
// match, because a manifest may omit fields that have defaults.
func matchesItem(e fieldpath.PathElement, item any) bool {
	switch {
	case e.Value != nil:
		return value.Equals(*e.Value, value.NewValueInterface(item))
	case e.Key != nil:
		fields, ok := item.(map[string]any)
		if !ok {
			return false
		}
		for _, key := range *e.Key {
			if actual, exists := fields[key.Name]; exists && !value.Equals(key.Value, value.NewValueInterface(actual)) {
				return false
			}
		}
		return true
	default:
		return false
	}
}

// mergeObjects merges patch into base. It uses a strategic merge for built-in kinds.
func mergeObjects(kind schema.GroupVersionKind, base, patch map[string]any) map[string]any {
	if typed, err := scheme.Scheme.New(kind); err == nil {
		if merged, err := strategicpatch.StrategicMergeMapPatch(base, patch, typed); err == nil {
			return merged
		}
	}
	return mergeMaps(base, patch)
}

func mergeMaps(base, patch map[string]any) map[string]any {
	for name, inner := range patch {
		baseMap, baseIsMap := base[name].(map[string]any)
		if patchMap, ok := inner.(map[string]any); ok && baseIsMap {
			inner = mergeMaps(baseMap, patchMap)
		}
		base[name] = inner
	}
	return base
}
