package rollback

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
)

// This file reads, selects and compares the fields of objects. No function modifies its arguments.

// maxAnnotationBytes is the API server's limit on the total size of an object's annotations.
const maxAnnotationBytes = 256 << 10

// decode returns a stored object, or nil if there is none.
func decode(content json.RawMessage) kube.Object {
	o, _ := kube.Decode(content) // Stored content is either empty or an object that the API server returned.
	return withoutRebuiltAnnotation(o)
}

// withoutRebuiltAnnotation removes a last-applied annotation that is too large to be stored. The agent adds such an
// annotation to the objects that it reads, but the cluster does not have it.
func withoutRebuiltAnnotation(o kube.Object) kube.Object {
	size, annotations := 0, o.NestedObject("metadata", "annotations")
	for name := range annotations {
		size += len(name) + len(annotations.StringField(name))
	}
	if size > maxAnnotationBytes {
		return withLastApplied(o, nil)
	}
	return o
}

// withAnnotationOf returns a copy of o whose annotation has the same value as in source, which may be nil.
func withAnnotationOf(o, source kube.Object, name string) kube.Object {
	return o.With(source.NestedObject("metadata", "annotations")[name], "metadata", "annotations", name)
}

func withLastApplied(o, source kube.Object) kube.Object {
	return withAnnotationOf(o, source, kube.LastAppliedAnnotation)
}

// restorableFields returns the fields of an object that a rollback may write. It omits the status, and the metadata
// that the API server and the built-in controllers maintain.
func restorableFields(o kube.Object) kube.Object {
	annotations := map[string]any{}
	for name, value := range o.NestedObject("metadata", "annotations") {
		if !kube.IsStatusAnnotation(name) {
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
	if diff.HasAggregatedRules(o) {
		o = o.With(nil, "rules")
	}
	return o.Content().With(metadata, "metadata")
}

func equal(a, b any) bool { return reflect.DeepEqual(a, b) }

// hasSameFields reports whether two objects differ at most in who has changed them, and with which command. A rollback
// restores that record together with a change, but it is no change by itself.
func hasSameFields(a, b kube.Object) bool {
	compared := func(o kube.Object) kube.Object {
		return withAnnotationOf(restorableFields(o).WithoutProvenance(), nil, kube.ChangeCauseAnnotation)
	}
	return equal(compared(a), compared(b))
}

func hasSameLastApplied(a, b kube.Object) bool {
	return a.WithoutProvenance().Annotation(kube.LastAppliedAnnotation) ==
		b.WithoutProvenance().Annotation(kube.LastAppliedAnnotation)
}

// hasSameContent reports whether a live object is a copy of a stored object that nobody has edited or applied since.
func hasSameContent(stored, live kube.Object) bool {
	return hasSameLastApplied(stored, live) &&
		diff.Edits(stored, nil, stored, live).WithoutAdditions(stored.LastApplied()).IsEmpty()
}

// manifest returns the rollout's manifest, or nil if there is none in the API version of the stored objects.
func (c Change) manifest() kube.Object {
	if m := decode(c.Intent.Manifest); m.StringField("apiVersion") == c.after.StringField("apiVersion") {
		return m
	}
	return nil
}

// findEdits names what someone has edited since the rollout, or returns "".
func (c Change) findEdits(live kube.Object) string {
	manifest := c.manifest()
	if manifest == nil {
		manifest = c.after.LastApplied()
	}
	if manifest == nil && c.before.UID() != c.after.UID() { // The rollout wrote every field of a new object.
		manifest = c.after
	}
	switch edits := diff.Edits(manifest, c.before, c.after, live); {
	case !edits.IsEmpty():
		return edits.Summary()
	case !hasSameLastApplied(c.after, live) && (c.before == nil || !hasSameLastApplied(c.before, live)):
		return "another manifest was applied"
	}
	return ""
}

// IsSameObject reports whether a and b are both nil, or have the same UID and no difference that is a change.
func IsSameObject(a, b kube.Object) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return a.UID() == b.UID() && hasSameFields(a, b)
}

// mergePatch returns the JSON merge patch (RFC 7386) that turns from into to.
func mergePatch(from, to kube.Object) kube.Object {
	patch := kube.Object{}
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

// replicasOf returns spec.replicas, or -1 if the object has no such field.
func replicasOf(o kube.Object) int64 {
	if replicas, found := o.NestedObject("spec").LookupInt("replicas"); found {
		return replicas
	}
	return -1
}

func hasController(o kube.Object) bool {
	return slices.ContainsFunc(o.Owners(), func(owner kube.Object) bool { return owner["controller"] == true })
}

func isOwnedBy(o, owner kube.Object) bool {
	return slices.ContainsFunc(o.Owners(), func(ref kube.Object) bool { return ref.StringField("uid") == owner.UID() })
}

// creationTime returns the zero time if an object has no valid timestamp, so that the object counts as old.
func creationTime(o kube.Object) time.Time {
	created, _ := time.Parse(time.RFC3339, o.NestedObject("metadata").StringField("creationTimestamp"))
	return created
}

// hasKind is like kube.Ref.HasKind, but also accepts kinds for which Clouddriver has no fixed spelling.
func hasKind(ref kube.Ref, kinds ...string) bool {
	actual := kube.NormalizeKind(ref.Kind)
	return slices.ContainsFunc(kinds, func(kind string) bool {
		return strings.EqualFold(actual, kube.NormalizeKind(kind))
	})
}
