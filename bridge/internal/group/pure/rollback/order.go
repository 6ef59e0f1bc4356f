package rollback

import "github.com/fairlead/fairlead/bridge/internal/base/kube"

// This file relates the changes of one member to each other.

// IsRemovedLast reports whether the object is removed only after the restored workloads are healthy. A created webhook,
// policy or autoscaler of an older workload is removed first instead, because it would reject or overwrite writes.
func (c Change) IsRemovedLast() bool {
	return c.IsCreation() && !c.Intercepts() && (c.scalesCreation || !hasKind(c.Ref, "horizontalPodAutoscaler"))
}

// MayNeed reports whether an object that was not rolled back may need the object of a later change. Each workload that
// can be removed is removed beside a kept one, so that as little of the release as possible keeps running.
func (o ObjectResult) MayNeed(c Change) bool {
	if o.KeepsRelease {
		return !c.IsLongRunning()
	}
	return o.IsProblem() && (o.State == Kept || !o.Ref.HasKind("pod"))
}

// Intercepts reports whether the object takes part in the API server's handling of other objects.
func (c Change) Intercepts() bool {
	return hasKind(c.Ref, "mutatingWebhookConfiguration", "validatingWebhookConfiguration", "apiService", "limitRange",
		"resourceQuota", "ValidatingAdmissionPolicy.admissionregistration.k8s.io",
		"ValidatingAdmissionPolicyBinding.admissionregistration.k8s.io")
}

// IsEssential reports whether the member's other objects must stay as they are unless this object is rolled back too.
// The previous version also works with a larger claim, a newer CRD or an unused ConfigMap.
func (c Change) IsEssential() bool {
	return !c.IsAlwaysKept() && !holdsData(c.Ref) && !c.Ref.IsJobOrPod() && (!c.IsCreation() || !c.IsUsedByPods())
}

// Defines reports whether the object is the CRD of another object.
func (c Change) Defines(other kube.Ref) bool { return c.before.Defines(other) }

// findCreatedAutoscalers returns the autoscalers that a rollout created, by the key of their target.
func findCreatedAutoscalers(entries []Entry) map[string]kube.Ref {
	autoscalers := map[string]kube.Ref{}
	for _, e := range entries {
		if len(e.Before) == 0 && hasKind(e.Ref, "horizontalPodAutoscaler") {
			target := decode(e.Intent.Manifest).NestedObject("spec", "scaleTargetRef")
			ref := kube.Ref{Kind: target.Ref().Kind, Namespace: e.Ref.Namespace, Name: target.StringField("name")}
			autoscalers[ref.Key()] = e.Ref
		}
	}
	return autoscalers
}

// RestoringReplicas returns a change that counts the live replicas as the rollout's, because its autoscaler set them.
func (c Change) RestoringReplicas(live kube.Object) Change {
	if c.after != nil && replicasOf(live) >= 0 {
		c.after = c.after.WithReplicas(replicasOf(live))
	}
	return c
}

// KeepingReplicas returns a change that leaves the live replicas as they are, because a later rollout set them.
func (c Change) KeepingReplicas(live kube.Object) Change {
	if c.before != nil && replicasOf(live) >= 0 {
		c.before = c.before.WithReplicas(replicasOf(live))
	}
	return c
}
