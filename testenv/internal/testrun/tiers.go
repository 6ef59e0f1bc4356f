package testrun

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"

	"github.com/fairlead/fairlead/internal/testing/seed"
)

// Tier returns the plan of a make target: check, test, ci, test-all, test-upstream or soak.
func Tier(root, name string) (Plan, error) {
	unit, err := unitPackages(root)
	if err != nil {
		return Plan{}, err
	}
	switch name {
	case "check":
		return checkTier(unit), nil
	case "test":
		return testTier(unit), nil
	case "ci":
		return ciTier(root, unit), nil
	case "test-all":
		return fullTier(unit).withPackageTimeout(fullPackageTimeout), nil
	case "test-upstream":
		return upstreamTier(), nil
	case "soak":
		return soakTier(unit), nil
	}
	return Plan{}, fmt.Errorf("unknown tier %q: choose from check, test, ci, test-all, test-upstream, soak", name)
}

// jobs returns how many test environments run at the same time. Each one can keep a core busy.
func jobs() int { return min(runtime.GOMAXPROCS(0), 4) }

// unitJobs returns how many packages of unit tests run at the same time. They wait for more than half of their time.
func unitJobs() int { return 2 * jobs() }

// gateEnv selects released binaries for the control plane and one fixed Clouddriver release.
func gateEnv() []string { return []string{"FAIRLEAD_CONTROL_PLANE=prebuilt", "FAIRLEAD_TEST_MATRIX="} }

func checkTier(unit []string) Plan {
	changed := Step{Name: "unit", Test: &GoTest{Packages: unit, Parallel: unitJobs(), Cached: true}}
	return Plan{
		Env:    gateEnv(),
		Stages: append(staticStages("check"), Stage{Steps: []Step{withBasicSetup(changed)}}),
	}
}

// testTier needs only Go, MariaDB, Redis, a JDK and Maven. It leaves the tests that need more to ciTier.
func testTier(unit []string) Plan {
	return Plan{Env: gateEnv(), RecordsDeferred: true, Stages: []Stage{
		prepareStage("test"),
		{Jobs: jobs(), Steps: []Step{
			withBasicSetup(unitStep(unit)), pluginStep(),
			withBasicSetup(withRunPattern(suiteStep("endtoend"), "^TestDeploy_")),
		}},
	}}
}

// longCompatTestsPattern selects the compatibility tests that only test-all runs.
const longCompatTestsPattern = "WithClouddriver|OnPostgres|FailsNoStage"

// ownClouddriverTestPattern selects the unit test that starts a Clouddriver. Only test-all runs it.
const ownClouddriverTestPattern = "^TestBuiltInAccounts_InRealClouddriver$"

// ciTier is the part of the gate that follows testTier.
func ciTier(root string, unit []string) Plan {
	plain, raced := unitSteps(unit, racesInGate)
	deferred := deferredStep(root, plain.Test.Packages) // The race step defers nothing.
	robustness := withRunPattern(suiteStep("robustness"), "^Test(Histories|Plans|Writes)_")
	return Plan{Env: gateEnv(), Stages: []Stage{
		{Required: true, Steps: []Step{formatStep(), modulesStep()}},
		prepareStage("gate"),
		{Required: true, Jobs: jobs(), Steps: quickChecks()},
		// Spinnaker's services need most of the machine to start in time, so only short suites run beside them.
		{Jobs: jobs(), Steps: []Step{
			spinnakerStep(), suiteStep("cachefields"), suiteStep("replay"), suiteStep("badinput"),
			suiteStep("pluginhost"), suiteStep("hooks"), packagerStep(),
		}},
		// Long suites come first, so that none of them runs alone at the end.
		{Jobs: jobs(), Steps: []Step{
			inBackground(lintStep()), raced, robustness, convergenceGateStep(),
			withSkipPattern(suiteStep("compat"), longCompatTestsPattern), postgresGateStep(),
		}},
		// These steps start real control planes, whose requests time out beside the race detector and the linter.
		{Jobs: jobs(), Steps: []Step{
			withSkipPattern(deferred, ownClouddriverTestPattern), withRunPattern(suiteStep("node"), "^TestCanary_"),
		}},
	}}
}

func fullTier(unit []string) Plan {
	plain, raced := unitSteps(unit, needsRace)
	return Plan{
		Env: []string{"FAIRLEAD_CONTROL_PLANE=source", "FAIRLEAD_TEST_MATRIX=full"},
		Stages: append(staticStages(""),
			Stage{Setup: true, Steps: []Step{{Name: "class-archive", Script: "go run ./testenv/cmd/testenv archive"}}},
			Stage{Steps: []Step{plain, raced}},
			// Long suites come first, so that none of them runs alone at the end.
			Stage{Jobs: jobs(), Steps: slices.Concat([]Step{
				withSkipPattern(moduleSuiteStep("install"), separateInstallTestsPattern), fullClusterStep("groups"),
				suiteStep("fastreads"), suiteStep("permissions"), suiteStep("compat"), suiteStep("cachereads"),
				suiteStep("problems"), suiteStep("accounts"), suiteStep("operations"), suiteStep("dynamicaccounts"),
				suiteStep("parity"), suiteStep("polling"), suiteStep("convergence"), suiteStep("regressions"),
				moduleSuiteStep("monitoring"), suiteStep("migrate"), imageKubectlStep(), mysqlStep(), containerStep(),
			}, postgresSteps(), postgresReleaseSteps(), []Step{
				{Name: "fuzz-smoke", Script: `make -s fuzz FUZZTIME=1000x IN="` + parserDirs + `"`},
				withSkipPattern(suiteStep("endtoend"), spinnakerTestPattern), spinnakerStep(),
				suiteStep("identity"), suiteStep("sso"),
				fullClusterStep("replay"), suiteStep("cacheisolation"),
				suiteStep("agentrestart"), suiteStep("pluginhost"), suiteStep("badinput"), suiteStep("cachefields"),
				journalStep("mariadb"), journalStep("mysql"), journalStep("postgres"), pluginStep(), packagerStep(),
				suiteStep("hooks"),
			})},
			// This step compiles for five platforms, which would starve any suite next to it.
			Stage{Steps: []Step{distStep()}},
			// These suites depend on real heartbeats and timeouts, so each one has the machine to itself.
			Stage{Steps: []Step{
				fullClusterStep("robustness"),
				onPostgres(withRunPattern(suiteStep("robustness"), "^Test(Histories|Replicas|Restore)_")),
				suiteStep("overload"), suiteStep("deck"),
				fullClusterStep("pipelines"), withSkipPattern(suiteStep("node"), fleetTestPattern), nodeFleetStep(),
				installStep("quickstart", quickstartTestPattern), installStep("halyard", halyardTestPattern),
				installStep("operator", operatorTestPattern), installStep("install-guide", guideTestPattern),
				installStep("lifecycle", lifecycleTestPattern), suiteStep("differential"),
			}},
		),
	}
}

// upstreamTier detects a change in Clouddriver or Orca that breaks Fairlead. A missing service must not look like
// success.
func upstreamTier() Plan {
	// The nightly workflow omits the other pipeline tests on Spinnaker 1.x.
	const basicTests = "Pipelines|FleetCancel|GroupRestarts"
	extended := withSkipPattern(suiteStep("pipelines"), "^Test(Record|"+basicTests+")$")
	extended.Name = "pipelines-extended"
	return Plan{Env: gateEnv(), ForbidsSkips: true, Stages: []Stage{
		prepareStage("programs control-plane mariadb redis plugin"),
		{Steps: []Step{
			suiteStep("hooks"), withRunPattern(suiteStep("endtoend"), "^TestEndToEnd_"),
			withRunPattern(suiteStep("pipelines"), "^Test("+basicTests+")$"), extended, suiteStep("migrate"),
			withRunPattern(suiteStep("operations"), "^TestDefaultNamespace_"),
		}},
	}}
}

func soakTier(unit []string) Plan {
	plain, raced := unitSteps(unit, needsRace)
	fresh := cmp.Or(os.Getenv(seed.EnvVar), fmt.Sprint(rand.Int64()))
	return Plan{
		Env: []string{"FAIRLEAD_CONTROL_PLANE=source", "FAIRLEAD_TEST_MATRIX=full", seed.EnvVar + "=" + fresh},
		Stages: []Stage{prepareStage(""), {Steps: []Step{plain, raced}}, {Steps: []Step{
			pluginStep(), suiteStep("parity"), robustnessSoakStep(), onPostgres(robustnessSoakStep()),
			convergenceSoakStep(), stageSoakStep(),
			{Name: "fuzz", Script: "make -s fuzz", NoTimeout: true},
			{Name: "fuzz-plugin", Script: "make -s fuzz-plugin"},
			{Name: "simulation", Script: "make -s simulate", NoTimeout: true},
		}}},
	}
}

// staticStages returns the stages that check and test-all start with. parts is passed to bin/prepare.
func staticStages(parts string) []Stage {
	return []Stage{
		{Required: true, Steps: []Step{formatStep(), modulesStep()}},
		prepareStage(parts),
		{Required: true, Steps: append(quickChecks(), lintStep())},
	}
}

// quickChecks returns the static checks that take seconds.
func quickChecks() []Step {
	generated := Step{Name: "generated", Script: toolsPathScript +
		"proto/generate --check && go run ./plugin-descriptor/cmd/deck-bundle -check"}
	return []Step{javaLintStep(), generated, deckLintStep(), workflowLintStep()}
}

func prepareStage(parts string) Stage {
	return Stage{Required: true, Setup: true, Steps: []Step{{Name: "prepare", Script: "bin/prepare " + parts}}}
}
