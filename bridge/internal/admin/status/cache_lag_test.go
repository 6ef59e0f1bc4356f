package status

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestCacheLag_ExcludesTheWaitForClouddriversTables(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, enqueuedAt := &Monitor{}, time.Now()
		expectLag := func(want time.Duration) {
			t.Helper()
			if got := m.excludeTemplateWait(time.Since(enqueuedAt)); got != want {
				t.Errorf("got a lag of %s, want %s", got, want)
			}
		}
		time.Sleep(2 * time.Minute)
		expectLag(0)
		m.templateTablesFoundAt.Store(new(time.Now()))
		time.Sleep(time.Minute)
		expectLag(time.Minute)
		enqueuedAt = time.Now().Add(-time.Second)
		expectLag(time.Second)
	})
}
