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

func TestAbort_EndsCommandOfKilledBridge(t *testing.T) {
	for _, delay := range []time.Duration{0, rollout.OwnerHeartbeatTimeout + time.Second} {
		runWithFixture(t, delay.String(), func(t *testing.T, w *fixture) {
			id, s := w.crashDuring(t, applyWeb("1").op(), "shop-00"), w.groups().Supervisor
			expectState := func(want string) {
				t.Helper()
				if got := w.journal[id].State; got != want {
					t.Fatalf("the rollout is %s, want %s", got, want)
				}
			}
			time.Sleep(delay)
			must.NoError(t, s.CleanUpJournal(t.Context()))
			expectState("running")
			_, err := s.Abort(t.Context(), "shops", "", "ada")
			must.NoError(t, err)
			if delay == 0 { // The bridge could still be running.
				expectState("running")
				time.Sleep(rollout.OwnerHeartbeatTimeout + time.Second)
				must.NoError(t, s.CleanUpJournal(t.Context()))
			}
			expectState("interrupted")
		})
	}
}
