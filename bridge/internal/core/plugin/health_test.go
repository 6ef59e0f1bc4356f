package plugin

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/internal/testing/must"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// fakeHealthChecker is a HealthChecker that reports the hold timeout as the reason.
type fakeHealthChecker struct{ runnerFunc }

func (fakeHealthChecker) CheckHealth(_ context.Context, account string, _ *linkv1.Operation, holdTimeout time.Duration,
	_ io.Writer) (*linkv1.Outcome, *clouddriverv1.Health, error) {
	return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE},
		&clouddriverv1.Health{Reason: fmt.Sprint(account, " was held for ", holdTimeout)}, nil
}

func TestExecute_ChecksHealthOnlyOfOneRequestedResource(t *testing.T) {
	runner := fakeHealthChecker{func(context.Context, string, *linkv1.Operation, call.Options,
		io.Writer) (*linkv1.Outcome, error) {
		return &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE}, nil
	}}
	for _, c := range []struct {
		args               string
		requested, checked bool
	}{
		{"-o json get deployment web", true, true},
		{"-o json get deployment web", false, false},
		{"-o json get deployment", true, false},
		{"delete deployment/web", true, false},
	} {
		request := executeRequest("prod", strings.Fields(c.args)...)
		if c.requested {
			request["healthCheck"] = map[string]any{"holdMs": 1500}
		}
		body, err := io.ReadAll(recordResponse(t.Context(), t, newFakeRegistry(newAccount("prod")), runner, "Execute",
			request))
		must.NoError(t, err)
		if text := string(body); !strings.Contains(text, `"exit"`) ||
			strings.Contains(text, "prod was held for 1.5s") != c.checked {
			t.Errorf("%+v: got %q", c, text)
		}
	}
}

func TestValidateManifests_ReportsEachProblem(t *testing.T) {
	e := startInMemoryServer(t, newFakeRegistry(), nil)
	manifest := func(name, failAfter string) string {
		return fmt.Sprintf(`{"kind":"Job","metadata":{"name":%q,"annotations":{"fairlead.io/fail-after":%s}}}`, name,
			failAfter)
	}
	request := `{"account":"prod","manifests":[` + manifest("valid", `"30s"`) + "," + manifest("number", "30") + "," +
		manifest("word", `"soon"`) + "]}"
	response := e.send(e.newRequest(t.Context(), "POST", "ValidateManifests", "application/json", []byte(request)))
	body, err := io.ReadAll(response.Body)
	must.NoError(t, err)
	if text := string(body); strings.Count(text, "invalid value") != 2 || !strings.Contains(text, `Job \"number\"`) ||
		!strings.Contains(text, `Job \"word\"`) {
		t.Errorf("got %s", text)
	}
}
