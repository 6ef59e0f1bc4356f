package endtoend

import (
	"context"
	"maps"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/differential"
	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// caseTimeout allows for a machine that runs other suites too.
const caseTimeout = 6 * time.Minute

type object = map[string]any

// spinnaker is an environment with Clouddriver, Orca, Gate, Fiat and Front50.
type spinnaker struct {
	*testenv.Env

	// orca runs pipelines as testenv.DeveloperUser.
	orca *orca.Client
	cli  string
}

func TestSpinnaker_DoesTheMainJob(t *testing.T) {
	s := startSpinnaker(t)
	storefront := newApplication(t, s.Env, storefrontApp)

	// These cases mostly wait for Orca and for polls, and they use different applications.
	var cases sync.WaitGroup
	for name, test := range map[string]func(*testing.T){
		"deploy":          func(t *testing.T) { testDeploys(t, s.Env, storefront) },
		"views":           s.testViews,
		"differential":    func(t *testing.T) { differential.CompareOnSimulatedNodes(t, s.Env) },
		"permissions":     s.testPermissions,
		"move":            s.testMove,
		"rollout":         s.testRollout,
		"account changes": s.testAccountChanges,
	} {
		cases.Go(func() { t.Run(name, test) })
	}
	cases.Wait()

	t.Run("self-check", func(t *testing.T) { testSelfCheck(t, s.Env) })
	t.Run("one connection for each agent", func(t *testing.T) { testSingleConnection(t, s.Env) })
	s.addSetting(t, provenanceSetting) // The last fault restarts Clouddriver.
	t.Run("faults", func(t *testing.T) { testFaults(t, s.Env, storefront) })
	t.Run("provenance", s.testProvenance)
	t.Run("secrets", func(t *testing.T) { testNoSecretLeaks(t, s.Env) })
	t.Run("Jackson 3", s.testJackson3)
}

func startSpinnaker(t *testing.T) *spinnaker {
	options := testenv.Options{
		Stock: true, Gate: true, Fiat: true, Configure: configureClouddriver,
		ExtraClusters: []string{restrictedAccount},
		Permissions: map[string]testenv.Permissions{
			restrictedAccount: {Read: []string{testenv.OpsRole}, Write: []string{testenv.OpsRole}},
		},
	}
	scenario.AddFleet(&options)
	configureFleet := options.ConfigureAgent
	options.ConfigureAgent = func(config object) {
		configureFleet(config)
		addSecondAccount(config)
	}
	env := testenv.UpForTest(t, options)

	ctx := must.Context(t, caseTimeout)
	applications := []string{storefrontApp, deletedApp, viewsApp, permissionsApp, moveApp, scenario.FleetApp}
	for _, application := range applications {
		must.NoError(t, orca.CreateApplication(ctx, env, application))
	}
	for _, application := range applications {
		must.NoError(t, orca.AwaitAccess(ctx, env.RESTAs(testenv.DeveloperUser), application, env.Clusters[0].Account))
	}
	return &spinnaker{Env: env, orca: orca.NewClient(env), cli: testenv.Program(t, testenv.CLIProgram)}
}

// configureClouddriver adds the built-in account that testMove moves.
func configureClouddriver(config object) {
	kubernetes := config["kubernetes"].(object)
	accounts := kubernetes["accounts"].([]any)
	moved := maps.Clone(accounts[0].(object))
	moved["name"] = movedAccount
	moved["namespaces"] = []string{"shop-" + moveApp}
	kubernetes["accounts"] = append(accounts, moved)
}

// addSecondAccount gives two of the agents another account. It has no permissions, so movedAccount must inherit them.
func addSecondAccount(config object) {
	kubernetes := config["kubernetes"].(object)
	first := kubernetes["accounts"].([]any)[0].(object)
	name, hasSecond := map[any]string{"demo": movedAccount, restrictedAccount: changedAccount}[first["name"]]
	if hasSecond {
		kubernetes["accounts"] = []any{first, object{"name": name, "kubeconfigFile": first["kubeconfigFile"]}}
	}
}

// runCLI returns the output of a command that must succeed.
func (s *spinnaker) runCLI(ctx context.Context, t *testing.T, arguments ...string) string {
	t.Helper()
	output, err := scenario.RunCLI(ctx, s.Env, s.cli, nil, arguments...)
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return output
}

// deploy runs a pipeline that deploys a release of an application to its account, and requires it to succeed.
func (s *spinnaker) deploy(ctx context.Context, t *testing.T, app *scenario.Application, replicas int, release string) {
	t.Helper()
	stage := orca.DeployStage(app.Account, app.App, app.Manifests(replicas, release)...)
	_, err := s.orca.RunToSuccess(ctx, app.App, stage)
	must.NoError(t, err)
}
