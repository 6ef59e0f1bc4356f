package rollback

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
)

// This file decides from an object alone whether a rollback may delete it.

// maxClockSkew is the allowed difference between a cluster's timestamp, which has whole seconds, and the journal's.
const maxClockSkew = 2 * time.Second

// Period is the time during which a rollout ran, by the journal's clock.
type Period struct{ Start, End time.Time }

// startsAfter reports whether an object may be older than the period.
func (p Period) startsAfter(o plan.Object) bool {
	return creationTime(o).Before(p.Start.Add(-maxClockSkew))
}

// isCreatedByRollout reports whether the rollout created a live object that has the rollout's content. A read before
// the change is not enough: someone may have created the object since, and agents of 0.2.0 report an object as absent
// when discovery fails. If the API server's answer was not recorded, the object must date from the rollout.
func (c Change) isCreatedByRollout(live plan.Object) bool {
	if c.wasCreated != nil {
		return *c.wasCreated
	}
	return !c.period.startsAfter(live) && (c.outcomeKnown || !creationTime(live).After(c.period.End.Add(maxClockSkew)))
}

// reasonNotToDelete returns why a live object with the rollout's content must not be deleted, or "".
func (c Change) reasonNotToDelete(live plan.Object) string {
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
func hasKnownDeletionEffects(ref plan.Ref) bool {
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
func hasUnknownFinalizers(o plan.Object) bool {
	finalizers, _ := o.NestedObject("metadata")["finalizers"].([]any)
	return slices.ContainsFunc(finalizers, func(name any) bool {
		return name != "service.kubernetes.io/load-balancer-cleanup"
	})
}

// hasEphemeralClaims reports whether a pod, or each pod of a workload, owns volume claims.
func hasEphemeralClaims(o plan.Object) bool {
	volumes := slices.Concat(o.NestedObject("spec").ListField("volumes"),
		o.NestedObject("spec", "template", "spec").ListField("volumes"))
	return slices.ContainsFunc(volumes, func(volume plan.Object) bool { return volume["ephemeral"] != nil })
}

// AddedOwners returns the owners that a decision gives back to an object. If they no longer exist, the garbage
// collector deletes the object as soon as it is restored.
func (c Change) AddedOwners(d Decision, live plan.Object) (owners []Identity) {
	for _, owner := range d.Target.Owners() {
		if !slices.ContainsFunc(live.Owners(), func(o plan.Object) bool { return o["uid"] == owner["uid"] }) {
			owners = append(owners, Identity{UID: owner.StringField("uid"),
				Ref: plan.Ref{Kind: owner.Ref().Kind, Namespace: c.Ref.Namespace, Name: owner.StringField("name")}})
		}
	}
	return owners
}
