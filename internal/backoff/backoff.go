// Package backoff pauses before something that failed is tried again.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Backoff is a pause that doubles with each failure. A random part of it keeps many callers that failed at one moment
// from coming back at one moment. The zero value of its counter is ready to use.
type Backoff struct {
	// Base is the first pause at its longest, Maximum the longest of all.
	Base, Max time.Duration

	failures int
}

// Next returns the pause after one more failure: between half and all of Base·2ⁿ, and never more than Maximum.
func (b *Backoff) Next() time.Duration {
	d := b.Base << min(b.failures, 16)
	if d > b.Max || d <= 0 {
		d = b.Max
	}
	b.failures++
	return d/2 + rand.N(d/2+1)
}

// Reset begins with the shortest pause again, because something has worked.
func (b *Backoff) Reset() { b.failures = 0 }

// Sleep waits for d, and returns the cause of ctx's end if that comes first.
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
