package diagnosis

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// nodeProvisionTimeout is the cluster autoscaler's default for how long it waits for a new node.
const nodeProvisionTimeout = 15 * time.Minute

// nodeDrainTimeout is how long a pod may wait for a cordoned node to return or to be replaced.
const nodeDrainTimeout = 10 * time.Minute

var (
	// nodeCountPattern matches the counts in "0/3 nodes are available: 1 Insufficient cpu, 2 Insufficient memory."
	nodeCountPattern    = regexp.MustCompile(`^0/\d+ nodes are available: (\d+ )?|, \d+ `)
	claimProblemPattern = regexp.MustCompile(`persistentvolumeclaim "[^"]+" (not found|is being deleted|bound to non-existent)`)
)

// schedulingFindings returns why a pod has no node.
func (s *Snapshot) schedulingFindings(pod *corev1.Pod, now time.Time) []finding {
	scheduled := podCondition(pod, corev1.PodScheduled)
	f := finding{causeType: linkv1.Cause_TYPE_UNSCHEDULABLE, since: scheduled.LastTransitionTime.Time, waiting: true}
	events, eventsKnown := s.events[pod.UID]
	switch {
	case scheduled.Reason == corev1.PodReasonSchedulingGated:
		f.message, f.transient = "waiting for its scheduling gates to be removed", true
	case scheduled.Reason == corev1.PodReasonUnschedulable && isClaimProblem(scheduled.Message):
		f.causeType, f.message = linkv1.Cause_TYPE_UNBOUND_CLAIM, describeSchedulerMessage(pod, scheduled.Message)
		if claims := s.pendingClaims(pod); len(claims) > 0 && !claimProblemPattern.MatchString(scheduled.Message) {
			f.message, f.since = describeClaim(pod, claims[0]), latest(f.since, claims[0].CreationTimestamp.Time)
			f.detail = s.events[claims[0].UID].withReason("ProvisioningFailed", "FailedBinding").newest().message
		} else if s.areClaimsBound(pod) {
			return nil // The scheduler has not retried yet.
		}
	default:
		if claim := s.provisioningFinding(pod, now); claim != nil {
			return []finding{*claim}
		}
		if scheduled.Reason != corev1.PodReasonUnschedulable {
			return nil
		}
		f.message = "cannot be scheduled: " + describeSchedulerMessage(pod, scheduled.Message)
		f.since = latest(f.since, claimWaitEndTime(events))
		waiting, waitEnd := autoscalerWaitStatus(events)
		switch {
		case waiting:
			f.message, f.transient = "waiting for a new node: "+describeSchedulerMessage(pod, scheduled.Message), true
		case pod.Status.NominatedNodeName != "":
			f.message, f.transient = "waiting for a nominated node, such as after a preemption", true
		case strings.Contains(scheduled.Message, "node(s) were unschedulable") && now.Sub(f.since) < nodeDrainTimeout:
			f.transient = true
		default:
			// Without the events, a wait for an autoscaler cannot be ruled out.
			f.since, f.transient = latest(f.since, waitEnd), !eventsKnown
		}
	}
	return []finding{f}
}

// autoscalerWaitStatus reports whether the cluster autoscaler or Karpenter is adding a node for a pod. If not, end is
// when the last such wait ended, or the zero time.
func autoscalerWaitStatus(events eventList) (waiting bool, end time.Time) {
	requested := events.withReason("TriggeredScaleUp", "Nominated").newest().lastSeenAt
	if requested.IsZero() {
		return false, time.Time{}
	}
	for _, e := range events {
		declined := e.reason == "NotTriggerScaleUp" || e.reason == "FailedScaleUp" ||
			e.reason == "FailedScheduling" && strings.HasPrefix(e.message, "Failed to schedule pod") // Karpenter
		switch {
		case !declined || !e.lastSeenAt.After(requested):
		case e.firstSeenAt.After(requested):
			end = earliest(end, e.firstSeenAt)
		default:
			// The series began before the request, so the time of its first occurrence after the request is unknown.
			end = earliest(end, earliest(e.lastSeenAt, requested.Add(nodeProvisionTimeout)))
		}
	}
	return end.IsZero(), end
}

// claimWaitEndTime returns when the scheduler stopped waiting for a pod's claims, or the zero time if it never waited.
// The PodScheduled condition keeps its time when only its message changes.
func claimWaitEndTime(events eventList) time.Time {
	failures := events.withReason("FailedScheduling")
	last := failures.filter(func(e event) bool { return isClaimProblem(e.message) }).newest().lastSeenAt
	if last.IsZero() {
		return last
	}
	return latest(last, failures.notBefore(last).filter(func(e event) bool {
		return !isClaimProblem(e.message)
	}).firstSeenAt())
}

func isClaimProblem(schedulerMessage string) bool {
	return strings.Contains(schedulerMessage, "unbound immediate PersistentVolumeClaims") ||
		claimProblemPattern.MatchString(schedulerMessage)
}

// describeSchedulerMessage returns the scheduler's reasons without node counts and without its notes on preemption.
func describeSchedulerMessage(pod *corev1.Pod, message string) string {
	for _, note := range []string{" no new claims to deallocate", " preemption: ", ". not found"} {
		message, _, _ = strings.Cut(message, note)
	}
	reasons := slices.DeleteFunc(nodeCountPattern.Split(strings.TrimRight(message, "., "), -1),
		func(reason string) bool { return reason == "" })
	slices.Sort(reasons)
	return strings.ReplaceAll(removeCredentialsAndIPs(strings.Join(reasons, ", ")), "-"+pod.Name+`"`, `-*"`)
}

// provisioningFinding reports a claim with the binding mode WaitForFirstConsumer whose volume cannot be provisioned.
// The scheduler waits ten minutes before it reports that. A claim that is only pending is normal in this mode.
func (s *Snapshot) provisioningFinding(pod *corev1.Pod, now time.Time) *finding {
	for _, claim := range s.pendingClaims(pod) {
		failures := s.events[claim.UID].withReason("ProvisioningFailed").notBefore(now.Add(-retryEventTTL))
		if len(failures) > 0 {
			detail := failures.newest().message
			return &finding{
				causeType: linkv1.Cause_TYPE_UNBOUND_CLAIM, message: describeClaim(pod, claim),
				since: failures.firstSeenAt(), waiting: true,
				// A CSI driver that is still creating the volume reports a timeout for each attempt.
				detail: detail, transient: strings.Contains(detail, "DeadlineExceeded"),
			}
		}
	}
	return nil
}

// describeClaim replaces the pod's name in the name of a claim from a template, so that the messages of all pods merge.
func describeClaim(pod *corev1.Pod, claim *corev1.PersistentVolumeClaim) string {
	name := claim.Name
	if prefix, found := strings.CutSuffix(name, "-"+pod.Name); found {
		name = prefix + "-*"
	} else if volume, found := strings.CutPrefix(name, pod.Name+"-"); found {
		name = "*-" + volume
	}
	message := fmt.Sprintf("PersistentVolumeClaim %q is not bound", name)
	if class := ptr.Deref(claim.Spec.StorageClassName, ""); class != "" {
		message += fmt.Sprintf(" (storage class %q)", class)
	}
	return message
}

func (s *Snapshot) pendingClaims(pod *corev1.Pod) []*corev1.PersistentVolumeClaim {
	var pending []*corev1.PersistentVolumeClaim
	for _, name := range claimNames(pod) {
		if claim := s.claims[name]; claim != nil && claim.Status.Phase != corev1.ClaimBound {
			pending = append(pending, claim)
		}
	}
	return pending
}

// areClaimsBound reports whether all claims of a pod are known to be bound and usable.
func (s *Snapshot) areClaimsBound(pod *corev1.Pod) bool {
	names := claimNames(pod)
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
		claim := s.claims[name]
		return claim == nil || claim.Status.Phase != corev1.ClaimBound || claim.DeletionTimestamp != nil
	})
}

func claimNames(pod *corev1.Pod) []string {
	var names []string
	for _, v := range pod.Spec.Volumes {
		switch {
		case v.PersistentVolumeClaim != nil:
			names = append(names, v.PersistentVolumeClaim.ClaimName)
		case v.Ephemeral != nil:
			names = append(names, pod.Name+"-"+v.Name)
		}
	}
	return names
}
