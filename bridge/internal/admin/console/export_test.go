package console

import (
	"maps"
	"slices"
)

// RoutePatterns returns the patterns of the pages that require a login.
func RoutePatterns() []string { return slices.Sorted(maps.Keys((&Console{}).routes())) }
