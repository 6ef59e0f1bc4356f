package history

import (
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file defines which objects Kubernetes deletes together with a Namespace or a CRD.

const crdKind = "customResourceDefinition"

// Containers returns the Namespace and the CRD whose deletion also deletes the object. The name of the CRD has the
// conventional plural of the object's kind.
func (o Object) Containers() (containers []kube.Ref) {
	kind := kube.ParseKindName(o.Kind)
	if !kind.IsBuiltin() {
		name, group, _ := strings.Cut(strings.ToLower(o.Kind), ".")
		containers = append(containers, kube.Ref{Kind: crdKind, Name: kube.Plural(name) + "." + group})
	}
	isClusterScoped := kind.IsBuiltin() && !kind.IsNamespacedBuiltin()
	if !isClusterScoped && !o.isClusterScoped {
		containers = append(containers, kube.Ref{Kind: "namespace", Name: o.namespace()})
	}
	return containers
}

// findContainerKey returns the key of a Namespace or a CRD with which the event deletes an object, or may delete it.
func (e *Event) findContainerKey(o Object) (key string, isAmbiguous, found bool) {
	if e.Action != Delete {
		return "", false, false
	}
	for _, container := range o.Containers() {
		for _, key := range e.planKeys[container.Name] {
			if RefOf(key).HasKind(container.Kind) {
				return key, false, true
			}
		}
	}
	if e.Details != nil {
		return "", false, false // An event with details has a complete write set.
	}

	for _, container := range o.Containers() {
		for key := range e.WriteSet {
			if mayNameContainer(RefOf(key), container) {
				return key, true, true
			}
		}
	}
	return "", false, false
}

// mayNameContainer reports whether a deleted object can be a container of another name: its name was not recorded, or
// it is a CRD of the same API group, whose plural can be any word.
func mayNameContainer(deleted, container kube.Ref) bool {
	if !deleted.HasKind(container.Kind) {
		return false
	}
	if deleted.Name == "" {
		return true
	}
	_, deletedGroup, _ := strings.Cut(deleted.Name, ".")
	_, group, _ := strings.Cut(container.Name, ".")
	return container.Kind == crdKind && deletedGroup == group
}
