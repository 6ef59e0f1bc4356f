package resync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
	"github.com/fairlead/fairlead/proto/cats"
)

// maxCachedKindsTextBytes limits the list of cached kinds in an error.
const maxCachedKindsTextBytes = 1024

// resolveKind returns the cached type that kind names in any case, by its alias, or by its regular plural. It returns
// other kinds as Clouddriver would name them, because the agent may still discover such a kind.
func resolveKind(kind string, cachedTypes []string) string {
	if kind == "" || slices.Contains(cachedTypes, kind) {
		return kind
	}
	name, group, _ := strings.Cut(kind, ".")
	lower := strings.ToLower(name)
	for _, singular := range []string{lower, strings.TrimSuffix(lower, "s"), strings.TrimSuffix(lower, "es"),
		strings.TrimSuffix(lower, "ies") + "y"} {
		candidate := cats.ParseType(singular + "." + group)
		for _, cached := range cachedTypes {
			if candidate.Equal(cats.Type(cached)) {
				return cached
			}
		}
	}
	return string(cats.ParseType(kind))
}

// kindNotCachedError returns ErrKindNotCached with the kind and the alternatives.
func kindNotCachedError(kind string, cachedTypes []string) error {
	if kind == "" || len(cachedTypes) == 0 {
		return fmt.Errorf("%w: the agent has not reported any kind yet; check the agent's log", ErrKindNotCached)
	}
	return fmt.Errorf("%w: %q; use one of: %s", ErrKindNotCached, truncate.Bytes(kind, maxCachedKindsTextBytes),
		truncate.Bytes(strings.Join(cachedTypes, ", "), maxCachedKindsTextBytes))
}
