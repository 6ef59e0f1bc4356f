package endtoend

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/integration/internal/accountview"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

const viewsApp = "gallery"

// viewPaths returns the views that Deck requests for an application. The suite parity compares all views.
func viewPaths(app *scenario.Application) []string {
	application := "/applications/" + app.App
	cluster := application + "/clusters/ACCOUNT/deployment%20" + app.App + "-web"
	paths := []string{
		application + "/serverGroups",
		application + "/serverGroups?expand=true",
		application + "/serverGroupManagers",
		application + "/loadBalancers",
		application + "/clusters",
		application + "/clusters/ACCOUNT",
		cluster,
		cluster + "/kubernetes/serverGroups",
		"/kubernetes/loadBalancers/ACCOUNT/" + app.Namespace + "/service%20" + app.App + "-front",
	}
	for _, kind := range []string{"clusters", "serverGroupManagers", "serverGroups", "instances", "loadBalancers"} {
		paths = append(paths, "/search?pageSize=100&type="+kind+"&q="+app.App)
	}
	return paths
}

// testViews compares the views of the agent account with those of a built-in account for the same cluster.
func (s *spinnaker) testViews(t *testing.T) {
	ctx := must.Context(t, caseTimeout)
	app := newApplication(t, s.Env, viewsApp)
	s.deploy(ctx, t, app, 2, "one")
	s.awaitEqualViews(ctx, t, app, 2)

	// Views that the plugin keeps in memory must follow a change.
	s.deploy(ctx, t, app, 3, "two")
	s.awaitEqualViews(ctx, t, app, 3)
}

// awaitEqualViews waits until the built-in account has polled the application's instances, and all views are equal.
func (s *spinnaker) awaitEqualViews(ctx context.Context, t *testing.T, app *scenario.Application, instances int) {
	t.Helper()
	builtIn := *app
	builtIn.Account = s.Clusters[0].StockAccount
	_, _, err := builtIn.AwaitViews(ctx, scenario.Running(instances))
	must.NoError(t, err)

	// The built-in account can need another poll, which takes 30 seconds.
	must.NoError(t, testenv.Wait(must.Context(t, 2*time.Minute), func(ctx context.Context) error {
		var differences []error
		for _, path := range viewPaths(app) {
			differences = append(differences, s.compareView(ctx, path, builtIn.Account, app.Account))
		}
		return errors.Join(differences...)
	}))
}

func (s *spinnaker) compareView(ctx context.Context, path, builtInAccount, agentAccount string) error {
	var parts []any
	accounts := []string{builtInAccount, agentAccount}
	for i, account := range accounts {
		var view any
		if err := s.RESTAs(testenv.DeveloperUser).Get(ctx, accountview.PathFor(path, account), &view); err != nil {
			return err
		}
		others := append(slices.Delete(slices.Clone(accounts), i, i+1), movedAccount)
		isShared := !strings.Contains(path, accountview.Placeholder)
		part, _ := accountview.Projection{Account: account, Others: others, IsShared: isShared}.Apply(view)
		if accountview.IsEmpty(part) {
			return fmt.Errorf("GET %s has nothing of account %s", path, account)
		}
		parts = append(parts, part)
	}

	if difference := cmp.Diff(parts[0], parts[1]); difference != "" {
		return fmt.Errorf("GET %s differs (-built-in +agent):\n%s", path, difference)
	}
	return nil
}
