package endtoend

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// testRollout deploys a good release to a group in waves, and then a bad one that must not pass the canary.
func (s *spinnaker) testRollout(t *testing.T) {
	ctx := must.Context(t, caseTimeout)
	fleet := &scenario.Fleet{Env: s.Env, CLI: s.cli}
	must.NoError(t, fleet.SetGroup(ctx, true))
	must.NoError(t, orca.AwaitAccess(ctx, s.RESTAs(testenv.DeveloperUser), scenario.FleetApp, scenario.FleetGroup))

	_, err := s.orca.RunToSuccess(ctx, scenario.FleetApp, fleetStage(scenario.GoodImage))
	must.NoError(t, err)
	before, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	if scenario.CheckRolledBack(before, before) == nil {
		t.Fatal("the check accepts a rollback that never happened")
	}

	diff, err := fleet.Diff(ctx, scenario.BadImage)
	must.NoError(t, err)
	if !strings.Contains(diff, "5 clusters") || strings.Count(diff, "crash") != 1 {
		t.Errorf("want the image change once for 5 clusters, got:\n%s", diff)
	}

	execution, err := s.orca.Run(ctx, scenario.FleetApp, fleetStage(scenario.BadImage))
	must.NoError(t, err)
	if execution.Status != orca.Terminal || !strings.Contains(execution.ErrorText(), scenario.FleetCanary) {
		t.Errorf("got %s, want a failure that names the canary", execution)
	}
	after, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	must.NoError(t, scenario.CheckRolledBack(before, after))
}

func fleetStage(image string) object {
	return orca.DeployStage(scenario.FleetGroup, scenario.FleetApp, scenario.FleetManifest(image))
}
