package diagnosis

import (
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// jobAttempts summarizes the pods of a Job.
type jobAttempts struct {
	hasRunningPod bool
	// lastSuccessAt is when the most recent successful pod finished.
	lastSuccessAt time.Time
}

func (a *jobAttempts) add(pod *corev1.Pod) {
	switch pod.Status.Phase {
	case corev1.PodRunning:
		a.hasRunningPod = true
	case corev1.PodSucceeded:
		a.lastSuccessAt = latest(a.lastSuccessAt, finishTime(pod))
	}
}

// adjustForJob returns the findings of a pod as they apply to its Job. For other kinds, it returns them unchanged.
func (s *Snapshot) adjustForJob(pod *corev1.Pod, findings []finding) []finding {
	job, isJob := s.workload.(*batchv1.Job)
	if !isJob || hasFailed(job) {
		return findings
	}
	failed := pod.Status.Phase == corev1.PodFailed
	if failed && (s.jobAttempts.hasRunningPod || !s.isUnresolvedFailure(pod)) {
		return nil
	}
	for i, f := range findings {
		// The Job's backoffLimit decides when exits are a failure, and a pod does not have to be ready to complete.
		findings[i].transient = f.transient || failed || f.isExit || f.causeType == linkv1.Cause_TYPE_PROBE_FAILURE
	}
	return findings
}

// isUnresolvedFailure reports whether a pod failed by itself, and no pod has succeeded since.
func (s *Snapshot) isUnresolvedFailure(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodFailed && finishTime(pod).After(s.jobAttempts.lastSuccessAt) &&
		podCondition(pod, corev1.DisruptionTarget).Status != corev1.ConditionTrue
}

func hasFailed(job *batchv1.Job) bool {
	return slices.ContainsFunc(job.Status.Conditions, func(c batchv1.JobCondition) bool {
		return (c.Type == batchv1.JobFailed || c.Type == batchv1.JobFailureTarget) && c.Status == corev1.ConditionTrue
	})
}

func finishTime(pod *corev1.Pod) time.Time {
	finished := pod.CreationTimestamp.Time
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if exit := c.State.Terminated; exit != nil {
			finished = latest(finished, exit.FinishedAt.Time)
		}
	}
	return finished
}
