package group

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSyncOnConnect_StopsAfterRestoreUntilSyncOrDeploy(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.addMember()
		w.restoredAt = time.Now().UnixMilli()
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 1 2 -", imageField)
		w.expectBehind(t, "Unknown DatabaseRestored Unknown DatabaseRestored", "fairlead group drift shops")

		_, err := w.groups().Syncer.Sync(t.Context(), allVisible,
			syncer.Request{Group: "shops", Accounts: []string{"shop-01"}})
		must.NoError(t, err)
		w.expectBehind(t, "Unknown Unknown Unknown DatabaseRestored")
		w.sync(t)
		w.addMember()
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "2 2 2 2 2", imageField)

		w.restoredAt = time.Now().UnixMilli()
		time.Sleep(time.Second)
		w.deployWithout(t, "shop-01", applyWeb("3"))
		w.syncAutomatically(t, time.Hour)
		w.expect(t, webKey, "3 3 3 3 3", imageField)
	})
}

func TestBehind_IsUnknownAfterRestoreUntilMembersMatch(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		restoreBackup := w.backUpDatabase()
		w.deployWithout(t, "shop-02", applyWeb("2"))
		restoreBackup()
		w.restoredAt = time.Now().UnixMilli()
		w.expectBehind(t, "Unknown Unknown Unknown", "the database was restored")
		w.sync(t)
		w.expect(t, webKey, "2 2 1", imageField)
		w.expectBehind(t, "Unknown Unknown Unknown")
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.expectBehind(t, "- - -")
	})
}

func TestSync_ConfirmsRestoredStateWithoutDisconnectedMember(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.leaveBehind(t)
		w.restoredAt = time.Now().UnixMilli()
		w.setConnected("shop-01", false)
		w.sync(t)
		w.setConnected("shop-01", true)
		w.syncAutomatically(t, time.Hour)
		w.expectBehind(t, "- - -")
	})
}

func TestSync_RecreatesNothingFromRestoredStateWithoutOverwrite(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.deployWithout(t, "shop-02", applyWeb("1"))
		restoreBackup := w.backUpDatabase()
		w.rollBack(t, revert.RollbackOptions{})
		restoreBackup()
		w.restoredAt = time.Now().UnixMilli()
		for range 2 {
			w.expectSync(t, "DatabaseRestored DatabaseRestored MembersDisagree", "--overwrite", "delete it through")
			w.expect(t, webKey, "- - -", imageField)
		}
		_, err := w.groups().Syncer.Sync(t.Context(), allVisible, syncer.Request{Group: "shops", Overwrite: true})
		must.NoError(t, err)
		w.expect(t, webKey, "1 1 1", imageField)
		w.expectBehind(t, "- - -")
	})
}
