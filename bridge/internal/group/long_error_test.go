package group

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestRollout_StoresCauseOfLongError(t *testing.T) {
	withFixture(t, func(t *testing.T, w *fixture) {
		const cause = "cannot convert int64 to string"
		w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
			if op.GetRehearsal() != nil {
				return serverError("BadRequest", "patch: "+strings.Repeat("é", 5000)+": "+cause), "", nil
			}
			return nil, "", nil
		}
		expectText(t, w.rollOut(t, deployStage(applyWeb("1"))), cause)
		list, err := w.groups().Statuses.Rollouts(t.Context(), "shops", "", 1)
		must.NoError(t, err)
		expectText(t, list[0].Members[0].Reason, "patch: é", "é…é", cause)
	})
}
