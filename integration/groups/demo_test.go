package groups

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// This test runs the steps that end "make demo". The pipeline suite covers the same features with a Clouddriver.
func TestDemoFleet_RollsBackBadCanary(t *testing.T) {
	options := testenv.Options{
		Clouddriver: testenv.NoClouddriver, Cluster: testenv.EmbeddedCluster, WithoutKubectl: true,
	}
	scenario.AddFleet(&options)
	fleet := &scenario.Fleet{Env: testenv.UpForTest(t, options), CLI: testenv.Program(t, testenv.CLIProgram)}
	ctx := must.Context(t, 5*time.Minute)
	deploy := func(image string) string {
		t.Helper()
		failure, err := fleet.Deploy(ctx, image)
		must.NoError(t, err)
		if (failure != "") != (image == scenario.BadImage) {
			t.Fatalf("image %s: unexpected result %q", image, failure)
		}
		return failure
	}
	must.NoError(t, fleet.SetGroup(ctx, true))
	deploy(scenario.GoodImage)
	before, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	if scenario.CheckRolledBack(before, before) == nil {
		t.Error("the demo accepts a rollback that never happened")
	}

	diff, err := fleet.Diff(ctx, scenario.BadImage)
	must.NoError(t, err)
	if !strings.Contains(diff, "5 clusters") || strings.Count(diff, "crash") != 1 {
		t.Errorf("want the image change once for 5 clusters, got:\n%s", diff)
	}
	if failure := deploy(scenario.BadImage); !strings.Contains(failure, scenario.FleetCanary) {
		t.Errorf("the error does not name the canary: %s", failure)
	}
	after, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.CheckRolledBack(before, after))

	must.NoError(t, fleet.SetGroup(ctx, false))
	deploy(scenario.BadImage)
	if _, err := fleet.AwaitGoodRelease(ctx); err == nil || !strings.Contains(err.Error(), scenario.BadImage) {
		t.Errorf("without a rollback, the demo must report the canary's bad image; got %v", err)
	}
}
