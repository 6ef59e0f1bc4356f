package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRollBack_AdvisesDeployForMissingState(t *testing.T) {
	const advice = "deploy the previous version to shop-01"
	for name, isEdited := range map[string]bool{"only problem": false, "with an edited cluster": true} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			second := deployStage(applyWeb("2"))
			w.mustRollOut(t, deployStage(applyWeb("1")))
			w.mustRollOut(t, second)
			delete(w.previous, store.PreviousState{RolloutID: second.id, Account: "shop-01"}.SecretName())
			if isEdited {
				w.kubectl("shop-02", applyWeb("hotfix"))
			}
			expectText(t, w.rollBack(t, revert.RollbackOptions{}), advice, "--allow-partial")

			status, err := w.groups().Reverter.RollBack(t.Context(), allVisible, "shops",
				revert.RollbackOptions{AllowPartial: true})
			must.NoError(t, err)
			drift, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
			must.NoError(t, err)
			nextStep := status.Rollback.NextStep(rollback.Command("shops", second.id))
			for _, got := range []string{nextStep, w.rollBack(t, revert.RollbackOptions{})} {
				expectText(t, got, advice)
				if strings.Contains(got, "--allow-partial") != isEdited || strings.Contains(got, "to retry") {
					t.Errorf("got %q, want another rollback only if it can restore a cluster", got)
				}
			}
			got := strings.Join(drift.Summary(), "\n")
			if expectText(t, got, advice); strings.Contains(got, "group rollback") {
				t.Errorf("got %q, want no rollback command", got)
			}
		})
	}
}
