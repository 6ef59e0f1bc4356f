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
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/value"
)

// merging prepares a three-way merge: the object as it is, and the manifest as it is to be, each with its last
// applied configuration. kubectl removes what the last applied configuration has and the manifest has not. Where
// somebody else deployed the object server-side, the annotation does not say what was applied last; the fields that
// he owned do. They are put into the annotation of current, which nobody else sees, so that one change does it all.
func prepareMerge(
	live, manifest *unstructured.Unstructured, manager string,
) (current *unstructured.Unstructured, modified []byte, err error) {
	owned, others, err := clientSideManager(manager).partitionFields(live)
	if err != nil {
		return nil, nil, err
	}
	if owned.Empty() {
		modified, err = util.GetModifiedConfiguration(manifest, true, unstructured.UnstructuredJSONScheme)
		return live, modified, err
	}
	manifest.SetManagedFields(nil) // an exported manifest would hide who had set what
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
	applied, _ := extractOwned(live.Object, owned, others).(map[string]any)
	unstructured.RemoveNestedField(applied, "metadata", "annotations", corev1.LastAppliedConfigAnnotation)
	lastApplied := overlay(live.GroupVersionKind(), recorded, applied)

	desired := map[string]any{}
	if err := k8sjson.Unmarshal(modified, &desired); err != nil {
		return nil, nil, err
	}
	preserveShared(desired, lastApplied, others, scheme.Scheme.Recognizes(live.GroupVersionKind()))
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
	// It never equals the manifest's, which ends in a line break, so that the patch always has the annotation.
	annotations[corev1.LastAppliedConfigAnnotation] = string(text)
	current.SetAnnotations(annotations)
	return current, modified, nil
}

// part is what of a live value belongs to them alone.
func extractOwned(live any, owned, others *fieldpath.Set) any {
	switch v := live.(type) {
	case map[string]any:
		result := map[string]any{}
		for name, inner := range v {
			e := fieldpath.FieldNameElement(name)
			switch children := owned.WithPrefix(e); {
			case !children.Empty():
				if p := extractOwned(inner, children, others.WithPrefix(e)); p != nil {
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
			p, _ := extractOwned(item, owned.WithPrefix(e), others.WithPrefix(e)).(map[string]any)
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

// keep has a merge remove from the inside what others own something of: a parent that the manifest lacks would go as a
// whole. Lists are only merged item by item for kinds that kubectl knows.
func preserveShared(desired, lastApplied map[string]any, others *fieldpath.Set, mergeLists bool) {
	for name, previous := range lastApplied {
		children := others.WithPrefix(fieldpath.FieldNameElement(name))
		if children.Empty() {
			continue
		}
		next, there := desired[name]
		switch previous := previous.(type) {
		case map[string]any:
			if !there {
				next = map[string]any{}
				desired[name] = next
			}
			if next, ok := next.(map[string]any); ok {
				preserveShared(next, previous, children, mergeLists)
			}
		case []any:
			if items, ok := next.([]any); mergeLists && (ok || !there) {
				desired[name] = preserveSharedItems(items, previous, children)
			}
		}
	}
}

// keepItems does so for the items of a list. One that is nobody's but for some fields inside goes as a whole.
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
			preserveShared(next, fields, others.WithPrefix(e), true)
		}
	}
	return desired
}

// keyed gives an item of a list the fields by which it is found.
func withKeyFields(e fieldpath.PathElement, item map[string]any) map[string]any {
	for _, key := range *e.Key {
		item[key.Name] = key.Value.Unstructured()
	}
	return item
}

// elementOf finds the name that a set has for an item of a list.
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

// names tells whether a path's element means an item of a list. A key that the item lacks is a default, which a
// manifest may leave out.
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
			if actual, there := fields[key.Name]; there && !value.Equals(key.Value, value.NewValueInterface(actual)) {
				return false
			}
		}
		return true
	default:
		return false
	}
}

// overlay adds a configuration to another one, lists as their kind says.
func overlay(kind schema.GroupVersionKind, base, patch map[string]any) map[string]any {
	if typed, err := scheme.Scheme.New(kind); err == nil {
		if merged, err := strategicpatch.StrategicMergeMapPatch(base, patch, typed); err == nil {
			return merged
		}
	}
	return overlayMaps(base, patch)
}

func overlayMaps(base, patch map[string]any) map[string]any {
	for name, inner := range patch {
		baseMap, baseIsMap := base[name].(map[string]any)
		if patchMap, ok := inner.(map[string]any); ok && baseIsMap {
			inner = overlayMaps(baseMap, patchMap)
		}
		base[name] = inner
	}
	return base
}
