package group

import (
	"testing"
	"time"
)

func TestAutoRollback_KeepsRolloutThatRanDuringRestoredBackup(t *testing.T) {
	runWithAutoRollback(t, "it succeeded later", func(t *testing.T, w *fixture) {
		w.specs[0].Waves[0].Soak = time.Minute
		ended := w.start(t, deployStage(applyWeb("2")))
		var restoreBackup func()
		w.withLock(func() { restoreBackup = w.backUpDatabase() })
		expectText(t, <-ended, "")
		restoreBackup()
		w.restoredAt = time.Now().UnixMilli()
		w.runRollbacks(t, time.Hour)
		w.expect(t, webKey, "2 2 2", imageField)
	})
}
