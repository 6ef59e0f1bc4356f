package groupspec

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/glob"
)

// Selects reports whether an account is a member of the group. The zone is that of the account's agent.
func (s *Spec) Selects(name, zone string, labels map[string]string) bool {
	if name == s.Name || !glob.MatchAny(s.Accounts, name) || glob.MatchAny(s.Except, name) ||
		len(s.Zones) > 0 && !glob.MatchAny(s.Zones, zone) {
		return false
	}
	for label, pattern := range s.Labels {
		if value, found := labels[label]; !found || !glob.Match(pattern, value) {
			return false
		}
	}
	return true
}

// DescribeSelector returns the account, zone and label patterns for use in a message.
func (s *Spec) DescribeSelector() string {
	text := strings.Join(s.Accounts, ", ")
	if len(s.Zones) > 0 {
		text += " in zone " + strings.Join(s.Zones, ", ")
	}
	for _, label := range slices.Sorted(maps.Keys(s.Labels)) {
		text += " with " + label + "=" + s.Labels[label]
	}
	return text
}
