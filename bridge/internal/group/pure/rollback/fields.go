package rollback

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file reads single fields of objects.

func uidOf(o plan.Object) string { return o.NestedObject("metadata").StringField("uid") }

// ResourceVersion returns the resourceVersion of an object, or "" if the object is nil.
func ResourceVersion(o plan.Object) string {
	return o.NestedObject("metadata").StringField("resourceVersion")
}

func isTerminating(o plan.Object) bool { return o.NestedObject("metadata")["deletionTimestamp"] != nil }

// replicasOf returns spec.replicas, or -1 if the object has no such field.
func replicasOf(o plan.Object) int64 {
	if replicas, found := o.NestedObject("spec").LookupInt("replicas"); found {
		return replicas
	}
	return -1
}

func ownersOf(o plan.Object) []plan.Object {
	return o.NestedObject("metadata").ListField("ownerReferences")
}

func hasController(o plan.Object) bool {
	return slices.ContainsFunc(ownersOf(o), func(owner plan.Object) bool { return owner["controller"] == true })
}

func isOwnedBy(o, owner plan.Object) bool {
	return slices.ContainsFunc(ownersOf(o), func(ref plan.Object) bool {
		return ref.StringField("uid") == uidOf(owner)
	})
}

func hasCondition(o plan.Object, name string) bool {
	return slices.ContainsFunc(o.NestedObject("status").ListField("conditions"), func(condition plan.Object) bool {
		return condition.StringField("type") == name && condition.StringField("status") == "True"
	})
}

// creationTime returns the zero time if an object has no valid timestamp, so that the object counts as old.
func creationTime(o plan.Object) time.Time {
	created, _ := time.Parse(time.RFC3339, o.NestedObject("metadata").StringField("creationTimestamp"))
	return created
}

// hasKind is like plan.Ref.HasKind, but also accepts kinds for which Clouddriver has no fixed spelling.
func hasKind(ref plan.Ref, kinds ...string) bool {
	actual := plan.NormalizeKind(ref.Kind)
	return slices.ContainsFunc(kinds, func(kind string) bool {
		return strings.EqualFold(actual, plan.NormalizeKind(kind))
	})
}
