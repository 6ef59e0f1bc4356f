package rollback

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/plan"
)

// This file has the decisions that depend on other objects in the namespace.

// IsUsedByPods reports whether the object is of a kind that pods need in order to start.
func (c Change) IsUsedByPods() bool { return c.Ref.HasKind("configMap", "secret", "serviceAccount") }

// DependentKinds returns the kinds that must be listed in the object's namespace before the object is deleted.
func (c Change) DependentKinds() []string {
	switch {
	case c.IsUsedByPods() && c.IsCreation():
		return []string{"deployment", "statefulSet", "daemonSet", "replicaSet", "cronJob", "job", "pod"}
	case c.Ref.HasKind("statefulSet") || !c.Ref.IsNativeKind():
		return []string{"persistentVolumeClaim", "statefulSet"}
	}
	return nil
}

// ReasonToKeep returns why a live object must not be deleted, or "" if it may be. others are the objects of the kinds
// that DependentKinds returned.
func ReasonToKeep(live plan.Object, others []plan.Object) string {
	for _, o := range others {
		switch {
		case isTerminating(o):
		case isOwnedBy(o, live) && (holdsData(o.Ref()) || deletesClaims(o, "whenDeleted")):
			return "deleting it would also delete " + o.Ref().String() + " and its data"
		case canStartPods(o) && refersTo(o["spec"], "", live.Ref()):
			return o.Ref().String() + " uses it"
		}
	}
	return ""
}

// canStartPods reports whether a workload may still start pods or containers. It is false for an object that follows
// the template of a built-in controller, because that controller is checked instead. The pods and the ReplicaSets of a
// custom resource stand in for that resource, whose kind is not known.
func canStartPods(o plan.Object) bool {
	hasBuiltInController := slices.ContainsFunc(ownersOf(o), func(owner plan.Object) bool {
		group, _, _ := strings.Cut(owner.StringField("apiVersion"), "/")
		return owner["controller"] == true && slices.Contains([]string{"", "apps", "batch"}, group) &&
			plan.Ref{Kind: owner.StringField("kind")}.IsWorkload()
	})
	switch ref, phase := o.Ref(), o.NestedObject("status").StringField("phase"); {
	case ref.HasKind("pod"):
		return !hasBuiltInController && phase != "Succeeded" && phase != "Failed"
	case ref.HasKind("replicaSet"):
		return !hasBuiltInController && (!hasController(o) || replicasOf(o) != 0)
	case ref.HasKind("job"):
		return !hasCondition(o, "Complete") && !hasCondition(o, "Failed")
	}
	return true
}

// refersTo reports whether a part of a workload's spec names a ConfigMap, a Secret or a ServiceAccount. field is the
// name of the field that has the value.
func refersTo(value any, field string, ref plan.Ref) bool {
	switch value := value.(type) {
	case []any:
		return slices.ContainsFunc(value, func(item any) bool { return refersTo(item, field, ref) })
	case map[string]any:
		for name, nested := range value {
			if name == "name" { // The enclosing field determines the kind, as in configMapKeyRef.name.
				name = field
			}
			if refersTo(nested, name, ref) {
				return true
			}
		}
	case string:
		return value == ref.Name && strings.Contains(strings.ToLower(field),
			strings.ToLower(plan.NormalizeKind(ref.Kind)))
	}
	return false
}
