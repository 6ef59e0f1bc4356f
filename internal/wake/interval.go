package wake

import (
	"context"
	"iter"
	"time"
)

// Every yields the time after each interval until ctx ends. Like time.Ticker, it drops ticks while the loop is busy.
func Every(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, false)
}

// NowAndEvery is like Every, but first yields immediately, even if ctx has ended.
func NowAndEvery(ctx context.Context, interval time.Duration) iter.Seq[time.Time] {
	return ticks(ctx, interval, true)
}

func ticks(ctx context.Context, interval time.Duration, immediate bool) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for more := !immediate || yield(time.Now()); more; {
			select {
			case <-ctx.Done():
				return
			case now := <-ticker.C:
				more = yield(now)
			}
		}
	}
}
