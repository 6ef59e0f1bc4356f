package group

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAbort_ReportsWhetherItStopsTheRollback(t *testing.T) {
	runWithAutoRollback(t, "two aborts", func(t *testing.T, w *fixture) {
		w.intercept = func(string, *linkv1.Operation) (*linkv1.Outcome, string, error) {
			time.Sleep(5 * time.Second)
			return nil, "", nil
		}
		ended := w.start(t, deployStage(applyWeb(crashingImage)))
		expectEffect := func(want rollout.AbortEffect) {
			t.Helper()
			result, err := w.groups().Supervisor.Abort(t.Context(), "shops", "", "ada")
			must.NoError(t, err)
			if len(result.IDs) != 1 || result.Effects[result.IDs[0]] != want {
				t.Errorf("got %+v, want %s", result, want)
			}
		}
		time.Sleep(30 * time.Second)
		expectEffect(rollout.RollbackFollows)
		time.Sleep(8 * time.Second)
		expectEffect(rollout.RollbackStopped)
		expectText(t, <-ended, "aborted by ada")
	})
}
