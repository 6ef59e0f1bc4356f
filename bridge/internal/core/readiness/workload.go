package readiness

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/health"
	"github.com/fairlead/fairlead/internal/truncate"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const (
	// MaxLogLines is the largest value of Policy.MaxLogLines.
	MaxLogLines = 50

	// maxCauses is the number of causes that a reason describes.
	maxCauses = 3
	// These limits apply to text from a cluster, in characters.
	maxNameLength    = 253
	maxMessageLength = 400
	maxLogLineLength = 500
)

// assessWorkload returns the health of a built-in workload.
func (p Policy) assessWorkload(object map[string]any, causes []*linkv1.Cause) Assessment {
	a := newAssessment(health.Check(object))
	// Until the controller has observed the latest spec, any cause belongs to the previous revision.
	if isBeingDeleted(object) || isStale(object, mapField(object, "status")) {
		return a
	}
	if remaining := remainingProgressDeadline(object, causes); remaining > 0 {
		a = outdatedFailureAssessment(remaining)
	}
	causes = slices.DeleteFunc(slices.Clone(causes), isNoProgress)

	limit := p.failAfter(annotations(object)[FailAfterAnnotation])
	switch kind := typeOf(object).kind; {
	case a.State == health.Healthy && (len(causes) == 0 || kind == "Job"):
		return a
	case a.State == health.Healthy:
		// The controller counts a container as ready even if it has just started or is between two crashes.
		a.State, a.OverridesClouddriver, a.TimeUntilHealthy = health.Progressing, true, timeUntilResolved(causes)
	case kind == "Pod":
		// Clouddriver reports every running Pod as stable, even in a crash loop.
		a.OverridesClouddriver = a.State == health.Progressing || limit.duration > 0
	case kind == "StatefulSet":
		minReadySeconds, _ := intField(mapField(object, "spec"), "minReadySeconds")
		a.OverridesClouddriver = minReadySeconds > 0 // Clouddriver ignores this field.
	}
	if len(causes) == 0 {
		return a
	}

	a.IsDegraded = slices.ContainsFunc(causes, func(cause *linkv1.Cause) bool { return !cause.GetTransient() })
	oldest := limit.oldestCause(causes)
	var prefix, suffix string
	switch {
	case a.State == health.Failed:
		prefix = a.Reason + "; "
	case oldest == nil:
	case causeAge(oldest) < limit.duration:
		a.failWithin(limit.duration - causeAge(oldest))
	default:
		a.State, a.OverridesClouddriver = health.Failed, true
		a.TimeUntilHealthy, a.TimeUntilFailure = 0, 0
		causes = []*linkv1.Cause{oldest}
		suffix = limit.describeExpiry()
	}
	a.Reason = prefix + describeCauses(causes, true) + suffix
	a.Summary = prefix + describeCauses(causes, false) + suffix
	a.LogLines, a.causeType = p.logLines(causes), causes[0].GetType()
	return a
}

// failWithin lowers TimeUntilFailure to remaining, unless the workload fails sooner.
func (a *Assessment) failWithin(remaining time.Duration) {
	if a.TimeUntilFailure == 0 || remaining < a.TimeUntilFailure {
		a.TimeUntilFailure = remaining
	}
}

// timeUntilResolved returns the time until all causes end, or 0 if uptime alone does not end one of them.
func timeUntilResolved(causes []*linkv1.Cause) (longest time.Duration) {
	for _, cause := range causes {
		if cause.GetResolvesInMs() == 0 {
			return 0
		}
		longest = max(longest, milliseconds(cause.GetResolvesInMs()))
	}
	return longest
}

func causeAge(cause *linkv1.Cause) time.Duration { return milliseconds(cause.GetAgeMs()) }

func milliseconds(count uint64) time.Duration {
	const maxCount = uint64(math.MaxInt64 / time.Millisecond)
	return time.Duration(min(count, maxCount)) * time.Millisecond
}

// describeCauses describes the first maxCauses causes in one line.
func describeCauses(causes []*linkv1.Cause, withPods bool) string {
	var parts []string
	for _, cause := range causes[:min(len(causes), maxCauses)] {
		parts = append(parts, describeCause(cause, withPods))
	}
	if len(causes) > maxCauses {
		parts = append(parts, fmt.Sprintf("and %d more", len(causes)-maxCauses))
	}
	return strings.Join(parts, "; ")
}

func describeCause(cause *linkv1.Cause, withPods bool) string {
	var subjects []string
	if withPods && cause.GetPod() != "" {
		pods := fmt.Sprintf("pod %q", oneLine(cause.GetPod(), maxNameLength))
		subjects = append(subjects, english.AndMore(pods, int(cause.GetPodCount())-1))
	}
	if cause.GetContainer() != "" {
		subjects = append(subjects, fmt.Sprintf("container %q", oneLine(cause.GetContainer(), maxNameLength)))
	}
	message := cmp.Or(oneLine(cause.GetMessage(), maxMessageLength), "unknown cause")
	if len(subjects) == 0 {
		return message
	}
	return strings.Join(subjects, ", ") + ": " + message
}

// logLines returns the last log lines of the first cause that has any, if the policy enables log lines.
func (p Policy) logLines(causes []*linkv1.Cause) []string {
	index := slices.IndexFunc(causes, func(cause *linkv1.Cause) bool { return len(cause.GetLogLines()) > 0 })
	if index < 0 {
		return nil
	}
	all := causes[index].GetLogLines()
	var lines []string
	for _, line := range all[max(0, len(all)-int(min(p.MaxLogLines, MaxLogLines))):] {
		lines = append(lines, truncate.Text(line, maxLogLineLength))
	}
	return lines
}

// formatDuration formats a duration as users write it, for example "5m" instead of "5m0s".
func formatDuration(d time.Duration) string {
	text := d.String()
	if strings.HasSuffix(text, "m0s") {
		text = strings.TrimSuffix(text, "0s")
	}
	if strings.HasSuffix(text, "h0m") {
		text = strings.TrimSuffix(text, "0m")
	}
	return text
}
