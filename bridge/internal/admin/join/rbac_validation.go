package join

import (
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

func (r *RBACValues) validate(path *field.Path) field.ErrorList {
	problems := checkChoice(path.Child("level"), r.Level, valuesRBACLevels()...)
	for i, namespace := range r.Namespaces {
		switch at := path.Child("namespaces").Index(i); {
		case len(validation.IsDNS1123Label(namespace)) > 0:
			problems = append(problems, field.Invalid(at, namespace,
				"must be the name of one namespace (lowercase letters, digits and '-'), without wildcards"))
		case slices.Index(r.Namespaces, namespace) < i:
			problems = append(problems, field.Duplicate(at, namespace))
		}
	}
	for i, rule := range r.ExtraRules {
		switch at, hasURLs := path.Child("extraRules").Index(i), len(rule.NonResourceURLs) > 0; {
		case hasURLs && len(r.Namespaces) > 0:
			problems = append(problems, field.Forbidden(at, "nonResourceURLs cannot be combined with rbac.namespaces"))
		case len(rule.Verbs) == 0 || !hasURLs && (len(rule.APIGroups) == 0 || len(rule.Resources) == 0):
			problems = append(problems, field.Required(at, `set apiGroups ("" is the core group), resources and verbs`))
		default:
			problems = append(problems, r.validateRule(at, rule)...)
		}
	}
	return problems
}

// validateRule finds the entries that the API server accepts, but that grant nothing.
func (r *RBACValues) validateRule(path *field.Path, rule rbacv1.PolicyRule) (problems field.ErrorList) {
	reject := func(name string, values []string, fix string, isWrong func(string) bool) {
		if i := slices.IndexFunc(values, isWrong); i >= 0 {
			problems = append(problems, field.Invalid(path.Child(name).Index(i), values[i], fix))
		}
	}
	reject("apiGroups", rule.APIGroups, `omit the version ("" is the core group)`,
		func(group string) bool { return group == "v1" || strings.Contains(group, "/") })
	reject("resources", rule.Resources, `use the lowercase plural that "kubectl api-resources" lists`,
		func(resource string) bool { return resource != strings.ToLower(resource) })
	reject("verbs", rule.Verbs, "use get, list, watch, create, update, patch or delete", func(verb string) bool {
		return verb != strings.ToLower(verb) || slices.Contains([]string{"apply", "replace", "read", "write"}, verb)
	})
	if len(r.Namespaces) > 0 {
		reject("resources", rule.Resources, "a Role cannot grant this; remove the rule or rbac.namespaces",
			func(resource string) bool { return needsClusterRole(rule, resource) })
	}
	return problems
}

// needsClusterRole recognizes the common cluster-scoped resources. A Role can grant access to its own Namespace, and
// can let a RoleBinding refer to a ClusterRole.
func needsClusterRole(rule rbacv1.PolicyRule, resource string) bool {
	return slices.Contains(rule.Verbs, "create") && slices.Contains([]string{"namespaces", "clusterroles",
		"clusterrolebindings", "customresourcedefinitions", "persistentvolumes", "storageclasses", "priorityclasses",
		"mutatingwebhookconfigurations", "validatingwebhookconfigurations"}, resource)
}
