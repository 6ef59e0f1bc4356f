package plan

// NeedsFingerprint reports whether the rollout records the fingerprint of a step's object after the change.
func NeedsFingerprint(step Step) bool {
	return !step.IsTrafficPatch && step.Op.GetDelete() == nil &&
		(step.Manifest != nil || !step.IsIdempotent() || step.Ref.IsWorkload() ||
			step.Ref.HasKind("configMap", "secret"))
}

// UsesSourceCapacity reports whether a step's manifest has Spinnaker's use-source-capacity strategy, with which each
// member keeps its own number of replicas.
func UsesSourceCapacity(step Step) bool {
	return step.Manifest.Annotation("strategy.spinnaker.io/use-source-capacity") == "true" &&
		step.Ref.HasKind("deployment", "replicaSet", "statefulSet")
}

// HasPodTemplate reports whether a custom resource runs pods from a template, as an Argo Rollout does.
func HasPodTemplate(o Object) bool {
	return o.NestedObject("spec", "template", "spec")["containers"] != nil ||
		o.NestedObject("spec", "workloadRef") != nil
}
