// Package glob matches names against patterns, such as the account patterns of tokens, policies and groups.
//
// The only wildcard is *, which matches any sequence of characters, including the empty one and "/". A pattern must
// match the whole name, and matching is case-sensitive. Authorization depends on these rules.
package glob

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/accountname"
)

// ValidateAccountPatterns returns an error if patterns is empty or contains an invalid account name pattern.
func ValidateAccountPatterns(patterns []string) error {
	if len(patterns) == 0 {
		return errors.New(`accounts: at least one pattern is required; * is a wildcard, and "*" matches all accounts`)
	}
	for _, p := range patterns {
		if err := accountname.ValidatePattern(p); err != nil {
			return fmt.Errorf("accounts: pattern %w", err)
		}
	}
	return nil
}

// MatchAny reports whether name matches at least one of the patterns.
func MatchAny(patterns []string, name string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool { return Match(p, name) })
}

// Match reports whether name matches pattern.
func Match(pattern, name string) bool {
	prefix, pattern, hasWildcard := strings.Cut(pattern, "*")
	name, hasPrefix := strings.CutPrefix(name, prefix)
	if !hasWildcard || !hasPrefix {
		return hasPrefix && name == ""
	}
	for {
		var part string
		if part, pattern, hasWildcard = strings.Cut(pattern, "*"); !hasWildcard {
			return strings.HasSuffix(name, part)
		}
		var found bool
		if _, name, found = strings.Cut(name, part); !found {
			return false
		}
	}
}

// Overlap reports whether some name matches both patterns.
func Overlap(a, b string) bool {
	if !strings.Contains(a, "*") {
		return Match(b, a)
	}
	if !strings.Contains(b, "*") {
		return Match(a, b)
	}

	// The wildcards of each pattern can match all inner parts of the other, so only the ends can conflict.
	prefixA, prefixB := a[:strings.Index(a, "*")], b[:strings.Index(b, "*")]
	suffixA, suffixB := a[strings.LastIndex(a, "*")+1:], b[strings.LastIndex(b, "*")+1:]
	sharePrefix := strings.HasPrefix(prefixA, prefixB) || strings.HasPrefix(prefixB, prefixA)
	shareSuffix := strings.HasSuffix(suffixA, suffixB) || strings.HasSuffix(suffixB, suffixA)
	return sharePrefix && shareSuffix
}
