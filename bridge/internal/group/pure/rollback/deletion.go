package rollback

import (
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
)

// This file decides whether a rollback may delete an object: who created it, what goes with it, and who needs it.

// maxClockSkew is the allowed difference between a cluster's timestamp, which has whole seconds, and the journal's.
const maxClockSkew = 2 * time.Second

// Period is the time during which a rollout ran, by the journal's clock.
type Period struct{ Start, End time.Time }

// startsAfter reports whether an object may be older than the period.
func (p Period) startsAfter(o kube.Object) bool {
	return creationTime(o).Before(p.Start.Add(-maxClockSkew))
}

// isCreatedByRollout reports whether the rollout created a live object that has the rollout's content. A read before
// the change is not enough: someone may have created the object since, and agents of 0.2.0 report an object as absent
// when discovery fails. If the API server's answer was not recorded, the object must date from the rollout.
func (c Change) isCreatedByRollout(live kube.Object) bool {
	if c.wasCreated != nil {
		return *c.wasCreated
	}
	return !c.period.startsAfter(live) && (c.outcomeKnown || !creationTime(live).After(c.period.End.Add(maxClockSkew)))
}

// reasonNotToDelete returns why a live object with the rollout's content must not be deleted, or "".
func (c Change) reasonNotToDelete(live kube.Object) string {
	switch {
	case deletesClaims(live, "whenDeleted") || hasEphemeralClaims(live):
		return reasonClaims
	case len(live.NestedObject("data")) > len(c.after.NestedObject("data")) ||
		len(live.NestedObject("binaryData")) > len(c.after.NestedObject("binaryData")):
		return "someone else has added data to it"
	case hasUnknownFinalizers(live):
		return reasonFinalizers
	case !hasKnownDeletionEffects(live.Ref()):
		return "the effects of deleting this kind are unknown"
	case !c.isCreatedByRollout(live):
		return "its creation time is outside the rollout, so someone else may have created it"
	}
	return ""
}

// hasKnownDeletionEffects reports whether Cascade finds everything that Kubernetes deletes with an object of this kind.
// An operator can delete anything in response to the deletion of a custom resource, even without a finalizer.
func hasKnownDeletionEffects(ref kube.Ref) bool {
	return ref.IsController() || hasKind(ref, "pod", "cronJob", "configMap", "secret", "serviceAccount", "service",
		"ingress", "IngressClass.networking.k8s.io", "networkPolicy", "horizontalPodAutoscaler", "podDisruptionBudget",
		"role", "roleBinding", "clusterRole", "clusterRoleBinding", "limitRange", "resourceQuota", "storageClass",
		"PriorityClass.scheduling.k8s.io", "RuntimeClass.node.k8s.io", "apiService",
		"mutatingWebhookConfiguration", "validatingWebhookConfiguration",
		"ValidatingAdmissionPolicy.admissionregistration.k8s.io",
		"ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io")
}

// hasUnknownFinalizers reports whether a controller may delete something else with an object, such as a database. The
// finalizer of Kubernetes' service controller only releases the load balancer of its Service.
func hasUnknownFinalizers(o kube.Object) bool {
	finalizers, _ := o.NestedObject("metadata")["finalizers"].([]any)
	return slices.ContainsFunc(finalizers, func(name any) bool {
		return name != "service.kubernetes.io/load-balancer-cleanup"
	})
}

// hasEphemeralClaims reports whether a pod, or each pod of a workload, owns volume claims.
func hasEphemeralClaims(o kube.Object) bool {
	volumes := slices.Concat(o.NestedObject("spec").ListField("volumes"),
		o.NestedObject("spec", "template", "spec").ListField("volumes"))
	return slices.ContainsFunc(volumes, func(volume kube.Object) bool { return volume["ephemeral"] != nil })
}

// AddedOwners returns the owners that a decision gives back to an object. If they no longer exist, the garbage
// collector deletes the object as soon as it is restored.
func (c Change) AddedOwners(d Decision, live kube.Object) (owners []Identity) {
	for _, owner := range d.Target.Owners() {
		if !slices.ContainsFunc(live.Owners(), func(o kube.Object) bool { return o["uid"] == owner["uid"] }) {
			owners = append(owners, Identity{UID: owner.StringField("uid"),
				Ref: kube.Ref{Kind: owner.Ref().Kind, Namespace: c.Ref.Namespace, Name: owner.StringField("name")}})
		}
	}
	return owners
}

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
func Uses(workload kube.Object, ref kube.Ref) bool {
	return !workload.IsTerminating() && canStartPods(workload) && refersTo(workload["spec"], "", ref)
}

// canStartPods reports whether a workload may still start pods or containers. It is false for an object that follows
// the template of a built-in controller, because that controller is checked instead. The pods and the ReplicaSets of a
// custom resource stand in for that resource, whose kind is not known.
func canStartPods(o kube.Object) bool {
	hasBuiltInController := slices.ContainsFunc(o.Owners(), func(owner kube.Object) bool {
		group, _, _ := strings.Cut(owner.StringField("apiVersion"), "/")
		return owner["controller"] == true && slices.Contains([]string{"", "apps", "batch"}, group) &&
			kube.Ref{Kind: owner.StringField("kind")}.IsWorkload()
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
func refersTo(value any, field string, ref kube.Ref) bool {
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
			strings.ToLower(kube.NormalizeKind(ref.Kind)))
	}
	return false
}

// Calls reports whether requests to the API server fail while o exists and a Service does not.
func Calls(o kube.Object, service kube.Ref) bool {
	clients := []kube.Object{o.NestedObject("spec"), o.NestedObject("spec", "conversion", "webhook", "clientConfig")}
	for _, webhook := range o.ListField("webhooks") {
		if webhook["failurePolicy"] != "Ignore" {
			clients = append(clients, webhook.NestedObject("clientConfig"))
		}
	}
	return slices.ContainsFunc(clients, func(client kube.Object) bool {
		called := client.NestedObject("service")
		return called["name"] == service.Name && called["namespace"] == service.Namespace
	})
}
