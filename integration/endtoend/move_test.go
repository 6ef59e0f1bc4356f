package endtoend

import (
	"context"
	"testing"

	"connectrpc.com/connect"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/testenv"
)

const (
	moveApp = "billing"
	// movedAccount is a built-in account that the first agent declares too.
	movedAccount = "prod"
)

// testMove moves a built-in account to its agent and back, with the commands of the README.
func (s *spinnaker) testMove(t *testing.T) {
	ctx := must.Context(t, 2*caseTimeout)
	app := newApplication(t, s.Env, moveApp)
	app.Account = movedAccount
	s.deploy(ctx, t, app, 1, "built-in")
	if n := s.countChanges(ctx, t); n != 0 {
		t.Fatalf("the agent made %d changes before the move", n)
	}

	s.runCLI(ctx, t, "adopt", "--accounts", movedAccount)
	s.runCLI(ctx, t, "adopt", "--apply", "--soak", "5s", "--accounts", movedAccount)
	s.expectUsable(ctx, t, app, 2, "moved")
	changesOfAgent := s.countChanges(ctx, t)
	if changesOfAgent == 0 {
		t.Error("the deploy after the move did not use the agent")
	}

	s.runCLI(ctx, t, "adopt", "--rollback", "--yes", "--accounts", movedAccount)
	s.expectUsable(ctx, t, app, 3, "moved back")
	if n := s.countChanges(ctx, t); n != changesOfAgent {
		t.Errorf("the agent made %d changes after the move back", n-changesOfAgent)
	}
}

// expectUsable checks that a developer deploys a release and sees it, and that an outsider cannot read it.
func (s *spinnaker) expectUsable(ctx context.Context, t *testing.T, app *scenario.Application, replicas int,
	release string) {
	t.Helper()
	s.deploy(ctx, t, app, replicas, release)
	_, _, err := app.AwaitViews(ctx, scenario.Running(replicas))
	must.NoError(t, err)

	path := "/manifests/" + app.Account + "/" + app.Namespace + "/deployment%20" + app.App + "-web"
	if err := s.Gate.REST(testenv.OutsiderUser).Get(ctx, path, nil); !isForbidden(err) {
		t.Errorf("%s: an outsider reads the account: got %v, want a denial", release, err)
	}
}

// countChanges returns the number of changes to movedAccount in the bridge's history.
func (s *spinnaker) countChanges(ctx context.Context, t *testing.T) int {
	t.Helper()
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(t, err)
	history, err := admin.ListOperations(ctx,
		connect.NewRequest(&adminv1.ListOperationsRequest{Account: movedAccount, Mutations: true}))
	must.NoError(t, err)
	return len(history.Msg.GetOperations())
}
