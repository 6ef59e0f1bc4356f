package endtoend

import (
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

// testOtherDatabase gives the bridge a database of its own. That database has Clouddriver's template tables, so all of
// the bridge's writes succeed.
func testOtherDatabase(t *testing.T, version string) {
	other := testenv.StartDatabase(t, testenv.DefaultDatabase())
	env := testenv.UpForTest(t, testenv.Options{Clouddriver: version, WithoutKubectl: true,
		ConfigureBridge: func(config map[string]any) { config["database"] = map[string]any{"dsn": other.DSN} }})
	ctx := must.Context(t, 6*time.Minute)

	text, err := scenario.AwaitFinding(ctx, env, "database-shared", "fault")
	must.NoError(t, err)
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	status, err := admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	must.NoError(t, err)
	problems := status.Msg.GetProblems()
	if len(problems) != 1 || !strings.HasPrefix(problems[0], text) ||
		!strings.Contains(problems[0], "set database.dsn") {
		t.Errorf("got the problems %q, want only %q with its fix", problems, text)
	}
	must.NoError(t, env.REST().Get(ctx, "/health", nil))
}
