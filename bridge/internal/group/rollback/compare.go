package rollback

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/plan"
)

// This file compares and merges objects. No function modifies its arguments.

// maxAnnotationBytes is the API server's limit on the total size of an object's annotations.
const maxAnnotationBytes = 256 << 10

// decode returns a stored object, or nil if there is none.
func decode(content json.RawMessage) plan.Object {
	o, _ := plan.Decode(content) // Stored content is either empty or an object that the API server returned.
	return withoutRebuiltAnnotation(o)
}

// withoutRebuiltAnnotation removes a last-applied annotation that is too large to be stored. The agent adds such an
// annotation to the objects that it reads, but the cluster does not have it.
func withoutRebuiltAnnotation(o plan.Object) plan.Object {
	size, annotations := 0, o.NestedObject("metadata", "annotations")
	for name := range annotations {
		size += len(name) + len(annotations.StringField(name))
	}
	if size > maxAnnotationBytes {
		return withLastApplied(o, nil)
	}
	return o
}

// withField returns a copy of o in which the field at path has a value. A nil value removes the field.
func withField(o plan.Object, value any, path ...string) plan.Object {
	changed := plan.Object{}
	maps.Copy(changed, o)
	if len(path) > 1 {
		value = map[string]any(withField(o.NestedObject(path[0]), value, path[1:]...))
	}
	if changed[path[0]] = value; value == nil {
		delete(changed, path[0])
	}
	return changed
}

// withAnnotationOf returns a copy of o whose annotation has the same value as in source, which may be nil.
func withAnnotationOf(o, source plan.Object, name string) plan.Object {
	return withField(o, source.NestedObject("metadata", "annotations")[name], "metadata", "annotations", name)
}

func withLastApplied(o, source plan.Object) plan.Object {
	return withAnnotationOf(o, source, plan.LastAppliedAnnotation)
}

// restorableFields returns the fields of an object that a rollback may write. It omits the status, and the metadata
// that the API server and the built-in controllers maintain.
func restorableFields(o plan.Object) plan.Object {
	annotations := map[string]any{}
	for name, value := range o.NestedObject("metadata", "annotations") {
		if !strings.HasPrefix(name, "deployment.kubernetes.io/") && name != "deprecated.daemonset.template.generation" {
			annotations[name] = value
		}
	}
	labels := map[string]any{}
	maps.Copy(labels, o.NestedObject("metadata", "labels"))
	metadata := map[string]any{"labels": labels, "annotations": annotations}
	for _, name := range []string{"finalizers", "ownerReferences"} {
		if value := o.NestedObject("metadata")[name]; value != nil {
			metadata[name] = value
		}
	}
	return withField(o.Content(), metadata, "metadata")
}

// revert undoes the difference between before and after in live. It reports a conflict if a field that differs has a
// third value in live. path is the location of the three objects, such as ".spec".
func revert(before, after, live plan.Object, path string) (target plan.Object, conflict bool) {
	target = plan.Object{}
	maps.Copy(target, live)
	fields := plan.Object{}
	maps.Copy(fields, before)
	maps.Copy(fields, after)
	for name := range fields {
		b, a, l, field := before[name], after[name], live[name], path+"."+name
		switch {
		case equal(b, a) || equal(l, b):
		case equal(l, a):
			target[name] = b
		case isMapOrNil(b) && isMapOrNil(a) && isMapOrNil(l):
			nested, nestedConflict := revert(before.NestedObject(name), after.NestedObject(name),
				live.NestedObject(name), field)
			target[name], conflict = map[string]any(nested), conflict || nestedConflict
		case field != ".spec.replicas" && field != ".metadata.finalizers": // Controllers share these two fields.
			conflict = true
		}
		if target[name] == nil {
			delete(target, name)
		}
	}
	return target, conflict
}

func isMapOrNil(value any) bool {
	_, isMap := value.(map[string]any)
	return isMap || value == nil
}

func equal(a, b any) bool { return reflect.DeepEqual(a, b) }

// contains reports whether actual has every field of want with the same value. A list must contain each wanted item.
func contains(actual, want any) bool {
	switch want := want.(type) {
	case map[string]any:
		actual, _ := actual.(map[string]any)
		for name, value := range want {
			if !contains(actual[name], value) {
				return false
			}
		}
		return true
	case []any:
		actual, _ := actual.([]any)
		return !slices.ContainsFunc(want, func(wanted any) bool {
			return !slices.ContainsFunc(actual, func(item any) bool { return contains(item, wanted) })
		})
	case json.Number:
		// Compare numbers by value, because Clouddriver writes 2 as 2.0 if it read the number from a cluster.
		actual, _ := actual.(json.Number)
		a, errA := actual.Float64()
		b, errB := want.Float64()
		return errA == nil && errB == nil && a == b
	}
	return equal(actual, want)
}

func hasSameLastApplied(a, b plan.Object) bool {
	return a.Annotation(plan.LastAppliedAnnotation) == b.Annotation(plan.LastAppliedAnnotation)
}

// hasSameContent reports whether nobody has edited or applied an object since it was stored. Kubernetes itself adds
// fields to Pods and ServiceAccounts, so added fields do not count for these kinds.
func hasSameContent(stored, live plan.Object) bool {
	if stored.Ref().HasKind("pod", "serviceAccount") {
		return hasSameLastApplied(stored, live) && contains(live.ComparableContent(), stored.ComparableContent())
	}
	return hasSameLastApplied(stored, live) && equal(stored.ComparableContent(), live.ComparableContent())
}

// hasNewerContent reports whether an object would still differ from before once the rollout's change is reverted, which
// means that someone has changed it since. Restoring only some fields would then produce a version that nobody has
// deployed. Controllers add fields to many kinds, so an added field counts only in workloads, ConfigMaps and Secrets.
func hasNewerContent(ref plan.Ref, before, target plan.Object) bool {
	if ref.IsController() || ref.HasKind("cronJob", "configMap", "secret") {
		return !hasSameLastApplied(before, target) || !equal(before.ComparableContent(), target.ComparableContent())
	}
	return !hasSameLastApplied(before, target) || !contains(target.ComparableContent(), before.ComparableContent())
}

// isSameObject reports whether a and b are both nil, or have the same UID and the same restorable fields.
func isSameObject(a, b plan.Object) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return uidOf(a) == uidOf(b) && equal(restorableFields(a), restorableFields(b))
}

// mergePatch returns the JSON merge patch (RFC 7386) that turns from into to.
func mergePatch(from, to plan.Object) plan.Object {
	patch := plan.Object{}
	for name := range from {
		if to[name] == nil && from[name] != nil {
			patch[name] = nil
		}
	}
	for name, value := range to {
		switch {
		case equal(from[name], value):
		case from.NestedObject(name) != nil && to.NestedObject(name) != nil:
			patch[name] = map[string]any(mergePatch(from.NestedObject(name), to.NestedObject(name)))
		default:
			patch[name] = value
		}
	}
	return patch
}
