package group

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Agents decide whom to impersonate, so each dry run, change and read must carry the unchanged user.
func TestRun_SendsUserAndRecordsDisplayName(t *testing.T) {
	for want, caller := range map[string]call.Caller{
		"anonymous":                    {User: "anonymous"},
		"subject u1 (ada@example.com)": {User: "subject u1", DisplayName: "subject u1 (ada@example.com)"},
	} {
		runWithFixture(t, caller.User, func(t *testing.T, w *fixture) {
			w.intercept = func(_ string, op *linkv1.Operation) (*linkv1.Outcome, string, error) {
				if op.GetCaller().GetUser() != caller.User {
					t.Errorf("an operation has the wrong caller: %s", op)
				}
				return nil, "", nil
			}
			g := w.groups()
			_, problem := runOn(call.WithCaller(t.Context(), caller), g, applyWeb("1").op(), true)
			expectText(t, problem, "")
			w.expect(t, webKey, "1 1 1", imageField)
			rollouts, err := g.journal.RecentRollouts(t.Context(), "shops", 1)
			must.NoError(t, err)
			if len(rollouts) != 1 || rollouts[0].User != want {
				t.Errorf("the journal has %+v, want one rollout by %s", rollouts, want)
			}
		})
	}
}
