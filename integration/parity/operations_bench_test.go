package parity

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
)

// The targets for the time from a completed task to its effect in a view, and from there to rows that match everything
// that controllers have changed in response.
const (
	maxMedianViewDelay = time.Second
	maxViewDelay       = 5 * time.Second
	maxRowsDelay       = 10 * time.Second
)

// BenchmarkViews_DelayAfterOperation measures how soon the cached views show each operation, and fails if a target is
// missed. Run it on an idle machine with -benchtime=1x: each iteration starts a new environment.
func BenchmarkViews_DelayAfterOperation(b *testing.B) {
	for _, version := range matrix.Select(b, testenv.AvailableVersions(b)) {
		b.Run(version, func(b *testing.B) {
			var views, rows []time.Duration
			for b.Loop() {
				s := newSuite(b, version, seed.Get(b))
				must.NoError(b, testenv.Wait(must.Context(b, 5*time.Minute),
					func(ctx context.Context) error { return s.checkAgentInSync(ctx, s.pairs[0]) }))
				for _, delay := range runOperations(b, s) {
					views, rows = append(views, delay.view), append(rows, delay.rows)
				}
			}
			slices.Sort(views)
			b.ReportMetric(0, "ns/op")
			for _, m := range []struct {
				unit       string
				got, limit time.Duration
			}{
				{"median-view-ms", views[len(views)/2], maxMedianViewDelay},
				{"max-view-ms", slices.Max(views), maxViewDelay},
				{"max-rows-ms", slices.Max(rows), maxRowsDelay},
			} {
				b.ReportMetric(float64(m.got.Milliseconds()), m.unit)
				if m.got > m.limit {
					b.Errorf("%s is %d, want at most %d", m.unit, m.got.Milliseconds(), m.limit.Milliseconds())
				}
			}
		})
	}
}
