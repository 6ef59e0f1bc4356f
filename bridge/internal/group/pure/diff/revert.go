package diff

import (
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// Revert undoes the change from before to after in a live object, and keeps what others have written elsewhere. It also
// returns the conflicts, which are the edits to the changed fields. manifest is nil unless it caused the change.
func Revert(manifest, before, after, live kube.Object) (target kube.Object, conflicts Comparison) {
	r := reverter{manifest: withEncodedStringData(manifest), managed: parseManagedFields(live)}
	target = r.revertMap(nil, before, after, live)
	return target, Comparison{before: after, after: live, fields: r.conflicts}
}

// reverter is a three-way merge. It does not modify its inputs, and nil stands for a missing value.
type reverter struct {
	manifest  kube.Object
	managed   managedFields
	conflicts []field
}

func (r *reverter) revert(p path, before, after, live any) any {
	switch {
	case reflect.DeepEqual(before, after) || reflect.DeepEqual(before, live):
		return live
	case reflect.DeepEqual(after, live):
		return before
	case isRoutine(p):
		return live
	}
	// The entries of these maps are independent. The fields of any other map are added and removed together.
	isCollection := slices.Contains([]string{"metadata", "labels", "annotations", "data", "binaryData"},
		p.fieldFromEnd(0))
	if v, ok := allAs[map[string]any](before, after, live); ok && (isCollection || after != nil && live != nil) {
		if target := r.revertMap(p, v[0], v[1], v[2]); isCollection || before != nil {
			return target
		}
		return nil
	}
	if v, ok := allAs[[]any](before, after, live); ok {
		if key := r.managed.listKey(p, v...); key != "" {
			return orNil(r.revertByKey(p, key, v[0], v[1], v[2]))
		}
		if len(v[0]) == len(v[1]) && len(v[1]) == len(v[2]) && !slices.ContainsFunc(v[2], isScalar) {
			return r.revertByIndex(p, v[0], v[1], v[2])
		}
	}
	// A value that the manifest does not state came from a default or a webhook.
	if !isIgnored(p) && (r.manifest == nil || after == nil || p.valueIn(r.manifest) != nil) {
		r.conflicts = append(r.conflicts,
			field{path: slices.Clone(p), before: after, after: live, owner: r.managed.ownerOf(p)})
	}
	return live
}

func (r *reverter) revertMap(p path, before, after, live map[string]any) map[string]any {
	target, changed := map[string]any{}, map[string]any{}
	maps.Copy(target, live)
	maps.Copy(changed, before)
	maps.Copy(changed, after)
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		value := r.revert(append(p, segment{name: name}), before[name], after[name], live[name])
		if value != nil {
			target[name] = value
		} else if live[name] != nil {
			delete(target, name)
		}
	}
	return target
}

// revertByKey restores the earlier order of a list. The items of others stay at its start, or else go to its end.
func (r *reverter) revertByKey(p path, key string, before, after, live []any) (target []any) {
	inBefore, inAfter, inLive := itemsByKey(before, key), itemsByKey(after, key), itemsByKey(live, key)
	leading := max(0, slices.IndexFunc(live, func(item any) bool {
		return inBefore[keyOf(item, key)] != nil || inAfter[keyOf(item, key)] != nil
	}))
	seen := map[string]bool{}
	for _, item := range slices.Concat(live[:leading], before, live[leading:]) {
		s := segment{name: keyOf(item, key), isItem: true, mergeKey: key, isOnlyItem: len(after) == 1 && len(live) == 1}
		if seen[s.name] {
			continue
		}
		seen[s.name] = true
		if value := r.revert(append(p, s), inBefore[s.name], inAfter[s.name], inLive[s.name]); value != nil {
			target = append(target, value)
		}
	}
	return target
}

func (r *reverter) revertByIndex(p path, before, after, live []any) []any {
	target := make([]any, len(live))
	for i := range live {
		target[i] = r.revert(append(p, segment{name: strconv.Itoa(i), isItem: true}), before[i], after[i], live[i])
	}
	return target
}

func itemsByKey(list []any, key string) map[string]any {
	items := map[string]any{}
	for _, item := range list {
		items[keyOf(item, key)] = item
	}
	return items
}

// allAs converts values, and reports whether each of them has the type or is nil.
func allAs[T any](values ...any) (converted []T, ok bool) {
	for _, value := range values {
		typed, hasType := value.(T)
		if !hasType && value != nil {
			return nil, false
		}
		converted = append(converted, typed)
	}
	return converted, true
}
