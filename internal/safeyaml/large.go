package safeyaml

import (
	"time"

	"github.com/fairlead/fairlead/internal/limits"
)

// Input is large if decoding it can need more than about ten megabytes, and medium if it can need more than one.
// Smaller input never waits.
const (
	minLargeYAMLValues  = 20_000
	minLargeYAMLBytes   = 1 << 20
	minLargeJSONValues  = 100_000
	minLargeJSONBytes   = 4 << 20
	minMediumYAMLValues = minLargeYAMLValues / 10
	minMediumJSONValues = minLargeJSONValues / 10
)

// decoderPool keeps concurrent requests from multiplying the memory of a decoder. It has an element for each decoder in
// use. A decoder's user only computes, and the limits bound that work. A nil pool has no limit.
type decoderPool chan struct{}

// The pools are global, because memory belongs to the process.
var (
	largeDecoders  = make(decoderPool, 1)
	mediumDecoders = make(decoderPool, 4)
)

func poolForYAML(values, bytes int) decoderPool {
	switch {
	case values >= minLargeYAMLValues || bytes >= minLargeYAMLBytes:
		return largeDecoders
	case values >= minMediumYAMLValues:
		return mediumDecoders
	}
	return nil
}

func poolForJSON(values, bytes int) decoderPool {
	switch {
	case values >= minLargeJSONValues || bytes >= minLargeJSONBytes:
		return largeDecoders
	case values >= minMediumJSONValues:
		return mediumDecoders
	}
	return nil
}

// acquire waits for a free decoder, or returns ErrBusy.
func (p decoderPool) acquire() (release func(), err error) {
	if p == nil {
		return func() {}, nil
	}
	select {
	case p <- struct{}{}:
		return func() { <-p }, nil
	case <-time.After(limits.DecoderQueueTimeout):
		return nil, ErrBusy
	}
}
