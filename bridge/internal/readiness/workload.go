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
	limit, origin := p.failAfter(annotations(object)[FailAfterAnnotation])
	switch kind := typeOf(object).kind; {
	case a.State == health.Healthy && (len(causes) == 0 || kind == "Job"):
		return a
	case a.State == health.Healthy:
		// The controller counts a container as ready even if it has just started or is between two crashes.
		a.State, a.OverridesClouddriver, a.TimeUntilHealthy = health.Progressing, true, timeUntilResolved(causes)
	case kind == "Pod":
		// Clouddriver reports every running Pod as stable, even in a crash loop.
		a.OverridesClouddriver = a.State == health.Progressing || limit > 0
	case kind == "StatefulSet":
		minReadySeconds, _ := intField(mapField(object, "spec"), "minReadySeconds")
		a.OverridesClouddriver = minReadySeconds > 0 // Clouddriver ignores this field.
	}
	if len(causes) == 0 {
		return a
	}

	oldest := oldestPersistentCause(causes)
	a.IsDegraded = oldest != nil
	var prefix, suffix string
	switch {
	case a.State == health.Failed:
		prefix = a.Reason + "; "
	case limit <= 0 || oldest == nil:
	case causeAge(oldest) < limit:
		a.TimeUntilFailure = limit - causeAge(oldest)
	default:
		a.State, a.OverridesClouddriver, a.TimeUntilHealthy = health.Failed, true, 0
		causes = []*linkv1.Cause{oldest}
		suffix = describeExpiry(limit, origin)
	}
	a.Reason = prefix + describeCauses(causes, true) + suffix
	a.Summary = prefix + describeCauses(causes, false) + suffix
	a.LogLines, a.causeType = p.logLines(causes), causes[0].GetType()
	return a
}

// CheckFailAfter reports whether a cause of the given age fails a workload. annotation is the value of the workload's
// FailAfterAnnotation, or "". suffix is the text to append to the reason.
func (p Policy) CheckFailAfter(annotation string, age time.Duration) (suffix string, expired bool) {
	limit, origin := p.failAfter(annotation)
	if limit <= 0 || age < limit {
		return "", false
	}
	return describeExpiry(limit, origin), true
}

func describeExpiry(limit time.Duration, origin string) string {
	return fmt.Sprintf("; not resolved within %s (%s)", formatDuration(limit), origin)
}

// failAfter returns the limit for an object with the given FailAfterAnnotation, and the name of the annotation or
// setting that defines the limit.
func (p Policy) failAfter(annotation any) (limit time.Duration, origin string) {
	if limit, err := parseFailAfter(annotation); err == nil {
		return limit, "annotation " + FailAfterAnnotation
	}
	return p.FailAfter, "bridge setting " + cmp.Or(p.FailAfterSettingName, "health.failAfter")
}

// oldestPersistentCause returns the oldest cause that is not transient, or nil if there is none.
func oldestPersistentCause(causes []*linkv1.Cause) *linkv1.Cause {
	var oldest *linkv1.Cause
	for _, cause := range causes {
		if !cause.GetTransient() && (oldest == nil || cause.GetAgeMs() > oldest.GetAgeMs()) {
			oldest = cause
		}
	}
	return oldest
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
