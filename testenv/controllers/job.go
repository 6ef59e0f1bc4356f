package controllers

import (
	"math"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

var jobKind = batchv1.SchemeGroupVersion.WithKind("Job")

// planJob runs pods until enough have succeeded or too many have failed. A failed pod is replaced immediately, without
// the backoff of a real cluster.
func planJob(job *batchv1.Job, owned, orphans []*corev1.Pod, now time.Time) (p plan) {
	if condition := finishedCondition(job); condition != nil {
		deleteAfterTTL(&p, job, condition.LastTransitionTime.Time, now)
		return p
	}
	pods := claimObjects(&p, job, jobKind, job.Spec.Selector, owned, orphans)
	if len(p.changes) > 0 || job.DeletionTimestamp != nil {
		return p
	}
	after := job.DeepCopy()
	status := &after.Status
	status.Active, status.Succeeded, status.Failed, status.Ready, status.Terminating = 0, 0, 0, new(int32), new(int32)
	status.UncountedTerminatedPods = &batchv1.UncountedTerminatedPods{}
	var active []*corev1.Pod
	for _, pod := range pods {
		switch {
		case pod.Status.Phase == corev1.PodSucceeded:
			status.Succeeded++
		case pod.Status.Phase == corev1.PodFailed:
			status.Failed++
		case pod.DeletionTimestamp != nil:
			*status.Terminating++
		default:
			active = append(active, pod)
			*status.Ready += oneIf(readySince(pod) != nil)
		}
	}
	if status.StartTime == nil && !isSuspended(job) {
		status.StartTime = &metav1.Time{Time: now}
	}
	desired := ptr.Deref(job.Spec.Parallelism, 1)
	remaining := int32(math.MaxInt32) // Without completions, the job ends once a pod succeeds.
	if job.Spec.Completions != nil {
		remaining = *job.Spec.Completions - status.Succeeded
	} else if status.Succeeded > 0 {
		remaining = 0
		desired = int32(len(active))
	}
	switch {
	case isSuspended(job):
		desired = 0
		setJobCondition(status, batchv1.JobSuspended, "JobSuspended", "Job suspended", now)
	case status.Failed > ptr.Deref(job.Spec.BackoffLimit, 6):
		desired = 0
		finishJob(status, false, batchv1.JobReasonBackoffLimitExceeded, "Job has reached the specified backoff limit",
			now)
	case isPastDeadline(&p, after, now):
		desired = 0
		finishJob(status, false, batchv1.JobReasonDeadlineExceeded, "Job was active longer than specified deadline", now)
	case remaining <= 0 && len(active) == 0:
		desired = 0
		finishJob(status, true, batchv1.JobReasonCompletionsReached, "Reached expected number of succeeded pods", now)
		status.CompletionTime = &metav1.Time{Time: now}
	default:
		desired = min(desired, max(remaining, 0))
	}
	slices.SortFunc(active, compareDeletionOrder)
	deletePods(&p, active[:max(0, len(active)-int(desired))])
	for range min(int(desired)-len(active), maxBurst) {
		p.add(create, newPodFromTemplate(job, jobKind, &job.Spec.Template))
	}
	status.Active = min(desired, int32(len(active)))
	if !isEqual(after, job) {
		p.add(updateStatus, after)
	}
	return p
}

func isSuspended(job *batchv1.Job) bool { return job.Spec.Suspend != nil && *job.Spec.Suspend }

// finishedCondition returns the Complete or Failed condition of job, or nil if the job has not finished.
func finishedCondition(job *batchv1.Job) *batchv1.JobCondition {
	for i, c := range job.Status.Conditions {
		if c.Status == corev1.ConditionTrue && (c.Type == batchv1.JobComplete || c.Type == batchv1.JobFailed) {
			return &job.Status.Conditions[i]
		}
	}
	return nil
}

// isPastDeadline reports whether job has exceeded its active deadline. If the deadline is still ahead, it requeues the
// job for that time.
func isPastDeadline(p *plan, job *batchv1.Job, now time.Time) bool {
	if job.Spec.ActiveDeadlineSeconds == nil || job.Status.StartTime == nil {
		return false
	}
	left := job.Status.StartTime.Add(time.Duration(*job.Spec.ActiveDeadlineSeconds) * time.Second).Sub(now)
	if left > 0 {
		p.requeueAfter(left)
	}
	return left <= 0
}

// deleteAfterTTL deletes a finished job once its TTL has expired.
func deleteAfterTTL(p *plan, job *batchv1.Job, end, now time.Time) {
	if job.Spec.TTLSecondsAfterFinished == nil || job.DeletionTimestamp != nil {
		return
	}
	if left := end.Add(time.Duration(*job.Spec.TTLSecondsAfterFinished) * time.Second).Sub(now); left > 0 {
		p.requeueAfter(left)
		return
	}
	p.add(remove, job)
}

// finishJob sets two conditions, as Kubernetes does: first that the outcome is certain, then that no pods remain.
func finishJob(status *batchv1.JobStatus, succeeded bool, reason, message string, now time.Time) {
	interim, terminal := batchv1.JobFailureTarget, batchv1.JobFailed
	if succeeded {
		interim, terminal = batchv1.JobSuccessCriteriaMet, batchv1.JobComplete
	}
	setJobCondition(status, interim, reason, message, now)
	setJobCondition(status, terminal, reason, message, now)
}

func setJobCondition(status *batchv1.JobStatus, kind batchv1.JobConditionType, reason, message string, now time.Time) {
	if slices.ContainsFunc(status.Conditions, func(c batchv1.JobCondition) bool { return c.Type == kind }) {
		return
	}
	at := metav1.NewTime(now)
	status.Conditions = append(status.Conditions, batchv1.JobCondition{
		Type: kind, Status: corev1.ConditionTrue, Reason: reason, Message: message,
		LastProbeTime: at, LastTransitionTime: at,
	})
}
