package group

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRollBack_ReportsStartAfterCallerDisconnects(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		g, result := w.groups(), make(chan error, 1)
		ctx, disconnect := context.WithCancel(t.Context())
		go func() {
			_, err := g.Reverter.RollBack(ctx, allVisible, "shops", revert.RollbackOptions{NoWait: true})
			result <- err
		}()
		synctest.Wait() // The request waits for the job runner.
		disconnect()
		synctest.Wait()
		go func() { _ = g.Reverter.Run(t.Context()) }()
		must.NoError(t, <-result)
		time.Sleep(time.Minute)
		w.expect(t, webKey, "- - -", imageField)
	})
}
