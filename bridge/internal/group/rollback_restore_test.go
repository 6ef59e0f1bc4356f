package group

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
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
	runWithAutoRollback(t, "it stops after the restore", func(t *testing.T, w *fixture) {
		w.specs[0].Waves[0].Soak = time.Minute
		ended := w.start(t, deployStage(applyWeb("2")))
		w.withLock(func() { w.restoredAt = time.Now().UnixMilli() })
		if _, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada"); err != nil {
			t.Fatal(err)
		}
		expectText(t, <-ended, "the database was restored", "deploy the version")
		w.runRollbacks(t, time.Hour)
		w.expect(t, webKey, "2 1 1", imageField)
	})
}

func TestWaitingRollback_NeedsUserAfterRestore(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		s := deployStage(applyWeb("2"))
		w.mustRollOut(t, s)
		w.setOutage("shop-02", agentDisconnected)
		w.rollBack(t, revert.RollbackOptions{})
		restoreBackup := w.backUpDatabase()
		w.setOutage("shop-02", noOutage)
		w.runRollbacks(t, time.Minute)
		w.mustRollOut(t, deployStage(applyWeb("2")))
		restoreBackup()
		w.restoredAt = time.Now().UnixMilli()
		w.runRollbacks(t, time.Hour)
		w.expect(t, webKey, "2 2 2", imageField)
		w.expectIncomplete(t, 0, 1)
		expectText(t, w.storedRollback(s.id).NextStep("retry"), "the database was restored", "deploy the version")

		// The other members are recorded as restored, so a retry would change only this one.
		expectText(t, w.rollBack(t, revert.RollbackOptions{RolloutID: s.id}), "error: ", "the database was restored")
		w.expect(t, webKey, "2 2 2", imageField)

		w.mustRollOut(t, deployStage(applyWeb("3")))
		w.runRollbacks(t, time.Minute)
		w.expectIncomplete(t, 0, 0)
		w.setOutage("shop-02", agentDisconnected)
		w.rollBack(t, revert.RollbackOptions{})
		w.setOutage("shop-02", noOutage)
		w.runRollbacks(t, time.Minute)
		w.expect(t, webKey, "2 2 2", imageField)
	})
}
