// Package backoff provides exponential backoff for retries.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff is a delay that doubles with each failure. Jitter keeps callers that failed together from retrying together.
// Only BaseDelay and MaxDelay need to be set.
type Backoff struct {
	// BaseDelay is the upper bound of the first delay, and MaxDelay is the upper bound of all delays.
	BaseDelay, MaxDelay time.Duration

	failureCount int
}

// Next records a failure and returns the delay before the next attempt. The upper bound starts at BaseDelay and doubles
// with each failure, up to MaxDelay. The delay is a random value between half of that bound and the bound.
func (b *Backoff) Next() time.Duration {
	d := b.BaseDelay << min(b.failureCount, 16)
	if d > b.MaxDelay || d <= 0 {
		d = b.MaxDelay
	}
	b.failureCount++
	return d/2 + rand.N(d/2+1)
}

// Reset restarts from the shortest delay. Call it after a success.
func (b *Backoff) Reset() { b.failureCount = 0 }

// Sleep waits for d. If ctx ends first, it returns the cause.
func Sleep(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-timer.C:
		return nil
	}
}
