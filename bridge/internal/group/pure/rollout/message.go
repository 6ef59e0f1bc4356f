package rollout

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	// maxListedMembers limits the members that a message lists.
	maxListedMembers = 20
	// maxProgressReasons limits the different reasons in a progress message.
	maxProgressReasons = 3
)

// NoChangeNote ends the error of a rollout that has changed no member.
const NoChangeNote = "nothing was changed"

// Headline returns one line about a rollout that did not succeed.
func (s State) Headline() string {
	if s.Outcome != Rejected {
		return "rollout stopped " + s.DescribeStop()
	}
	return cmp.Or(s.Reason, s.describePreflightFailures()) + "; " + NoChangeNote
}

// describePreflightFailures counts the members that rejected the change apart from those that never received it.
func (s State) describePreflightFailures() string {
	disconnected, verb := 0, "are"
	for _, m := range s.Members {
		if m.Phase == Failed && (m.ReasonCode == reasoncode.Disconnected || m.ReasonCode == reasoncode.Unreachable) {
			disconnected++
		}
	}
	if disconnected == 1 {
		verb = "is"
	}
	rejected := s.CountMembers(Failed) - disconnected
	text := fmt.Sprintf("%d of %d clusters rejected the change", rejected, len(s.Members))
	switch {
	case disconnected == 0:
		return text
	case rejected == 0:
		return fmt.Sprintf("%d of %d clusters %s disconnected", disconnected, len(s.Members), verb)
	}
	return fmt.Sprintf("%s, and %d %s disconnected", text, disconnected, verb)
}

// DescribeStop returns where and why a rollout stopped, such as "in wave 1 of 2 (…): the group is frozen".
func (s State) DescribeStop() string {
	text := fmt.Sprintf("in wave %d of %d (%d of %d clusters changed, %d not started)",
		s.StartedWaveCount, s.WaveCount(), len(s.ChangedNames()), len(s.Members), s.CountMembers(Pending))
	if s.Reason != "" {
		text += ": " + s.Reason
	}
	return text
}

// ChangedNames returns the names of the members that the rollout has changed.
func (s State) ChangedNames() (names []string) {
	for _, m := range s.Members {
		if m.Changed {
			names = append(names, m.Name)
		}
	}
	return names
}

// Error returns the message for a rollout that did not succeed. If detailed is true, the message may quote Secrets.
func (s State) Error(detailed bool) string {
	return s.Headline() + s.formatMembers(s.causePhase(), detailed)
}

// SplitError returns the content of a detailed Error in two parts: how far the rollout got, and why it ended. The cause
// is empty if the headline is the whole message.
func (s State) SplitError() (headline, cause string) {
	if s.Outcome != Rejected {
		cause, s.Reason = s.Reason, ""
	}
	return s.Headline(), strings.TrimPrefix(cause+s.formatMembers(s.causePhase(), true), ":\n")
}

// causePhase returns the phase of the members that explain why a rollout did not succeed.
func (s State) causePhase() Phase {
	phase := Failed
	if s.CountMembers(Failed) == 0 {
		phase = Progressing
	}
	if s.CountMembers(Skipped) == len(s.Members) {
		phase = Skipped
	}
	return phase
}

// Warnings returns the messages about the waves and members that were skipped or failed in a successful rollout.
func (s State) Warnings(detailed bool) (warnings []string) {
	warnings = append(warnings, s.WaveWarnings...)
	if n := s.CountMembers(Skipped); n > 0 {
		warnings = append(warnings,
			fmt.Sprintf("%d of %d clusters were skipped", n, len(s.Members))+s.formatMembers(Skipped, detailed))
	}
	if n := s.CountMembers(Failed); n > 0 {
		warnings = append(warnings, fmt.Sprintf("%d of %d clusters failed, which maxFailures allows", n,
			len(s.Members))+s.formatMembers(Failed, detailed))
	}
	return warnings
}

// Progress returns a one-line progress message for a running rollout. If the rollout is waiting or stopping, the
// message is the reason. Otherwise, it is empty before the first wave. It has only the reason codes of members, because
// Gate serves the task log to users who cannot read those members.
func (s State) Progress() string {
	if s.Reason != "" || s.StartedWaveCount == 0 {
		return s.Reason
	}
	wave := State{}
	for _, m := range s.Members {
		if m.Wave == s.StartedWaveCount {
			wave.Members = append(wave.Members, m)
		}
	}
	line := fmt.Sprintf("wave %d of %d: %d of %d clusters done", s.StartedWaveCount, s.WaveCount(),
		wave.CountMembers(Healthy,
			Applied),
		len(wave.Members))
	if n := wave.CountMembers(Soaking); n > 0 {
		current := s.Wave(s.StartedWaveCount)
		line = fmt.Sprintf("wave %d of %d: %d of %d clusters soaking, %s", s.StartedWaveCount, s.WaveCount(), n,
			len(wave.Members), DescribeSoakLeft(current.SoakLeft, current.Soak))
	}
	if n := wave.CountMembers(Verifying); n > 0 {
		line += fmt.Sprintf(", %d verifying", n)
	}
	if n := wave.CountMembers(Pending); n > 0 {
		line += fmt.Sprintf(", %d queued (maxConcurrent is %d)", n, s.Wave(s.StartedWaveCount).MaxConcurrent)
	}
	if n := wave.CountMembers(Failed); n > 0 {
		line += fmt.Sprintf(", %d failed", n)
	}
	var waiting []Member
	for _, m := range s.Members {
		if (m.Phase == Progressing || m.Phase == Soaking || m.Phase == Verifying) && m.Reason != "" {
			code := string(cmp.Or(m.ReasonCode, reasoncode.Progressing))
			waiting = append(waiting, Member{Name: m.Name, Problem: Problem{Reason: code, Summary: code}})
		}
	}
	reasons := strings.Join(LimitReasons(SummarizeReasons(waiting), maxProgressReasons), "; ")
	switch len(waiting) {
	case 0:
		return line
	case 1:
		return line + "; waiting for " + reasons
	}
	return fmt.Sprintf("%s; waiting for %d clusters: %s", line, len(waiting), reasons)
}

// DescribeSoakLeft returns the progress of a soak, such as "3m30s of 5m0s left". It rounds the time left up, so that a
// log of the changes stays short.
func DescribeSoakLeft(left, soak time.Duration) string {
	step := 5 * time.Second
	if left > time.Minute {
		step = 30 * time.Second
	}
	return fmt.Sprintf("%s of %s left", min(soak, (left+step-1).Truncate(step)), soak)
}

// formatMembers returns a list with the names and reasons of the members that are in the given phase. SummarizeReasons
// and FormatList define the format.
func (s State) formatMembers(phase Phase, detailed bool) string {
	var members []Member
	for _, m := range s.Members {
		if m.Phase != phase {
			continue
		}
		m.Reason = cmp.Or(m.Reason, "not healthy yet")
		if detailed && m.Detail != "" {
			m.Reason, m.Summary = m.Detail, ""
		}
		if phase == Failed {
			m.Summary = cmp.Or(m.Summary, m.Reason)
		}
		members = append(members, m)
	}
	return FormatList(summarizeWithSuffix(members, s.formatSameReason))
}

// formatSameReason returns a suffix that names the progressing members with the same reason as a failed member. The
// first member that exceeds fail-after stops the rollout, usually just before the others would. Its summary is the
// reason followed by the limit, which the other members have not reached and might not have.
func (s State) formatSameReason(failed Member) string {
	var names []string
	for _, m := range s.Members {
		if m.Phase == Progressing && m.Summary != "" && strings.HasPrefix(failed.Summary, m.Summary+"; ") {
			names = append(names, m.Name)
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "; same reason in " + FormatNames(names)
}

// FormatList formats lines as a suffix for a message: a colon, followed by at most maxListedMembers indented lines. It
// returns "" if there are no lines.
func FormatList(lines []string) string {
	if len(lines) == 0 {
		return ""
	}
	return ":\n  " + strings.Join(LimitReasons(lines, maxListedMembers), "\n  ")
}

// maxNamedMembers limits the members that a folded reason names.
const maxNamedMembers = 3

// SummarizeReasons returns one line for each different reason, in the order of the members. Members with the same
// Problem.Summary share a line, such as "crash loop in prod-1, prod-2 and 14 more". Any other member has a line with
// its name and its full reason.
func SummarizeReasons(members []Member) []string {
	return summarizeWithSuffix(members, func(Member) string { return "" })
}

// summarizeWithSuffix is like SummarizeReasons, and ends each line with the suffix for its first member.
func summarizeWithSuffix(members []Member, suffix func(Member) string) []string {
	namesBySummary := map[string][]string{}
	for _, m := range members {
		if m.Summary != "" {
			namesBySummary[m.Summary] = append(namesBySummary[m.Summary], m.Name)
		}
	}
	var lines []string
	for _, m := range members {
		switch names := namesBySummary[m.Summary]; {
		case len(names) <= 1:
			lines = append(lines, m.Name+": "+m.Reason+suffix(m))
		case names[0] == m.Name:
			lines = append(lines, m.Summary+" in "+FormatNames(names)+suffix(m))
		}
	}
	return lines
}

// LimitReasons returns the first limit lines, followed by a line that counts the omitted ones.
func LimitReasons(lines []string, limit int) []string {
	if len(lines) <= limit {
		return lines
	}
	return append(lines[:limit:limit], fmt.Sprintf("… and %d more", len(lines)-limit))
}

// FormatNames lists one or more names, and counts those that exceed maxNamedMembers.
func FormatNames(names []string) string {
	if len(names) == 1 {
		return names[0]
	}
	listed := min(len(names), maxNamedMembers) - 1
	last := names[listed]
	if len(names) > maxNamedMembers {
		last = fmt.Sprintf("%d more", len(names)-listed)
	}
	return strings.Join(names[:listed], ", ") + " and " + last
}
