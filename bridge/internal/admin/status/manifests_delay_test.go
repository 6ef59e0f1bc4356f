package status

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestRepeatScan_IgnoresOneStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		durations := []time.Duration{time.Second, time.Second, time.Minute, time.Second, time.Minute, time.Minute, 0}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var delays []time.Duration
		endedAt := time.Now()
		repeatScan(ctx, func(context.Context) error {
			duration := durations[len(delays)]
			delays = append(delays, time.Since(endedAt))
			time.Sleep(duration)
			endedAt = time.Now()
			if len(delays) == len(durations) {
				cancel()
			}
			return nil
		})

		const usual, slow = minScanDelay + scanDelayFactor*time.Second, minScanDelay + scanDelayFactor*time.Minute
		if want := []time.Duration{0, minScanDelay, usual, usual, usual, usual, slow}; !slices.Equal(delays, want) {
			t.Errorf("the scans waited %v, want %v", delays, want)
		}
	})
}
