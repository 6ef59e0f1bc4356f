package deploy

import (
	"maps"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// patchableFields returns an object without the fields that change as a side effect of any command.
func patchableFields(o plan.Object) []any {
	metadata := o.NestedObject("metadata")
	annotations := maps.Clone(metadata.NestedObject("annotations"))
	maps.DeleteFunc(annotations, func(name string, _ any) bool {
		return name == "kubernetes.io/change-cause" || plan.IsStatusAnnotation(name)
	})
	return []any{map[string]any(o.Content()), map[string]any(annotations), metadata["labels"], metadata["finalizers"],
		metadata["ownerReferences"]}
}

// findChange reports whether live has all of the change from before to after, and whether it has none of that change.
// It ignores the fields that the change did not touch. Both results are true for an empty change.
func findChange(before, after, live any) (isPresent, isAbsent bool) {
	isPresent, isAbsent = true, true
	add := func(present, absent bool) { isPresent, isAbsent = isPresent && present, isAbsent && absent }
	beforeMap, beforeList := asCollection(before)
	afterMap, afterList := asCollection(after)
	liveMap, liveList := asCollection(live)
	switch {
	case reflect.DeepEqual(before, after):
	case beforeMap != nil || afterMap != nil:
		for name := range afterMap {
			add(findChange(beforeMap[name], afterMap[name], liveMap[name]))
		}
		for name := range beforeMap {
			if _, isKept := afterMap[name]; !isKept {
				add(findChange(beforeMap[name], nil, liveMap[name]))
			}
		}
	case len(beforeList) != len(afterList):
		// An added item may have been edited since, so only the original list proves that the change is absent.
		isAbsent = reflect.DeepEqual(before, live)
		for _, item := range slices.Concat(beforeList, afterList) {
			n := countEqual(afterList, item)
			isPresent = isPresent && (n == countEqual(beforeList, item) || n == countEqual(liveList, item))
		}
	case len(afterList) == 0:
		isPresent = reflect.DeepEqual(after, live)
		isAbsent = !isPresent
	case len(liveList) != len(afterList): // The indexes may refer to other items now.
		return false, false
	default:
		for i := range afterList {
			add(findChange(beforeList[i], afterList[i], liveList[i]))
		}
	}
	return isPresent, isAbsent
}

func asCollection(value any) (fields map[string]any, items []any) {
	fields, _ = value.(map[string]any)
	items, _ = value.([]any)
	return fields, items
}

func countEqual(list []any, item any) (n int) {
	for _, other := range list {
		if reflect.DeepEqual(item, other) {
			n++
		}
	}
	return n
}
