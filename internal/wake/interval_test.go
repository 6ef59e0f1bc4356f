package wake

import (
	"context"
	"iter"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestEvery_YieldsUntilContextEndsOrLoopBreaks(t *testing.T) {
	for name, test := range map[string]struct {
		every       func(context.Context, time.Duration) iter.Seq[time.Time]
		breakAfter  int
		wantSeconds []float64
	}{
		"Every":                  {Every, 0, []float64{2, 4}},
		"Every with break":       {Every, 1, []float64{2}},
		"NowAndEvery":            {NowAndEvery, 0, []float64{0, 2, 4}},
		"NowAndEvery with break": {NowAndEvery, 1, []float64{0}},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			var got []float64
			start := time.Now()
			for now := range test.every(ctx, 2*time.Second) {
				if got = append(got, now.Sub(start).Seconds()); len(got) == test.breakAfter {
					break
				}
			}
			if !slices.Equal(got, test.wantSeconds) {
				t.Errorf("%s yielded after %v seconds, want %v", name, got, test.wantSeconds)
			}
		})
	}
}
