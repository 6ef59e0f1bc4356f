// Package polling runs the end-to-end test with a real Clouddriver that caches in Redis, and a bridge in polling mode.
package polling

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/fairlead/fairlead/integration/internal/matrix"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
)

// namespace holds the applications of all tests.
const namespace = "shop"

// fixture is an environment whose first cluster has both an agent account and a built-in account.
type fixture struct {
	*scenario.Application

	env   *testenv.Env
	admin adminv1connect.AdminServiceClient
}

func TestEndToEnd_OnRedis(t *testing.T) {
	for _, version := range matrix.Select(t, testenv.AvailableVersions(t)) {
		t.Run(version, func(t *testing.T) {
			f := newFixture(t, version)
			if !t.Run("a deploy appears in the views", f.testDeploy) {
				return
			}
			t.Run("the views equal those of a built-in account", f.testParity)
			t.Run("the bridge caches and records nothing for polls", f.testNoWrites)
			t.Run("a group rolls back a bad canary", f.testGroup)
			t.Run("a disconnected agent does not empty the views", f.testAgentDown)
			t.Run("a paused account keeps its views", f.testPause)
			t.Run("a stopped bridge does not empty the views", f.testBridgeDown)
			t.Run("a delete reaches the views", f.testDelete)
			t.Run("a bridge in SQL mode reports the Redis cache", f.testModeMismatch)
			t.Run("the documented move to SQL mode leaves no polled rows", f.testMoveToSQL)
		})
	}
}

func newFixture(t *testing.T, version string) *fixture {
	options := testenv.Options{
		Clouddriver: version, Cache: testenv.RedisCache, Cluster: testenv.EmbeddedCluster, Stock: true,
		Configure: func(config map[string]any) {
			config["redis"].(map[string]any)["poll"] = shortPolls()
			limitStockAccount(config)
		},
	}
	scenario.AddFleet(&options)
	env := testenv.UpForTest(t, options)
	kube, err := env.Kube(0)
	must.NoError(t, err)
	admin, err := env.Bridges[0].AdminClient()
	must.NoError(t, err)
	f := &fixture{env: env, admin: admin, Application: &scenario.Application{
		REST: env.REST(), Kube: kube, Account: env.Clusters[0].Account, App: "storefront", Namespace: namespace,
	}}
	must.NoError(t, f.EnsureNamespace(t.Context()))
	return f
}

// shortPolls returns the settings of Clouddriver's scheduler. The timeout limits how long the lock of a stopped
// Clouddriver delays the next poll.
func shortPolls() map[string]any {
	return map[string]any{"intervalSeconds": 4, "errorIntervalSeconds": 4, "timeoutSeconds": 60}
}

// limitStockAccount limits the built-in account to one namespace, because a poll runs kubectl for each namespace.
func limitStockAccount(config map[string]any) {
	stock := config["kubernetes"].(map[string]any)["accounts"].([]any)[0].(map[string]any)
	stock["namespaces"] = []any{namespace}
}

func (f *fixture) testDeploy(t *testing.T) {
	ctx := must.Context(t, 4*time.Minute)
	_, err := f.Deploy(ctx, f.Manifests(2, "one")...)
	must.NoError(t, err)
	_, _, err = f.AwaitViews(ctx, scenario.Running(2))
	must.NoError(t, err)
	f.scaleAndAwaitViews(ctx, t, 3)
	_, err = scenario.AwaitFinding(ctx, f.env, "plugin-self-check", "ok")
	must.NoError(t, err)
	if status := f.status(ctx, t); status.GetCacheMode() != "polling" || len(status.GetProblems()) > 0 {
		t.Errorf("the bridge has the mode %q and the problems %q", status.GetCacheMode(), status.GetProblems())
	}
}

func (f *fixture) testParity(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	stock := f.env.Clusters[0].StockAccount
	for _, view := range []string{"serverGroups?expand=true", "serverGroupManagers", "loadBalancers"} {
		must.NoError(t, testenv.Wait(ctx, func(ctx context.Context) error {
			var entries []json.RawMessage
			if err := f.REST.Get(ctx, "/applications/"+f.App+"/"+view, &entries); err != nil {
				return err
			}
			byAccount := map[string][]any{}
			for _, entry := range entries {
				var owner struct{ Account string }
				must.NoError(t, json.Unmarshal(entry, &owner))
				var value any
				must.NoError(t, json.Unmarshal([]byte(strings.ReplaceAll(string(entry), stock, f.Account)), &value))
				byAccount[owner.Account] = append(byAccount[owner.Account], value)
			}
			if diff := cmp.Diff(byAccount[stock], byAccount[f.Account], ignoreOrder); diff != "" ||
				len(byAccount[stock]) == 0 {
				return fmt.Errorf("%s: %d entries of the built-in account (-) differ from the agent account (+):\n%s",
					view, len(byAccount[stock]), diff)
			}
			return nil
		}))
	}
}

// ignoreOrder compares JSON arrays as sets, because Clouddriver builds its lists from hash sets.
var ignoreOrder = cmpopts.SortSlices(func(a, b any) bool { return fmt.Sprint(a) < fmt.Sprint(b) })

func (f *fixture) testNoWrites(t *testing.T) {
	ctx := must.Context(t, 2*time.Minute)
	tables, err := f.env.RowsChanged(ctx)
	must.NoError(t, err)
	for table := range tables {
		if strings.HasPrefix(table, "cats_v1_") {
			t.Errorf("the bridge wrote to %s", table)
		}
	}
	// Nothing but polls has used this account.
	history, err := f.admin.ListOperations(ctx,
		connect.NewRequest(&adminv1.ListOperationsRequest{Account: scenario.FleetCanary}))
	must.NoError(t, err)
	for _, op := range history.Msg.GetOperations() {
		if strings.Contains(op.GetTarget(), "replicaSet") {
			t.Fatalf("the history has a poll: %v", op)
		}
	}
}

func (f *fixture) testGroup(t *testing.T) {
	ctx := must.Context(t, 5*time.Minute)
	fleet := &scenario.Fleet{Env: f.env, CLI: testenv.Program(t, testenv.CLIProgram)}
	must.NoError(t, fleet.SetGroup(ctx, true))
	failure, err := fleet.Deploy(ctx, scenario.GoodImage)
	if must.NoError(t, err); failure != "" {
		t.Fatal(failure)
	}
	before, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	failure, err = fleet.Deploy(ctx, scenario.BadImage)
	if must.NoError(t, err); !strings.Contains(failure, scenario.FleetCanary) || !strings.Contains(failure, "crash") {
		t.Errorf("the error does not name the canary and the cause: %s", failure)
	}
	after, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.CheckRolledBack(before, after))
}

func (f *fixture) testDelete(t *testing.T) {
	ctx := must.Context(t, 3*time.Minute)
	app := *f.Application
	app.App = "shortlived"
	_, err := app.Deploy(ctx, app.Manifests(1, "one")...)
	must.NoError(t, err)
	_, _, err = app.AwaitViews(ctx, scenario.Running(1))
	must.NoError(t, err)
	_, err = app.Delete(ctx)
	must.NoError(t, err)
	_, _, err = app.AwaitViews(ctx, scenario.Deleted)
	must.NoError(t, err)
}

// scaleAndAwaitViews changes the cluster without Spinnaker, and waits until the views show the change.
func (f *fixture) scaleAndAwaitViews(ctx context.Context, t *testing.T, replicas int) {
	t.Helper()
	must.NoError(t, f.ScaleDirectly(ctx, replicas))
	_, _, err := f.AwaitViews(ctx, scenario.Running(replicas))
	must.NoError(t, err)
}

func (f *fixture) status(ctx context.Context, t *testing.T) *adminv1.GetStatusResponse {
	t.Helper()
	response, err := f.admin.GetStatus(ctx, connect.NewRequest(&adminv1.GetStatusRequest{}))
	must.NoError(t, err)
	return response.Msg
}
