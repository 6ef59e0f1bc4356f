package rollback

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file finds the workloads that use an object.

// IsUsedByPods reports whether the object is of a kind that pods need in order to start.
func (c Change) IsUsedByPods() bool { return c.Ref.HasKind("configMap", "secret", "serviceAccount") }

// UserKinds returns the kinds that must be searched with Uses before the object is removed.
func (c Change) UserKinds() []string {
	if c.IsUsedByPods() && c.IsCreation() {
		return []string{"deployment", "statefulSet", "daemonSet", "replicaSet", "cronJob", "job", "pod"}
	}
	return nil
}

// Uses reports whether a workload needs a ConfigMap, a Secret or a ServiceAccount.
func Uses(workload plan.Object, ref plan.Ref) bool {
	return !workload.IsTerminating() && canStartPods(workload) && refersTo(workload["spec"], "", ref)
}

// canStartPods reports whether a workload may still start pods or containers. It is false for an object that follows
// the template of a built-in controller, because that controller is checked instead. The pods and the ReplicaSets of a
// custom resource stand in for that resource, whose kind is not known.
func canStartPods(o plan.Object) bool {
	hasBuiltInController := slices.ContainsFunc(o.Owners(), func(owner plan.Object) bool {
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
		return !o.HasCondition("Complete") && !o.HasCondition("Failed")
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
