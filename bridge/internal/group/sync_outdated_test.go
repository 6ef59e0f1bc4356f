package group

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/restore"
	"github.com/fairlead/fairlead/bridge/internal/group/syncer"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestSync_NamesCauseOfOutdatedState(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		w.mustRollOut(t, deployStage(applyWeb("1")))
		w.mustRollOut(t, deployStage(applyWeb("2")))
		w.kubectl("shop-01", applyWeb("hotfix"))
		w.rollBack(t, restore.RollbackOptions{})
		for _, dryRun := range []bool{true, false} {
			result, err := w.groups().Syncer.Sync(t.Context(), allVisible,
				syncer.Request{Group: "shops", DryRun: dryRun})
			must.NoError(t, err)
			if len(result.OutdatedKeys) != 1 {
				t.Fatalf("got the outdated keys %q, want one", result.OutdatedKeys)
			}
			expectText(t, result.OutdatedCauses[result.OutdatedKeys[0]], "its last rollback is incomplete in shop-01",
				"fairlead group rollback shops ")
		}
	})
}
