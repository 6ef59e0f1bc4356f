package endtoend

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// The tests in this file use settings that are optional in 2026.4, and that Spinnaker is making its defaults.
const (
	provenanceSetting = "kubernetes.v2.applyProvenanceAnnotations: true"
	jackson3Setting   = "spring.http.converters.preferred-json-mapper: jackson"
)

// addSetting adds a line to Clouddriver's configuration, which takes effect at its next start.
func (s *spinnaker) addSetting(t *testing.T, setting string) {
	t.Helper()
	path := filepath.Join(s.Dir(), "clouddriver", "config", "clouddriver.yml")
	config, err := os.ReadFile(path)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(path, append(config, setting+"\n"...), 0o600))
}

// testProvenance reruns a release with provenanceSetting. The rerun changes only annotations, so a rollback must return
// to the release before it.
func (s *spinnaker) testProvenance(t *testing.T) {
	const secondImage = "example.com/catalog:2"
	ctx := must.Context(t, caseTimeout)
	fleet := &scenario.Fleet{Env: s.Env, CLI: s.cli}
	must.NoError(t, fleet.SetGroup(ctx, true))
	must.NoError(t, orca.AwaitAccess(ctx, s.RESTAs(testenv.DeveloperUser), scenario.FleetApp, scenario.FleetGroup))
	for _, image := range []string{scenario.GoodImage, secondImage, secondImage} {
		_, err := s.orca.RunToSuccess(ctx, scenario.FleetApp, fleetStage(image))
		must.NoError(t, err)
	}
	if output, err := scenario.RunCLI(ctx, s.Env, s.cli, scenario.FleetManifest(secondImage), "diff",
		scenario.FleetGroup, "-f", "-"); err != nil {
		t.Errorf("the deployed manifest differs: %v\n%s", err, output)
	}

	s.runCLI(ctx, t, "group", "rollback", scenario.FleetGroup, "--yes")
	members, err := fleet.AwaitGoodRelease(ctx)
	must.NoError(t, err)
	if members[0].Deployment.Annotations["provenance.spinnaker.io/execution-id"] == "" {
		t.Error("Clouddriver has written no provenance annotation")
	}
}

// testJackson3 restarts Clouddriver with jackson3Setting. Spring then calls methods of the plugin's response advice
// that earlier converters do not use.
func (s *spinnaker) testJackson3(t *testing.T) {
	ctx := must.Context(t, caseTimeout)
	s.addSetting(t, jackson3Setting)
	must.NoError(t, s.Restart(ctx, "clouddriver", 0, true))

	accounts, err := s.REST().Accounts(ctx)
	must.NoError(t, err)
	if !slices.Contains(accounts, s.Clusters[0].Account) {
		t.Errorf("the accounts are %v, want the agent's among them", accounts)
	}
}
