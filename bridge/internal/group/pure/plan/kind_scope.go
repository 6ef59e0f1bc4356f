package plan

import (
	"slices"
	"strings"
)

// namespacedKinds lists the kinds in builtinKinds whose objects are in a namespace, in lowercase.
const namespacedKinds = "configmap controllerrevision cronjob csistoragecapacity daemonset deployment endpoints " +
	"endpointslice event horizontalpodautoscaler ingress job lease limitrange networkpolicy persistentvolumeclaim " +
	"pod poddisruptionbudget podpreset podtemplate replicaset replicationcontroller resourceclaim " +
	"resourceclaimtemplate resourcequota role rolebinding secret service serviceaccount statefulset"

// IsNamespacedBuiltin reports whether k certainly names a kind of Kubernetes whose objects are in a namespace.
func (k KindName) IsNamespacedBuiltin() bool {
	return slices.Contains(strings.Fields(namespacedKinds), k.exactBuiltinName())
}

// IsNamespaceKind reports whether k certainly names the kind Namespace.
func (k KindName) IsNamespaceKind() bool { return k.exactBuiltinName() == "namespace" }

// HasGroup reports whether k includes an API group.
func (k KindName) HasGroup() bool { return k.group != "" }

// exactBuiltinName returns the singular name of the kind of Kubernetes that k names, or "". A version without a group,
// as in "roles.v1beta1.", can select a custom kind of the same name.
func (k KindName) exactBuiltinName() string {
	if !k.IsBuiltin() || k.group == "" && k.qualifier != "" && k.qualifier != "v1." {
		return ""
	}
	return builtinKindsByName[k.name].name
}
