package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestFindStageRollout_ReturnsNewestRunOfStage(t *testing.T) {
	for name, execution := range map[string]string{"short ID": "e", "truncated header": strings.Repeat("e", 62)} {
		runWithFixture(t, name, func(t *testing.T, w *fixture) {
			want := map[string]string{"stage": ""}
			for _, stageID := range []string{"stage1", "stage1", "stage10"} {
				s := deployStage(applyWeb(stageID)).inPipeline(execution + ":" + stageID + ":3")
				w.mustRollOut(t, s)
				want[stageID] = s.id
				cleanup := newStage("CleanupArtifacts", inNamespace("delete configMap/a-v000 --ignore-not-found=true"))
				w.mustRollOut(t, cleanup.inPipeline(execution+":"+stageID+":9"))
			}
			for stageID, id := range want {
				got, err := w.groups().Statuses.FindStageRollout(t.Context(), "shops", execution, stageID)
				must.NoError(t, err)
				if got == nil && id != "" || got != nil && got.ID != id {
					t.Errorf("%s: got %+v, want the rollout %q", stageID, got, id)
				}
			}
		})
	}
}
