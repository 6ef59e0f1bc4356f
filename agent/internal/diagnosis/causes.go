package diagnosis

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// These limits and the limits on log lines bound the size of an outcome, of which the agent's ledger retains 1,024.
const (
	maxCauses       = 8
	maxMessageBytes = 400
	maxNameBytes    = 253
)

// Cause is a cause to report, together with the sources of its log lines.
type Cause struct {
	*linkv1.Cause

	// HasLog is set if the cause is a container exit. UsePreviousLog is set if the container's status has that exit as
	// its last state instead of its current state.
	HasLog, UsePreviousLog bool
	// detail is text that may contain anything, such as probe output.
	detail string
}

// finding is a cause in one pod or container, before equal causes are folded.
type finding struct {
	causeType linkv1.Cause_Type
	pod       string
	container string
	message   string
	// since is when the cause began. The zero time means unknown, and results in an age of zero.
	since     time.Time
	transient bool
	// lastFailedAt is the last attempt of something that the kubelet retries with a backoff. It is zero otherwise.
	lastFailedAt time.Time
	// waiting is set if the cause can end without a change of the workload, although Kubernetes is not resolving it.
	waiting bool
	// isExit is set if the cause is that a container has exited.
	isExit bool
	// resolvesIn is how much longer a ready container must stay up.
	resolvesIn time.Duration

	hasLog, usePreviousLog bool
	detail                 string
}

// Causes returns the causes, the most serious first. now is the API server's time. If it is zero, all ages are zero.
func (s *Snapshot) Causes(now time.Time) []Cause {
	findings, isRepeated := evictionFindings(s.evictions, now)
	if !s.isReady {
		findings = append(findings, s.creationFindings(now)...)
	} else if !isRepeated {
		findings = nil
	}
	s.sortPods()
	for _, pod := range s.pods {
		for _, f := range s.adjustForJob(pod, s.podFindings(pod, now)) {
			f.pod = pod.Name
			if !f.since.IsZero() {
				// The creation time is from the API server's clock, and most other times are from the node's clock.
				f.since = latest(f.since, pod.CreationTimestamp.Time)
			}
			if s.isFromBeforeChange(f, pod, now) {
				f.transient = true
			}
			if !s.hasCurrentRevision(pod) {
				f.message = "a pod of an older revision blocks the update until it is ready or deleted: " + f.message
				f.transient = true
			}
			findings = append(findings, f)
		}
	}
	return mostUrgentCauses(mergeFindings(findings, now))
}

// isFromBeforeChange reports whether the kubelet has not retried a failure since the reader's change. That change, such
// as a corrected ConfigMap, may have fixed the cause.
func (s *Snapshot) isFromBeforeChange(f finding, pod *corev1.Pod, now time.Time) bool {
	if s.ChangeAge == 0 || f.lastFailedAt.IsZero() {
		return false
	}
	return now.Sub(latest(f.lastFailedAt, pod.CreationTimestamp.Time)) > s.ChangeAge
}

func (s *Snapshot) podFindings(pod *corev1.Pod, now time.Time) []finding {
	if pod.Spec.NodeName == "" && !s.isReady {
		return s.schedulingFindings(pod, now)
	}
	events := s.events[pod.UID]
	var findings []finding
	for _, c := range containersOf(pod, events, now) {
		if f := c.diagnose(); f != nil && s.isRelevant(c, f) {
			f.container = c.spec.Name
			findings = append(findings, *f)
		}
	}
	if len(findings) > 0 || s.isReady {
		return findings
	}
	if f := cmp.Or(setupFinding(pod, events, now), readinessGateFinding(pod)); f != nil {
		return []finding{*f}
	}
	return nil
}

// isRelevant reports whether the finding of a container applies to the workload.
func (s *Snapshot) isRelevant(c container, f *finding) bool {
	if f.causeType != linkv1.Cause_TYPE_RECENTLY_STARTED {
		// The controller may not have seen an exit yet. It knows best whether other pods that are not ready matter.
		return !s.isReady || f.isExit
	}
	// A large or autoscaled workload may always have a young pod, so another pod can prove that the container stays up.
	return s.isReady && (s.WaitsForEveryPod || s.longestUptimes[c.spec.Name] < c.requiredUptime())
}

// mergeFindings combines findings that have the same type, container and message. The oldest finding that is not
// transient represents its group.
func mergeFindings(findings []finding, now time.Time) []Cause {
	type key struct {
		causeType          linkv1.Cause_Type
		container, message string
	}
	var causes []Cause
	indexes := map[key]int{}
	for _, f := range findings {
		cause := Cause{HasLog: f.hasLog, UsePreviousLog: f.usePreviousLog, detail: f.detail, Cause: &linkv1.Cause{
			Type: f.causeType, Pod: truncate.Bytes(f.pod, maxNameBytes), Transient: f.transient,
			Container: truncate.Bytes(f.container, maxNameBytes), Message: formatMessage(f.message),
			ResolvesInMs: uint64(f.resolvesIn.Milliseconds()), Waiting: f.waiting,
		}}
		if !f.since.IsZero() && now.After(f.since) {
			cause.AgeMs = uint64(now.Sub(f.since).Milliseconds())
		}
		if f.pod != "" {
			cause.PodCount = 1
		}
		k := key{cause.Type, cause.Container, cause.Message}
		i, found := indexes[k]
		if !found {
			indexes[k] = len(causes)
			causes = append(causes, cause)
			continue
		}
		count, resolvesInMs := causes[i].PodCount+cause.PodCount, max(causes[i].ResolvesInMs, cause.ResolvesInMs)
		if causes[i].ResolvesInMs == 0 || cause.ResolvesInMs == 0 {
			resolvesInMs = 0 // One of the containers is not ready.
		}
		if compareUrgency(cause, causes[i]) < 0 {
			causes[i] = cause
		}
		causes[i].PodCount, causes[i].ResolvesInMs = count, resolvesInMs
	}
	return causes
}

// compareUrgency orders causes by how soon they can fail a stage.
func compareUrgency(a, b Cause) int {
	return cmp.Or(compareBools(a.Transient, b.Transient), cmp.Compare(b.AgeMs, a.AgeMs))
}

// mostUrgentCauses keeps the most urgent causes. Their order does not depend on their ages, so it is the same in every
// cluster.
func mostUrgentCauses(causes []Cause) []Cause {
	slices.SortStableFunc(causes, compareUrgency)
	causes = causes[:min(len(causes), maxCauses)]
	// A failing probe is the last failure, because it is often the effect of another cause.
	order := []linkv1.Cause_Type{
		linkv1.Cause_TYPE_IMAGE_PULL, linkv1.Cause_TYPE_MISSING_CONFIG, linkv1.Cause_TYPE_OUT_OF_MEMORY,
		linkv1.Cause_TYPE_CRASH_LOOP, linkv1.Cause_TYPE_CONTAINER_ERROR, linkv1.Cause_TYPE_CREATION_DENIED,
		linkv1.Cause_TYPE_EVICTED, linkv1.Cause_TYPE_UNBOUND_CLAIM, linkv1.Cause_TYPE_UNSCHEDULABLE,
		linkv1.Cause_TYPE_PROBE_FAILURE, linkv1.Cause_TYPE_RECENTLY_STARTED,
	}
	slices.SortFunc(causes, func(a, b Cause) int {
		return cmp.Or(compareBools(a.Transient, b.Transient),
			cmp.Compare(slices.Index(order, a.Type), slices.Index(order, b.Type)),
			cmp.Compare(a.Container, b.Container), cmp.Compare(a.Message, b.Message))
	})
	return causes
}
