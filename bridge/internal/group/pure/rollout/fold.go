package rollout

import (
	"fmt"
	"strings"
)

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
