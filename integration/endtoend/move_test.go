package endtoend

import (
	"context"
	"errors"
	"testing"
	"time"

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

	movedAt := time.Now()
	s.runCLI(ctx, t, "adopt", "--accounts", movedAccount)
	s.runCLI(ctx, t, "adopt", "--apply", "--soak", "5s", "--accounts", movedAccount)
	s.expectUsable(ctx, t, app, 2, "moved")

	movedBackAt := time.Now()
	s.runCLI(ctx, t, "adopt", "--rollback", "--yes", "--accounts", movedAccount)
	s.expectUsable(ctx, t, app, 3, "moved back")

	for _, change := range s.awaitAgentChanges(ctx, t) {
		if at := change.GetReceived().AsTime(); at.Before(movedAt) || at.After(movedBackAt) {
			t.Errorf("the agent changed the built-in account: %v", change)
		}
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

// awaitAgentChanges waits until the bridge's history has changes to movedAccount, and returns them.
func (s *spinnaker) awaitAgentChanges(ctx context.Context, t *testing.T) (changes []*adminv1.Operation) {
	t.Helper()
	admin, err := s.Bridges[0].AdminClient()
	must.NoError(t, err)
	must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
		history, err := admin.ListOperations(ctx,
			connect.NewRequest(&adminv1.ListOperationsRequest{Account: movedAccount, Mutations: true}))
		if err != nil {
			return err
		}
		if changes = history.Msg.GetOperations(); len(changes) == 0 {
			return errors.New("the deploy after the move did not use the agent")
		}
		return nil
	}))
	return changes
}
