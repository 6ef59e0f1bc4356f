// Package scaling decides whether a controller or a person has set the replicas of an object. Rollouts and drift checks
// share that decision, so a scale that is not drift never stops a rollout.
//
// The field manager is not enough. Autoscalers and people both write to the scale subresource, where zero replicas are
// an omitted field that need not have a manager. The package therefore asks whether a controller would have chosen the
// replicas.
package scaling

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
)

// kedaLabel marks the autoscalers that KEDA creates. Its value is the name of their ScaledObject.
const kedaLabel = "scaledobject.keda.sh/name"

// Inspector inspects the controllers of one member. It caches the autoscalers of the last namespace, and is not safe
// for concurrent use.
type Inspector struct {
	Member string
	// List calls visit for each object of a kind in a namespace.
	List func(kind, namespace string, visit func(kube.Object)) member.Result

	namespace string
	// autoscalers is indexed by targetKey. It is nil until a list has succeeded.
	autoscalers map[string]autoscaler
}

// autoscaler describes the HorizontalPodAutoscalers of one target.
type autoscaler struct {
	hasZeroMinimum bool
	// scaledObject is the name of the ScaledObject from which KEDA has created the autoscaler, or "".
	scaledObject string
}

// IsAutomatic reports whether a controller owns the replicas of a live object, which must have its managed fields.
func (in *Inspector) IsAutomatic(live kube.Object) (bool, member.Result) {
	manager := diff.ReplicasManager(live)
	isManual := strings.HasPrefix(manager, "kubectl")
	if isManual && readiness.IsScaledToZero(live) {
		return false, member.Success(in.Member) // A person has stopped the workload.
	}

	isAutoscaled, a := in.isAutoscaled(live)
	managerDecides := isManual || manager == "kube-controller-manager"
	if a.FailedWith("Forbidden") && managerDecides {
		return !isManual, member.Success(in.Member)
	}
	if isAutoscaled || isManual || !a.OK() {
		return isAutoscaled, a
	}
	return in.isScaledByTemplateUser(live)
}

// isAutoscaled reports whether an object has an autoscaler that can choose its current replicas. An ordinary autoscaler
// never scales to zero, and it stops if someone else does.
func (in *Inspector) isAutoscaled(live kube.Object) (bool, member.Result) {
	a := in.loadAutoscalers(live.Ref().Namespace)
	if !a.OK() {
		return false, a
	}
	found, isTarget := in.autoscalers[targetKey(live.StringField("kind"), live.Ref().Name)]
	if !isTarget {
		return false, a
	}
	if !readiness.IsScaledToZero(live) || found.hasZeroMinimum {
		return true, a
	}
	if found.scaledObject == "" {
		return false, a
	}
	return in.kedaMayWantZero(live.Ref().Namespace, found.scaledObject)
}

// kedaMayWantZero reports whether KEDA may have scaled the target of a ScaledObject to zero. KEDA does so itself,
// regardless of the minimum of its autoscaler. Only a ScaledObject that the account can read shows otherwise.
func (in *Inspector) kedaMayWantZero(namespace, name string) (bool, member.Result) {
	mayWantZero := true
	a := in.listIfAvailable("ScaledObject.keda.sh", namespace, func(scaledObject kube.Object) {
		if scaledObject.Ref().Name == name {
			mayWantZero = allowsZero(scaledObject) && !scaledObject.HasCondition("Active")
		}
	})
	return mayWantZero && a.OK(), a
}

// allowsZero reports whether a ScaledObject has no replicas while its triggers are inactive.
func allowsZero(scaledObject kube.Object) bool {
	spec := scaledObject.NestedObject("spec")
	if spec["idleReplicaCount"] != nil {
		return spec.IntField("idleReplicaCount") == 0
	}
	return spec.IntField("minReplicaCount") == 0
}

// isScaledByTemplateUser reports whether a resource that runs the object's pod template also sets its replicas, as an
// Argo Rollout with workloadRef.scaleDown does.
func (in *Inspector) isScaledByTemplateUser(live kube.Object) (bool, member.Result) {
	isScaled := false
	a := in.listIfAvailable(readiness.TemplateUserKind, live.Ref().Namespace, func(user kube.Object) {
		if readiness.ScalesTemplateSource(user, live) {
			isScaled = true
		}
	})
	return isScaled, a
}

// listIfAvailable lists a custom kind, which most clusters lack and most accounts are not permitted to list.
func (in *Inspector) listIfAvailable(kind, namespace string, visit func(kube.Object)) member.Result {
	a := in.List(kind, namespace, visit)
	if a.IsNotFound() || a.FailedWith("Forbidden") {
		return member.Success(in.Member)
	}
	return a
}

func (in *Inspector) loadAutoscalers(namespace string) member.Result {
	if in.autoscalers != nil && in.namespace == namespace {
		return member.Success(in.Member)
	}

	autoscalers := map[string]autoscaler{}
	a := in.List("horizontalpodautoscalers.autoscaling", namespace, func(o kube.Object) {
		spec := o.NestedObject("spec")
		target := spec.NestedObject("scaleTargetRef")
		key := targetKey(target.StringField("kind"), target.StringField("name"))
		merged := autoscalers[key]
		if fmt.Sprint(spec["minReplicas"]) == "0" {
			merged.hasZeroMinimum = true
		}
		if name := o.Labels()[kedaLabel]; name != "" {
			merged.scaledObject = name
		}
		autoscalers[key] = merged
	})
	if a.OK() {
		in.namespace = namespace
		in.autoscalers = autoscalers
	}
	return a
}

func targetKey(kind, name string) string { return strings.ToLower(kind) + "/" + name }
