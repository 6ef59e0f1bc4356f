package groupspec

import (
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/english"
	"github.com/fairlead/fairlead/internal/glob"
)

// Selects reports whether an account is a member of the group. The zone is that of the account's agent.
func (s *Spec) Selects(name, zone string, labels map[string]string) bool {
	if name == s.Name || !glob.MatchAny(s.Accounts, name) || glob.MatchAny(s.Except, name) ||
		len(s.Zones) > 0 && !glob.MatchAny(s.Zones, zone) {
		return false
	}
	return matchLabels(s.Labels, labels)
}

// matchLabels reports whether labels has a matching value for every pattern.
func matchLabels(patterns, labels map[string]string) bool {
	for label, pattern := range patterns {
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

func (s *WaveSelector) matches(name string, labels map[string]string) bool {
	return (len(s.Accounts) == 0 || glob.MatchAny(s.Accounts, name)) && matchLabels(s.Labels, labels)
}

// String returns the account and label patterns for use in a message. It abbreviates a long list of accounts.
func (s *WaveSelector) String() string {
	const maxListedPatterns = 3
	var parts []string
	if len(s.Accounts) > 0 {
		parts = append(parts, "accounts "+english.List(s.Accounts, maxListedPatterns))
	}
	for _, label := range slices.Sorted(maps.Keys(s.Labels)) {
		parts = append(parts, "label "+label+"="+s.Labels[label])
	}
	return strings.Join(parts, ", ")
}
