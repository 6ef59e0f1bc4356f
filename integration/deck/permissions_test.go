package deck

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

const (
	userWithoutAccount     = testenv.OutsiderUser
	userWithoutApplication = testenv.ReaderUser
	// liveValue is the tag of oldImage. It is in the clusters and in the diff, but not in the pipeline.
	liveValue = "2.4.0"
)

func TestPermissions_HideLiveValuesWithoutRead(t *testing.T) {
	f := newFixture(t, object{"waves": waves("0s", "0s")})
	developer, id := f.start(withPlugin, deployStage(group, deployment(newImage)))
	developer.expect(executionStatus, orca.Succeeded)
	developer.expect(rolloutCard, "4 of 4 clusters changed", "Complete", liveValue)
	developer.inspect("complete")
	execution, err := f.orcaClient().Get(t.Context(), id)
	must.NoError(t, err)
	f.checkViewsRequireRead("fairlead-rollout_" + id + "_" + execution.Stage(0).ID)
	f.checkTaskHasNoLiveValue(id)

	plugin := f.browseAs(userWithoutAccount, withPlugin, stageRoute(id))
	plugin.expect(stagePanel, "Rollout details are unavailable", "READ")
	plugin.expectAbsent("body", liveValue)
	plugin.inspect("forbidden")
	stock := f.browseAs(userWithoutAccount, withoutPlugin, stageRoute(id))
	stock.expect(stageTabs+" .active", "Deploy Status")
	stock.expectAbsent("body", liveValue)
	stock.inspect("forbidden")
}

func (f *fixture) checkViewsRequireRead(rolloutView string) {
	t, ctx := f.t, f.t.Context()
	for view, want := range map[string]string{
		rolloutView: liveValue, "fairlead-group": canary, "fairlead-accounts": "accounts",
	} {
		if got, err := f.readView(ctx, testenv.DeveloperUser, group, application, view); err != nil ||
			!strings.Contains(got, want) {
			t.Errorf("%s with READ: got %s, %v, want %q", view, got, err, want)
		}
		for _, user := range []string{userWithoutAccount, userWithoutApplication} {
			if got, err := f.readView(ctx, user, group, application, view); !hasStatus(err, http.StatusForbidden) {
				t.Errorf("%s as %s: got %s, %v, want status 403", view, user, got, err)
			}
		}
	}

	// READ on another application must not be enough.
	f.wait(func(ctx context.Context) error {
		_, err := f.readView(ctx, userWithoutApplication, group, publicApplication, "fairlead-group")
		return err
	})
	got, err := f.readView(ctx, userWithoutApplication, group, publicApplication, rolloutView)
	var problem *viewProblem
	isNotFound := errors.As(err, &problem) && problem.ReasonCode == "RolloutNotFound"
	if !isNotFound && !hasStatus(err, http.StatusForbidden) {
		t.Errorf("rollout through another application: got %s, %v, want RolloutNotFound or status 403", got, err)
	}
}

// checkTaskHasNoLiveValue reads the routes of an execution that do not check permissions on the account.
func (f *fixture) checkTaskHasNoLiveValue(id string) {
	f.t.Helper()
	execution, err := f.orcaClient().Get(f.t.Context(), id)
	must.NoError(f.t, err)
	for _, path := range []string{
		"/pipelines/" + id, "/tasks/" + id + "/details/" + execution.Stage(0).Context.Tasks[0].ID,
	} {
		var body json.RawMessage
		f.wait(func(ctx context.Context) error { return f.Gate.REST(userWithoutAccount).Get(ctx, path, &body) })
		if text := string(body); !strings.Contains(text, "starting rollout") || strings.Contains(text, liveValue) {
			f.t.Errorf("%s: want the task log without the live value %s, got %s", path, liveValue, text)
		}
	}
}
