package group

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRollBack_ReportsStartAfterCallerDisconnects(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deploy(applyWeb("1")))
		g, result := w.groups(), make(chan error, 1)
		ctx, disconnect := context.WithCancel(t.Context())
		go func() {
			_, err := g.RollBack(ctx, "shops", RollbackOptions{NoWait: true})
			result <- err
		}()
		job := <-g.rollbackJobs // The test stands in for RunRollbacks.
		disconnect()
		synctest.Wait()
		job.onRecorded()
		must.NoError(t, <-result)
	})
}
