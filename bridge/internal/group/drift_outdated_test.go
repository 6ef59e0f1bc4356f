package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestDrift_NamesCauseOfOutdatedState(t *testing.T) {
	patch := func(t *testing.T, w *fixture) {
		w.mustRollOut(t, patchLiveObject("x"))
	}
	for name, c := range map[string]struct {
		change func(*testing.T, *fixture)
		want   string
	}{
		"patch": {patch, "(patch n/deployment web) changed it without a manifest; deploy the version that you want"},
		"patch and scale": {func(t *testing.T, w *fixture) {
			patch(t, w)
			w.mustRollOut(t, newStage("Scale", inNamespace("scale deployment/web --replicas=5")))
		}, "(patch n/deployment web) changed it"},
		"patch and complete rollback": {func(t *testing.T, w *fixture) {
			patch(t, w)
			w.mustRollOut(t, deployStage(applyWeb("2")))
			w.rollBack(t, revert.RollbackOptions{})
		}, "(patch n/deployment web) changed it"},
		"stopped rollout": {func(t *testing.T, w *fixture) {
			expectText(t, w.rollOut(t, deployStage(applyWeb(crashingImage))), "not healthy")
		}, `did not succeed; deploy the version that you want, or run "fairlead group rollback shops `},
		"incomplete rollback": {func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("2")))
			w.kubectl("shop-01", applyWeb("hotfix"))
			w.rollBack(t, revert.RollbackOptions{})
		}, "its last rollback is incomplete in shop-01;"},
	} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			w.mustRollOut(t, deployStage(applyWeb("1")))
			c.change(t, w)
			report, err := w.groups().Comparer.Drift(t.Context(), allVisible, "shops", nil)
			must.NoError(t, err)
			expectText(t, strings.Join(report.Summary(), "\n"), c.want)
		})
	}
}
