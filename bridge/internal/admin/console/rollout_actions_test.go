package console

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/admin"
	"github.com/fairlead/fairlead/internal/testing/must"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

func TestRollbackPage_AllowsPartialRollbackAfterDryRunTimeout(t *testing.T) {
	body := New(Options{}, admin.ConsoleBackend{}).pageTemplates["rollout_rollback"]().Lookup("body")
	summary := summarizeRollout(&adminv1.Rollout{Id: "1", State: "stopped"})
	for prediction, hasTimedOut := range map[string]bool{"": true, "2 clusters would be restored": false} {
		var text strings.Builder
		must.NoError(t, body.Execute(&text, rollbackPage{rolloutSummary: summary, Prediction: prediction}))
		for _, part := range []string{`name="partial" value="1"`, "Roll back anyway", "previous state are skipped"} {
			if strings.Contains(text.String(), part) != hasTimedOut {
				t.Errorf("the page must contain %q only after a timeout:\n%s", part, &text)
			}
		}
	}
}
