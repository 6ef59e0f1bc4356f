package safeyaml

import "sync"

// Input is large if decoding it can need more than a few megabytes. Ordinary manifests never wait.
const (
	minLargeYAMLValues = 20_000
	minLargeYAMLBytes  = 1 << 20
	minLargeJSONValues = 100_000
)

// largeInput keeps concurrent requests from multiplying the memory of a decoder. It is global because memory belongs to
// the process. Its holder only computes, and the limits bound that work.
var largeInput sync.Mutex

func isLargeYAML(values, bytes int) bool {
	return values >= minLargeYAMLValues || bytes >= minLargeYAMLBytes
}

// lockIf acquires largeInput if an input is large.
func lockIf(isLarge bool) (unlock func()) {
	if !isLarge {
		return func() {}
	}
	largeInput.Lock()
	return largeInput.Unlock
}
