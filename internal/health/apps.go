package health

import "k8s.io/utils/ptr"

// ProgressDeadlineExceeded is the reason of a failed Deployment's Progressing condition.
const ProgressDeadlineExceeded = "ProgressDeadlineExceeded"

// DefaultProgressDeadlineSeconds is the API server's default for a Deployment's spec.progressDeadlineSeconds.
const DefaultProgressDeadlineSeconds = 600

const (
	// reasonGenerationNotObserved names the component, because nothing else reports a controller manager that hangs.
	reasonGenerationNotObserved = "the controller has not observed the latest generation; " +
		"if this persists, check kube-controller-manager"
	strategyOnDelete = "OnDelete"
)

func checkDeployment(w *workload) Status {
	// Check the generation first, because the conditions may describe an older generation.
	if !w.generationObserved() {
		return progressingStatus(reasonGenerationNotObserved)
	}
	status := withReplicaFailure(w, checkDeploymentPods(w))
	switch {
	case w.condition("Progressing").Reason == ProgressDeadlineExceeded:
		return failedStatus("%s", joinDetails("progress deadline exceeded", status.Reason))
	case w.Spec.Paused && status.State != Healthy:
		return progressingStatus("Deployment is paused: %s", status.Reason)
	}
	return status
}

func checkDeploymentPods(w *workload) Status {
	s, desired := &w.Status, ptr.Deref(w.Spec.Replicas, 1)
	switch {
	case s.UpdatedReplicas < desired:
		return progressingPodsStatus(s.UpdatedReplicas, desired, "updated")
	case s.Replicas > s.UpdatedReplicas && s.AvailableReplicas < s.Replicas:
		// The controller keeps the old pods until the new ones are available.
		return progressingStatus("%d of %d pods are not available, and old pods remain", s.Replicas-s.AvailableReplicas,
			s.Replicas)
	case s.Replicas > s.UpdatedReplicas:
		return progressingStatus("%d of %d pods still run an old version", s.Replicas-s.UpdatedReplicas, s.Replicas)
	case s.ReadyReplicas < desired:
		return progressingPodsStatus(s.ReadyReplicas, desired, "ready")
	case s.AvailableReplicas < desired:
		return progressingPodsStatus(s.AvailableReplicas, desired, "available")
	case w.condition("Available").Status == "False":
		return progressingStatus("Deployment does not have minimum availability")
	}
	return healthyStatus()
}

func checkReplicaSet(w *workload) Status {
	s, desired := &w.Status, ptr.Deref(w.Spec.Replicas, 1)
	switch {
	case !w.generationObserved():
		return progressingStatus(reasonGenerationNotObserved)
	case s.ReadyReplicas < desired:
		return withReplicaFailure(w, progressingPodsStatus(s.ReadyReplicas, desired, "ready"))
	case s.AvailableReplicas < desired:
		return progressingPodsStatus(s.AvailableReplicas, desired, "available")
	case s.FullyLabeledReplicas < desired:
		return progressingPodsStatus(s.FullyLabeledReplicas, desired, "fully labeled")
	}
	return healthyStatus()
}

func checkStatefulSet(w *workload) Status {
	s, desired, strategy := &w.Status, ptr.Deref(w.Spec.Replicas, 1), w.Spec.UpdateStrategy
	switch {
	case !w.generationObserved():
		return progressingStatus(reasonGenerationNotObserved)
	case strategy.Type == strategyOnDelete:
		// With OnDelete, the controller does not replace pods, so pod readiness is unrelated to the update.
		return healthyStatus()
	case s.ReadyReplicas < desired || s.Replicas < desired:
		return progressingPodsStatus(min(s.ReadyReplicas, s.Replicas), desired, "ready")
	case w.Spec.MinReadySeconds > 0 && s.AvailableReplicas < desired:
		return progressingPodsStatus(s.AvailableReplicas, desired, "available")
	case strategy.RollingUpdate != nil && s.UpdatedReplicas > 0:
		// In a partitioned rolling update, pods with an ordinal below the partition keep the old revision, so wait only
		// for the others.
		if target := s.Replicas - strategy.RollingUpdate.Partition; s.UpdatedReplicas < target {
			return progressingPodsStatus(s.UpdatedReplicas, target, "updated")
		}
		return healthyStatus()
	case s.CurrentReplicas >= desired && s.CurrentRevision == s.UpdateRevision:
		return healthyStatus()
	case strategy.RollingUpdate != nil && desired > 0 && strategy.RollingUpdate.Partition >= desired:
		return progressingStatus("partition %d holds back the update of every pod", strategy.RollingUpdate.Partition)
	case s.UpdatedReplicas < desired:
		return progressingPodsStatus(s.UpdatedReplicas, desired, "updated")
	}
	return progressingStatus("revision %s is not current yet", s.UpdateRevision)
}

func checkDaemonSet(w *workload) Status {
	s, desired := &w.Status, w.Status.DesiredNumberScheduled
	switch {
	case !w.generationObserved():
		return progressingStatus(reasonGenerationNotObserved)
	case w.Spec.UpdateStrategy.Type == strategyOnDelete:
		// With OnDelete, the controller does not replace pods, so pod readiness is unrelated to the update.
		return healthyStatus()
	case s.CurrentNumberScheduled < desired:
		return progressingPodsStatus(s.CurrentNumberScheduled, desired, "scheduled")
	case s.UpdatedNumberScheduled < desired:
		return progressingPodsStatus(s.UpdatedNumberScheduled, desired, "updated")
	case s.NumberReady < desired:
		return progressingPodsStatus(s.NumberReady, desired, "ready")
	case s.NumberAvailable < desired:
		return progressingPodsStatus(s.NumberAvailable, desired, "available")
	}
	return healthyStatus()
}

func progressingPodsStatus(count, desired int64, state string) Status {
	return progressingStatus("%d of %d pods are %s", count, desired, state)
}

// withReplicaFailure appends the message of the ReplicaFailure condition, such as an exceeded quota, to a Progressing
// status. The status does not become Failed, because the controller keeps retrying.
func withReplicaFailure(w *workload, status Status) Status {
	if c := w.condition("ReplicaFailure"); c.Status == "True" && status.State == Progressing {
		return progressingStatus("%s", joinDetails(status.Reason, c.Message))
	}
	return status
}
