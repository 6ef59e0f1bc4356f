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
	parts := strings.Split(pattern, "*")
	if len(parts) == 1 {
		return pattern == name
	}
	first, last := parts[0], parts[len(parts)-1]
	if len(name) < len(first)+len(last) || !strings.HasPrefix(name, first) || !strings.HasSuffix(name, last) {
		return false
	}
	name = name[len(first) : len(name)-len(last)]
	for _, part := range parts[1 : len(parts)-1] {
		i := strings.Index(name, part)
		if i < 0 {
			return false
		}
		name = name[i+len(part):]
	}
	return true
}
