package testrun

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// Plan is a tier: stages that run one after another.
type Plan struct {
	// Env applies to every step.
	Env    []string
	Stages []Stage
	// ForbidsSkips fails the run if a test is skipped for any reason.
	ForbidsSkips bool
	// RecordsDeferred makes a run that passes list its deferred tests for deferredStep.
	RecordsDeferred bool

	// isPartial is true if Only selected the steps. They always run, and the checkpoint keeps them for a whole run.
	isPartial bool
}

// Stage is a list of steps that start in order.
type Stage struct {
	// Jobs is the maximum number of steps that run at the same time, without background steps. Zero means one.
	Jobs int
	// Required stops the run if the stage fails, so that a quick check does not wait for the slow steps.
	Required bool
	// Setup keeps the stage when Plan.Only selects steps.
	Setup bool
	Steps []Step
}

// Step is one command. Exactly one of Script and Test is set.
type Step struct {
	Name string
	// Dir is the working directory, relative to the repository.
	Dir string
	Env []string
	// Script is a Bash script. The script is a check that passes if it exits with status zero.
	Script string
	// ReportsDir is the directory, relative to Dir, in which Script must leave Maven Surefire reports. It may be empty.
	ReportsDir string
	Test       *GoTest
	// NoTimeout exempts the step from stepTimeout, because the caller chooses its duration.
	NoTimeout bool
	// Background starts the step together with the previous one. It is for a step that starts no test environment, and
	// can use the cores while the suites wait.
	Background bool
}

// testsDir reports whether the step runs the package in dir, which is relative to the repository.
func (s Step) testsDir(dir string) bool {
	return s.Test != nil && slices.ContainsFunc(s.Test.Packages, func(pattern string) bool {
		base, isRecursive := strings.CutSuffix(path.Join(s.Dir, pattern), "/...")
		return dir == base || isRecursive && strings.HasPrefix(dir, base+"/")
	})
}

// mayUse reports whether a file of the repository can affect the step. Only the tests of other packages cannot, except
// in the two packages that look up tests by name.
func (s Step) mayUse(file string) bool {
	return !strings.HasSuffix(file, "_test.go") || strings.Contains(file, "/testdata/") ||
		s.Test == nil || s.Test.Command != nil ||
		slices.ContainsFunc([]string{path.Dir(file), "internal/repocheck", "integration/overload"}, s.testsDir)
}

// GoTest describes a run of `go test`.
type GoTest struct {
	Packages []string
	// Run and Skip are the values of the flags -run and -skip.
	Run, Skip string
	Race      bool
	// Parallel is the number of packages that run at the same time. Zero means one.
	Parallel int
	// ParallelTests is the value of -parallel. Zero means the number of cores.
	ParallelTests int
	// Defers limits the tests to build.BasicScope.
	Defers bool
	// Timeout replaces packageTimeout unless it is zero.
	Timeout time.Duration
	// Cached accepts cached results.
	Cached bool
	// GCPercent is the value of GOGC for the tests and the programs that they start. Zero leaves GOGC unset. It does
	// not apply with Cached.
	GCPercent int
	// Command replaces `go test` and its packages with a wrapper that accepts the same flags.
	Command []string
}

const (
	// packageTimeout is how long the tests of one package may take.
	packageTimeout = 40 * time.Minute
	// fullPackageTimeout applies to make test-all, in which a suite runs on each Clouddriver release.
	fullPackageTimeout = 2 * packageTimeout
	// stepTimeout stops a step that hangs outside of its tests.
	stepTimeout = 2 * time.Hour
)

// command returns the command line of the test run.
func (g GoTest) command() []string {
	command := []string{"go", "test"}
	if g.Command != nil {
		command = slices.Clone(g.Command)
	}
	// The linter runs go vet. Debug information only slows down linking.
	command = append(command, "-json", "-vet=off", "-ldflags=-w",
		"-timeout="+cmp.Or(g.Timeout, packageTimeout).String(), fmt.Sprintf("-p=%d", max(g.Parallel, 1)))
	if !g.Cached {
		wrapper := "env -u GOGC -u GOMEMLIMIT"
		if g.GCPercent > 0 {
			wrapper += fmt.Sprintf(" GOGC=%d", g.GCPercent)
		}
		command = append(command, "-count=1", "-exec="+wrapper)
	}
	if g.Race {
		command = append(command, "-race")
	}
	if g.ParallelTests > 0 {
		command = append(command, fmt.Sprintf("-parallel=%d", g.ParallelTests))
	}
	if g.Run != "" {
		command = append(command, "-run="+g.Run)
	}
	if g.Skip != "" {
		command = append(command, "-skip="+g.Skip)
	}
	return append(command, g.Packages...)
}

// env returns the environment of the go command.
func (g GoTest) env() []string {
	var env []string
	if !g.Cached {
		// -exec removes these settings for the tests.
		env = build.CompilerEnv()
	}
	if g.Defers {
		env = append(env, build.ScopeVariable+"=basic")
	} else {
		env = append(env, build.ScopeVariable+"=1")
	}
	if g.Race {
		env = append(env, "CGO_ENABLED=1", "GORACE=atexit_sleep_ms=100")
	}
	return env
}

// withPackageTimeout sets the timeout of each Go test step, and returns p.
func (p Plan) withPackageTimeout(timeout time.Duration) Plan {
	for _, stage := range p.Stages {
		for _, step := range stage.Steps {
			if step.Test != nil {
				step.Test.Timeout = timeout
			}
		}
	}
	return p
}

// Only returns the plan with its setup stages and the named steps. With no names, it returns the whole plan.
func (p Plan) Only(names []string) (Plan, error) {
	if len(names) == 0 {
		return p, nil
	}
	var known []string
	selected := Plan{Env: p.Env, ForbidsSkips: p.ForbidsSkips, isPartial: true}
	for _, stage := range p.Stages {
		for _, step := range stage.Steps {
			known = append(known, step.Name)
		}
		stage.Steps = slices.DeleteFunc(slices.Clone(stage.Steps), func(step Step) bool {
			return !stage.Setup && !slices.Contains(names, step.Name)
		})
		selected.Stages = append(selected.Stages, stage)
	}
	for _, name := range names {
		if !slices.Contains(known, name) {
			return Plan{}, fmt.Errorf("unknown step %q: choose from %s", name, strings.Join(known, ", "))
		}
	}
	return selected, nil
}
