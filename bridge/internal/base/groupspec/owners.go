package groupspec

import (
	"slices"
	"strings"
	"unicode"

	"github.com/fairlead/fairlead/internal/glob"
)

// This file decides whether one owner's agent can label itself into another owner's group.

// Owner is an identity with which agents authenticate. Identities with the same patterns are one owner, so that a token
// can be rotated.
type Owner struct {
	// Identity is a name for messages, such as "token 12ab34cd56ef" or "agents.certificates[0]".
	Identity string
	// Patterns match the names that its agents may declare.
	Patterns []string
}

// HasSelfDeclaredSelector reports whether the group selects by labels or zones, which any agent can declare.
func (s *Spec) HasSelfDeclaredSelector() bool { return len(s.Labels)+len(s.Zones) > 0 }

// UnnamedOwners returns the owners that can join the group by declaring a label or a zone, although its account
// patterns do not name them. It returns nil unless several owners can join.
func (s *Spec) UnnamedOwners(owners []Owner) (unnamed []Owner) {
	if !s.HasSelfDeclaredSelector() {
		return nil
	}

	candidates := map[string]bool{}
	for _, owner := range owners {
		patterns := s.joinablePatterns(owner)
		if len(patterns) == 0 {
			continue
		}
		key := strings.Join(slices.Compact(slices.Sorted(slices.Values(owner.Patterns))), ",")
		if !candidates[key] && slices.ContainsFunc(patterns, s.admitsWithoutNaming) {
			unnamed = append(unnamed, owner)
		}
		candidates[key] = true
	}
	if len(candidates) < 2 {
		return nil
	}
	return unnamed
}

// joinablePatterns returns the patterns of an owner that allow a name which the group can select.
func (s *Spec) joinablePatterns(owner Owner) (patterns []string) {
	for _, pattern := range owner.Patterns {
		isSelected := slices.ContainsFunc(s.Accounts, func(own string) bool { return glob.Overlap(own, pattern) })
		if isSelected && !glob.MatchAny(s.Except, pattern) {
			patterns = append(patterns, pattern)
		}
	}
	return patterns
}

// admitsWithoutNaming reports whether a pattern of the group matches names of an owner's pattern only incidentally.
// The group names the owner if one of its patterns covers the owner's pattern, or if it selects a part of it.
func (s *Spec) admitsWithoutNaming(ownerPattern string) bool {
	isIncidental := false
	for _, pattern := range s.Accounts {
		if isSpecific(pattern) && glob.Match(pattern, ownerPattern) {
			return false
		}
		selectsPart := isSpecific(pattern) && glob.Match(ownerPattern, pattern)
		if !selectsPart && glob.Overlap(pattern, ownerPattern) {
			isIncidental = true
		}
	}
	return isIncidental
}

// isSpecific reports whether a pattern has more than wildcards and separators, unlike "*" and "*-*".
func isSpecific(pattern string) bool {
	return strings.ContainsFunc(pattern, func(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) })
}
