package testrun

import (
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

const modulePath = "github.com/fairlead/fairlead"

// toolsPathScript is the prefix for a script that needs buf or golangci-lint.
const toolsPathScript = `tools=$(bin/prepare path tools); export PATH="$tools:$PATH"; `

// parserDirs hold the fuzz targets that are cheap to compile with coverage instrumentation.
const parserDirs = "proto internal agent/internal/config bridge/internal/core/config " +
	"bridge/internal/core/session/agentmetrics bridge/internal/core/operations/kubectl " +
	"bridge/internal/install/armory/settings"

// needsRace reports whether pkg may start goroutines in the product. The two exceptions in proto have tests that check
// that they start none.
func needsRace(pkg string) bool {
	return !slices.Contains([]string{"./internal/repocheck", "./proto/cats", "./proto/link"}, pkg)
}

// racesInGate reports whether the gate runs pkg with the race detector. It selects the packages of the main job, and
// other concurrent packages whose tests are short.
func racesInGate(pkg string) bool {
	if pkg == "./bridge/internal/admin/console" {
		return false // With the race detector, its browser tests keep a core busy for over ten minutes.
	}
	return slices.ContainsFunc([]string{
		"./agent", "./bridge/internal/core/cache", "./bridge/internal/core/operations", "./bridge/internal/core/plugin",
		"./bridge/internal/core/session",
		"./bridge/internal/admin", "./bridge/internal/group/journal", "./bridge/internal/group/registry",
		"./internal/backoff", "./internal/httplimits", "./internal/wake", "./proto/busy", "./proto/certfile",
		"./proto/compress", "./proto/logs",
	}, func(tree string) bool { return pkg == tree || strings.HasPrefix(pkg, tree+"/") })
}

// slowPackages are started first, so that the other packages run alongside them.
func slowPackages() []string {
	return []string{
		"./bridge/internal/admin/console", "./bridge/internal/cli", "./agent/internal/execute",
		"./bridge/internal/core/session",
		"./bridge", "./agent/internal/cluster", "./bridge/internal/core/store", "./bridge/internal/core/cache",
		"./testenv/cmd/testenv", "./agent/internal/fleet", "./bridge/internal/core/operations/peer", "./agent",
		"./agent/internal/session", "./proto/link", "./testenv/fakekube", "./bridge/internal/group",
		"./bridge/internal/core/identity", "./bridge/internal/install",
	}
}

// testPackages returns every directory below root that contains Go tests, as "./dir".
func testPackages(root string) ([]string, error) {
	var dirs []string
	err := fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case isIgnoredDir(name, entry):
			return fs.SkipDir
		case strings.HasSuffix(name, "_test.go"):
			dirs = append(dirs, "./"+path.Dir(name))
		}
		return nil
	})
	slices.Sort(dirs)
	return slices.Compact(dirs), err
}

// isIgnoredDir reports whether entry is a directory without sources.
func isIgnoredDir(name string, entry fs.DirEntry) bool {
	if !entry.IsDir() || name == "." {
		return false
	}
	return entry.Name() == "testdata" || entry.Name() == "target" || strings.HasPrefix(entry.Name(), ".")
}

// isSuite reports whether pkg is an integration suite or in another module, so that a tier has to list it by name.
func isSuite(pkg string) bool {
	if rest, ok := strings.CutPrefix(pkg, "./integration/"); ok {
		dir, _, _ := strings.Cut(rest, "/")
		return !slices.Contains([]string{"benchmarks", "demo", "internal"}, dir)
	}
	return strings.HasPrefix(pkg, "./images/")
}

// unitPackages returns the packages with unit tests.
func unitPackages(root string) ([]string, error) {
	all, err := testPackages(root)
	rest := slices.DeleteFunc(all, func(pkg string) bool {
		return isSuite(pkg) || slices.Contains(slowPackages(), pkg)
	})
	return append(slowPackages(), rest...), err
}

func formatStep() Step {
	return Step{Name: "format", Script: `files=$(gofmt -l .)
if [ -n "$files" ]; then echo "These files are not formatted. Run gofmt -w on them:"; echo "$files"; exit 1; fi`}
}

// modulesStep parses every go.mod file, so that a broken one fails the run before anything is built.
func modulesStep() Step {
	return Step{Name: "modules", Script: `find . -name go.mod -not -path '*/testdata/*' -print0 |
xargs -0 -n1 go mod edit -json >/dev/null`}
}

// lintStep checks all modules of testenv/lint.work in one run. The linter keys its cache by go.mod, so separate runs
// would each analyze the standard library, client-go and gRPC again.
//
// Cached findings have absolute paths, and the linter reads those files to apply exclusions. It therefore checks a copy
// of the sources that has the same path for every checkout, so that all checkouts can share its cache.
//
// The linter has a low priority, so that it does not delay the tests beside it. Only the step has a timeout.
func lintStep() Step {
	env, parallel := build.BulkCompiler()
	return Step{Name: "lint", Env: []string{"GOGC=300", "GOMEMLIMIT=6GiB"}, Script: toolsPathScript + `
dir=$(bin/prepare path cache)/lint
exec 9>"$dir.lock"
flock 9
rm -rf "$dir/source"
mkdir -p "$dir/source"
tar -c --exclude=./.git --exclude=./bin --exclude=./dist --exclude=target --exclude=node_modules . |
  tar -x -C "$dir/source"
cd "$dir/source"
export GOLANGCI_LINT_CACHE="$dir/cache" GOWORK="$PWD/testenv/lint.work"
patterns="./... ./images/... ./integration/install/... ./integration/monitoring/..."
# The linter would download and compile the packages too, but with slower settings.
GOMAXPROCS=16 go list -e -test $patterns >/dev/null
` + strings.Join(env, " ") + " nice go list " + parallel + ` -deps -e -test -export $patterns >/dev/null
nice golangci-lint run --timeout=0 --allow-serial-runners $patterns`}
}

func javaLintStep() Step { return Step{Name: "lint-java", Script: "make -s lint-java"} }

func deckLintStep() Step { return Step{Name: "lint-deck", Script: "make -s lint-deck"} }

func workflowLintStep() Step { return Step{Name: "lint-workflows", Script: "make -s lint-workflows"} }

// packagerStep runs the unit tests of the release build.
func packagerStep() Step {
	return Step{Name: "packager", Dir: "images", Test: &GoTest{Packages: []string{"./internal/..."}}}
}

// distStep builds and pushes a release for all platforms.
func distStep() Step {
	return Step{Name: "dist", Dir: "images", Test: &GoTest{Packages: []string{"./integration"}}}
}

func pluginStep() Step {
	return Step{Name: "plugin", Script: "make -s test-plugin", ReportsDir: "plugin-descriptor/target/surefire-reports"}
}

// maxParallelTests does not depend on the cores, because most parallel tests wait for the timers of a real bridge.
const maxParallelTests = 8

// unitStep runs unit tests without the race detector. They have small heaps, so the default GOGC would collect garbage
// almost continuously. The suites keep the product's own settings.
func unitStep(packages []string) Step {
	test := &GoTest{Packages: packages, Parallel: unitJobs(), ParallelTests: maxParallelTests, GCPercent: 400}
	return Step{Name: "unit", Test: test}
}

// unitSteps returns the steps that run the unit tests: one with the race detector for the packages that race selects,
// and one without it for the others.
func unitSteps(unit []string, race func(pkg string) bool) (plainStep, raceStep Step) {
	plainStep = unitStep(nil)
	plain := plainStep.Test
	// With the race detector, a package keeps a core busy.
	raced := &GoTest{Parallel: jobs(), Race: true}
	for _, pkg := range unit {
		if race(pkg) {
			raced.Packages = append(raced.Packages, pkg)
		} else {
			plain.Packages = append(plain.Packages, pkg)
		}
	}
	return plainStep, Step{Name: "unit-race", Test: raced}
}

// journalStep runs the journal's contract test, which is excluded from builds with the race detector. It is the only
// test of its package that uses a database.
func journalStep(database string) Step {
	test := &GoTest{Packages: []string{"./bridge/internal/group"}, Run: "^TestRolloutJournal_"}
	return Step{Name: database + "-journal", Env: []string{"FAIRLEAD_TEST_DATABASE=" + database}, Test: test}
}

// suiteStep returns the step of a package in integration/.
func suiteStep(name string) Step {
	return Step{Name: name, Test: &GoTest{Packages: []string{"./integration/" + name}}}
}

// spinnakerTestPattern selects the end-to-end test that starts all five services of Spinnaker.
const spinnakerTestPattern = "^TestSpinnaker_"

// spinnakerStep checks the main job on Spinnaker with Fiat.
func spinnakerStep() Step {
	step := withRunPattern(suiteStep("endtoend"), spinnakerTestPattern)
	step.Name = "spinnaker"
	return step
}

// imageKubectlStep compares Clouddriver's operations with a built-in account that has the official images' kubectl.
func imageKubectlStep() Step {
	step := withRunPattern(suiteStep("operations"), "^TestClouddriverOperations_")
	step.Name = "operations-image-kubectl"
	step.Env = []string{"FAIRLEAD_TEST_KUBECTL=1.22"}
	return step
}

// convergenceGateStep runs only the first sequences, because groups are not part of the main job.
func convergenceGateStep() Step {
	step := suiteStep("convergence")
	step.Env = []string{"FAIRLEAD_TEST_SEQUENCES=10"}
	return step
}

// convergenceSoakStep runs the property test of groups with many more sequences than the gate does.
func convergenceSoakStep() Step {
	step := suiteStep("convergence")
	step.Env = []string{"FAIRLEAD_TEST_SEQUENCES=1000"}
	step.NoTimeout, step.Test.Timeout = true, 4*time.Hour
	return step
}

// stageSoakStep runs the stage sequences of the property test on fake clusters.
func stageSoakStep() Step {
	step := withRunPattern(unitStep([]string{"./bridge/internal/group"}), "^TestStages_KeepProperties$")
	step.Name = "stage-sequences"
	step.Env = []string{"FAIRLEAD_TEST_SEQUENCES=1000"}
	return step
}

// fleetTestPattern selects about half of the node suite, so that an interrupted run repeats less.
const fleetTestPattern = "^Test(AgentUpgrade|Handover|SyncOnConnect)"

func nodeFleetStep() Step {
	step := withRunPattern(suiteStep("node"), fleetTestPattern)
	step.Name = "node-fleet"
	return step
}

// These patterns match the tests that build a release or run Spinnaker on a node. Each runs alone.
const (
	quickstartTestPattern = "^TestNewSpinnaker_"
	halyardTestPattern    = "^TestRealHalyard$"
	operatorTestPattern   = "^TestRealOperator$"
	guideTestPattern      = "^Test(Quickstart_|Join_OnNode$)"
	lifecycleTestPattern  = "^TestLifecycle_OnNode$"

	separateInstallTestsPattern = quickstartTestPattern + "|" + halyardTestPattern + "|" + operatorTestPattern + "|" +
		guideTestPattern + "|" + lifecycleTestPattern
)

// installStep runs the tests of the install suite that match pattern.
func installStep(name, pattern string) Step {
	step := withRunPattern(moduleSuiteStep("install"), pattern)
	step.Name = name
	return step
}

// inBackground returns step as a background step.
func inBackground(step Step) Step {
	step.Background = true
	return step
}

// withRunPattern returns step with only the tests that match pattern.
func withRunPattern(step Step, pattern string) Step {
	step.Test.Run = pattern
	return step
}

// withSkipPattern returns step without the tests that match pattern.
func withSkipPattern(step Step, pattern string) Step {
	step.Test.Skip = pattern
	return step
}

// moduleSuiteStep returns the step of a suite that is a separate Go module.
func moduleSuiteStep(name string) Step {
	return Step{Name: name, Dir: "integration/" + name, Test: &GoTest{Packages: []string{"./..."}}}
}

const fullClusterEnv = "FAIRLEAD_TEST_CLUSTER=full"

// fullClusterStep runs a suite on real control planes instead of the embedded API server.
func fullClusterStep(name string) Step {
	step := suiteStep(name)
	step.Env = []string{fullClusterEnv}
	return step
}

// mysqlStep runs the SQL tests and the end-to-end test on MySQL 8. Steps use MariaDB by default.
func mysqlStep() Step {
	return Step{
		Name: "mysql", Env: []string{"FAIRLEAD_TEST_DATABASE=mysql"},
		Test: &GoTest{
			Packages: []string{"./bridge/internal/core/store", "./bridge/internal/core/cache",
				"./integration/endtoend"},
		},
	}
}

// postgresGateStep runs the store's tests and the end-to-end test on PostgreSQL. The unit step runs the tests that
// always start their own kind of server.
func postgresGateStep() Step {
	return Step{
		Name: "postgres", Env: []string{"FAIRLEAD_TEST_DATABASE=postgres"},
		Test: &GoTest{
			Packages: []string{"./integration/endtoend", "./bridge/internal/core/store", "./bridge/internal/group"},
			Run:      "^Test(Store_WithRealServer$|(RolloutJournal|Conversion|PutAccount|ConflictingCachedNames|EndToEnd)_)",
			// The step "spinnaker" has these faults, one of which restarts Clouddriver.
			Skip: "^TestEndToEnd_/./faults",
		},
	}
}

// postgresSteps run the tests that depend on the database on PostgreSQL, one package at a time.
func postgresSteps() []Step {
	// Other steps run these tests, which always start the same kind of server, or none.
	independent := strings.Join([]string{
		"TestPostgres_", "TestUpgrade_ReadsWhatAReleaseStored", "TestWriter_SupportsLowercaseTableNames",
		"TestMigrate_(Widens|Ignores|Completes)", "TestMigrationLock_", "TestOpen_ReloadsCAFile", "TestValidateBody_",
		"TestJSONReader_", "TestQueue_", "TestOpen_VerifiesCloudSQL", "Fuzz",
	}, "|^")
	step := func(name string, test GoTest) Step {
		return Step{Name: name, Env: []string{"FAIRLEAD_TEST_DATABASE=postgres"}, Test: &test}
	}
	return []Step{
		step("postgres", GoTest{Skip: "^" + independent, Packages: []string{
			"./bridge", "./bridge/internal/core/store", "./bridge/internal/core/cache",
			"./bridge/internal/core/session",
			"./bridge/internal/core/session/directory", "./bridge/internal/core/accounts",
			"./bridge/internal/core/accounts/dynamic",
			"./bridge/internal/core/accounts/rejected", "./bridge/internal/migrate/scan",
			"./bridge/internal/core/identity",
			"./bridge/internal/admin/api/viewsapi", "./bridge/internal/core/operations", "./integration/endtoend",
			"./integration/agentrestart",
		}}),
		// These commands depend on the inventory index, the rollout journal and Armory's tables.
		step("postgres-cli", GoTest{
			Packages: []string{"./bridge/internal/cli"},
			Run:      "^Test(InventoryCommands|GroupAbort|GroupSync|SetGroup|Freeze|Receipt|History|MigrateArmory)_",
		}),
		step("postgres-parity", GoTest{Packages: []string{"./integration/parity"}, Run: "^TestCachedViews_"}),
	}
}

// onPostgres returns a step that uses PostgreSQL.
func onPostgres(step Step) Step {
	step.Name = "postgres-" + step.Name
	step.Env = append(step.Env, "FAIRLEAD_TEST_DATABASE=postgres")
	return step
}

// robustnessSoakStep runs about an hour of histories.
func robustnessSoakStep() Step {
	step := withRunPattern(suiteStep("robustness"), "^TestHistories_")
	step.Env = []string{"FAIRLEAD_TEST_SEQUENCES=90"}
	step.NoTimeout, step.Test.Timeout = true, 4*time.Hour
	return step
}

// postgresReleaseSteps run the store's tests, including those without a superuser, on each recent PostgreSQL release.
func postgresReleaseSteps() (steps []Step) {
	for _, release := range build.PostgresReleases() {
		major, _, _ := strings.Cut(release, ".")
		steps = append(steps, Step{
			Name: "postgres-" + major,
			Env:  []string{"FAIRLEAD_TEST_DATABASE=postgres", build.PostgresVariable + "=" + major},
			Test: &GoTest{Packages: []string{"./bridge/internal/core/store"},
				Run: "^Test(Postgres_|Store_WithRealServer$)"},
		})
	}
	return steps
}

// containerStep runs the install suite in containers. It fails without Docker, because no other step runs the images.
func containerStep() Step {
	return Step{Name: "containers", Test: &GoTest{
		Command: []string{"integration/install/with-docker", "integration/install/run", "-env=container"},
		Run:     "TestDeploy_EachInstallPathAndMode/spinnaker-kustomize|TestSuite_CleansUpAfterAbort|TestWithDocker_",
	}}
}
