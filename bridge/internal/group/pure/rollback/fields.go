package rollback

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file reads single fields of objects.

// replicasOf returns spec.replicas, or -1 if the object has no such field.
func replicasOf(o plan.Object) int64 {
	if replicas, found := o.NestedObject("spec").LookupInt("replicas"); found {
		return replicas
	}
	return -1
}

func hasController(o plan.Object) bool {
	return slices.ContainsFunc(o.Owners(), func(owner plan.Object) bool { return owner["controller"] == true })
}

func isOwnedBy(o, owner plan.Object) bool {
	return slices.ContainsFunc(o.Owners(), func(ref plan.Object) bool { return ref.StringField("uid") == owner.UID() })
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
