package testrun

import (
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

const repository = "../../.."

func tier(t *testing.T, name string) Plan {
	t.Helper()
	plan, err := Tier(repository, name)
	must.NoError(t, err)
	return plan
}

// wholeGate returns the steps of .ci/run.
func wholeGate(t *testing.T) Plan {
	t.Helper()
	return Plan{Stages: slices.Concat(tier(t, "test").Stages, tier(t, "ci").Stages)}
}

func stepNames(plan Plan) []string {
	var names []string
	for _, stage := range plan.Stages {
		for _, step := range stage.Steps {
			names = append(names, step.Name)
		}
	}
	return names
}

// runsAllTests reports whether plan runs all tests of pkg in the default configuration.
func runsAllTests(plan Plan, pkg string) bool {
	isSplitBy := func(pattern string) bool { return hasStep(plan, pkg, pattern, "") && hasStep(plan, pkg, "", pattern) }
	if hasStep(plan, pkg, "", "") || isSplitBy(fleetTestPattern) || isSplitBy(spinnakerTestPattern) {
		return true
	}
	if isSuite(pkg) && hasStep(plan, pkg, "", ownClouddriverTestPattern) {
		return true // The pattern matches no test of a suite.
	}
	return hasStep(plan, pkg, quickstartTestPattern, "") && hasStep(plan, pkg, halyardTestPattern, "") &&
		hasStep(plan, pkg, operatorTestPattern, "") && hasStep(plan, pkg, guideTestPattern, "") &&
		hasStep(plan, pkg, "", separateInstallTestsPattern)
}

// hasStep reports whether plan tests pkg in the default configuration, with the given -run and -skip patterns.
func hasStep(plan Plan, pkg, run, skip string) bool {
	for _, stage := range plan.Stages {
		for _, step := range stage.Steps {
			if step.Test == nil || step.Test.Run != run || step.Test.Skip != skip ||
				step.Env != nil && !slices.Equal(step.Env, []string{fullClusterEnv}) {
				continue
			}
			if step.testsDir(path.Clean(pkg)) {
				return true
			}
		}
	}
	return false
}

func TestTier_IncludesEverySuite(t *testing.T) {
	packages, err := testPackages(repository)
	must.NoError(t, err)
	if !slices.Contains(packages, "./integration/install") || !slices.Contains(packages, "./bridge") {
		t.Fatalf("the list of packages is incomplete: %v", packages)
	}
	gate, full := tier(t, "test"), tier(t, "test-all")
	for _, pkg := range packages {
		if !runsAllTests(full, pkg) {
			t.Errorf("make test-all does not run %s: add it to fullTier", pkg)
		}
		if !isSuite(pkg) && !runsAllTests(gate, pkg) {
			t.Errorf("make test does not run the unit tests of %s", pkg)
		}
	}
}

func TestTier_GateHasRequiredStepsAndTestAllIncludesThem(t *testing.T) {
	gate, full := stepNames(wholeGate(t)), stepNames(tier(t, "test-all"))
	for _, name := range []string{
		"format", "modules", "generated", "lint", "lint-java", "lint-deck", "lint-workflows", "unit", "deferred",
		"convergence", "compat", "postgres", "unit-race", "cachefields", "endtoend", "plugin", "node", "pluginhost",
		"replay", "packager", "badinput", "robustness", "spinnaker", "hooks",
	} {
		if !slices.Contains(gate, name) {
			t.Errorf("the gate lacks step %s", name)
		}
		plan, err := Select(repository, "test", []string{name})
		must.NoError(t, err)
		if got := stepNames(plan); len(got) != 2 || !slices.Contains(got, name) {
			t.Errorf("make test ONLY=%s runs %v, want that step and the setup", name, got)
		}
	}
	for _, name := range gate {
		if name != "deferred" && !slices.Contains(full, name) { // test-all defers nothing.
			t.Errorf("make test-all lacks step %s", name)
		}
	}
}

func TestLintStep_IncludesEveryModuleWithTests(t *testing.T) {
	packages, err := testPackages(repository)
	must.NoError(t, err)
	patterns := strings.Fields(strings.ReplaceAll(lintStep().Script, `"`, " "))
	for _, pkg := range packages {
		for dir := path.Clean(pkg); dir != "."; dir = path.Dir(dir) {
			_, err := os.Stat(path.Join(repository, dir, "go.mod"))
			if err == nil && !slices.Contains(patterns, "./"+dir+"/...") {
				t.Errorf("the linter does not check %s: add %s to lintStep and to testenv/lint.work", pkg, dir)
			}
		}
	}
}

func TestTier_TestAllRunsUnitTestsWithRaceDetector(t *testing.T) {
	plan, err := tier(t, "test-all").Only([]string{"unit"})
	must.NoError(t, err)
	want := []string{"./proto/link", "./internal/repocheck", "./proto/cats"}
	for _, stage := range plan.Stages {
		for _, step := range stage.Steps {
			if step.Test != nil && !slices.Equal(step.Test.Packages, want) {
				t.Errorf("these packages run without the race detector: %v", step.Test.Packages)
			}
		}
	}
}

func TestTier_OnlySoakDrawsSeed(t *testing.T) {
	t.Setenv(seed.EnvVar, "")
	for name, wantFixed := range map[string]bool{"test": true, "test-all": true, "soak": false} {
		if first, second := tier(t, name).Env, tier(t, name).Env; slices.Equal(first, second) != wantFixed {
			t.Errorf("make %s ran with %v and then with %v", name, first, second)
		}
	}
}

func TestPlanOnly_KeepsSetupAndRejectsUnknownStep(t *testing.T) {
	plan, err := tier(t, "test").Only([]string{"endtoend"})
	must.NoError(t, err)
	if names := stepNames(plan); !slices.Equal(names, []string{"prepare", "endtoend"}) {
		t.Errorf("steps are %v", names)
	}
	_, err = tier(t, "test").Only([]string{"end-to-end"})
	if err == nil || !strings.Contains(err.Error(), "endtoend") {
		t.Errorf("got %v, want an error that lists the steps", err)
	}
}
