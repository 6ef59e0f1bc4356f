package testrun

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// fixture holds tests for the runner to run. FIXTURE selects how TestSubject fails, which it does only the first time.
const fixture = `package fixture

import (
	"fmt"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Getenv("FIXTURE") == "silent" {
		return
	}
	code := m.Run()
	if mode := os.Getenv("FIXTURE"); mode == "leak" || mode == "flaky-and-leak" && code == 0 {
		fmt.Println("goleak: Errors on successful test run: found unexpected goroutines:")
		code = 1
	}
	os.Exit(code)
}

var polluted bool

func TestGood(t *testing.T) {
	t.Log("output of a passing test")
	polluted = os.Getenv("FIXTURE") == "order"
}

func TestSubject(t *testing.T) {
	mode := os.Getenv("FIXTURE")
	first := os.Mkdir(os.Getenv("STATE")+"/ran", 0o700) == nil
	if mode == "invariant" {
		t.Log("` + invariant.Marker + `", "fencing")
	}
	t.Run("part", func(t *testing.T) {
		switch {
		case mode == "skip", mode == "skip-on-rerun" && !first:
			t.Skip("needs docker: no dockerd")
		case mode == "pass", mode == "leak", mode != "broken" && !polluted && !first:
			return
		case mode == "race":
			t.Log("log of a child process:\nWARNING: DATA RACE")
		case mode == "panic":
			panic("boom")
		case mode == "exit":
			t.Log("last words")
			os.Exit(3)
		}
		t.Error("got 2, want 1")
	})
}
`

// writeTree writes files to a new directory and returns it.
func writeTree(t *testing.T, files map[string]string) string {
	t.Helper()
	root := t.TempDir()
	for name, content := range files {
		must.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o700))
		must.NoError(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o600))
	}
	return root
}

// expectRun runs runner, and checks the verdict and that the output contains each of want. It returns the output.
func expectRun(t *testing.T, runner *Runner, wantPass bool, want ...string) string {
	t.Helper()
	var out bytes.Buffer
	if err := runner.Run(t.Context(), &out); (err == nil) != wantPass {
		t.Errorf("Run returned %v, want pass=%t:\n%s", err, wantPass, &out)
	}
	for _, text := range want {
		if !strings.Contains(out.String(), text) {
			t.Errorf("output lacks %q:\n%s", text, &out)
		}
	}
	return out.String()
}

func newRunner(root string, steps ...Step) *Runner {
	return &Runner{Root: root, Plan: Plan{Env: []string{"CGO_ENABLED=0"}, Stages: []Stage{{Steps: steps}}}}
}

func fixtureRunner(t *testing.T, mode string) *Runner {
	t.Helper()
	root := writeTree(t, map[string]string{"go.mod": "module fixture\n\ngo 1.26\n", "fixture_test.go": fixture})
	return newRunner(root,
		Step{Name: "unit", Env: []string{"FIXTURE=" + mode, "STATE=" + root}, Test: &GoTest{Packages: []string{"."}}})
}

func TestRunner_ClassifiesGoTestFailures(t *testing.T) {
	for mode, c := range map[string]struct {
		pass, rerun bool
		want        []string
	}{
		"pass":  {pass: true, want: []string{"0 flaky\n3 passed, 0 failed, 0 skipped\n"}},
		"flaky": {pass: true, rerun: true, want: []string{"got 2, want 1", "fix it): unit: fixture TestSubject/part"}},
		"broken": {rerun: true,
			want: []string{"got 2, want 1", "FAILED: unit: fixture TestSubject/part", "1 passed, 2 failed"}},
		"skip-on-rerun":  {rerun: true, want: []string{"FAILED: unit: fixture TestSubject/part"}},
		"order":          {rerun: true, want: []string{"FAILED: unit: fixture TestSubject/part"}},
		"flaky-and-leak": {rerun: true, want: []string{"found unexpected goroutines"}},
		"race":           {want: []string{"TestSubject/part: data race"}},
		"leak":           {want: []string{"FAILED: unit: fixture: goroutine leak"}},
		"invariant":      {want: []string{"TestSubject/part: safety invariant"}},
		"panic":          {want: []string{"panic: boom", "TestSubject: crash or timeout"}},
		"exit":           {want: []string{"last words", "TestSubject/part: did not finish"}},
		"silent":         {want: []string{"FAILED: unit: fixture: ran no test"}},
	} {
		t.Run(mode, func(t *testing.T) {
			out := expectRun(t, fixtureRunner(t, mode), c.pass, c.want...)
			if reruns := strings.Count(out, "== rerun of fixture\n"); reruns > 1 || (reruns == 1) != c.rerun {
				t.Errorf("%d reruns, want rerun=%t:\n%s", reruns, c.rerun, out)
			}
			if strings.Contains(out, "output of a passing test") {
				t.Errorf("the output of a passing test is shown:\n%s", out)
			}
		})
	}
}

func TestRunner_KeepsSafetyFailureUntilTheCodeChanges(t *testing.T) {
	runner := fixtureRunner(t, "invariant")
	expectRun(t, runner, false, "TestSubject/part: safety invariant")
	for range 2 {
		expectRun(t, runner, false, "TestSubject/part: safety invariant failed in an earlier run")
	}
	must.NoError(t, os.WriteFile(filepath.Join(runner.Root, "README.md"), nil, 0o600))
	expectRun(t, runner, false, "failed in an earlier run")

	must.NoError(t, os.WriteFile(filepath.Join(runner.Root, "Fix.java"), nil, 0o600))
	expectRun(t, runner, true, "3 passed, 0 failed")
}

func TestRunner_FailsUnexpectedSkip(t *testing.T) {
	runner := fixtureRunner(t, "skip")
	runner.AllowedSkips = []string{"needs browser"}
	expectRun(t, runner, false, "UNEXPECTED SKIP: unit: fixture TestSubject/part: needs docker: no dockerd")
	runner.AllowedSkips = []string{"needs docker"}
	expectRun(t, runner, true, "skipped 1: needs docker\n", "2 passed, 0 failed, 1 skipped")
}

func TestRunner_FailsAllowedSkipInUpstreamTier(t *testing.T) {
	plan, err := tier(t, "test-upstream").Only([]string{"endtoend"})
	if err != nil {
		t.Fatal(err)
	}
	runner := fixtureRunner(t, "skip")
	runner.AllowedSkips, runner.Plan.ForbidsSkips = []string{"needs docker"}, plan.ForbidsSkips
	expectRun(t, runner, false, "UNEXPECTED SKIP")
}

func TestRunner_FailsStepThatCannotStartOrHasNoResults(t *testing.T) {
	root := writeTree(t, map[string]string{
		"module/go.mod": "modul broken\n",
		"syntax/go.mod": "module syntax\n\ngo 1.26\n", "syntax/a_test.go": "package syntax\n\nvar _ = x\n",
		"empty/go.mod": "module empty\n\ngo 1.26\n", "empty/a.go": "package empty\n",
	})
	all := &GoTest{Packages: []string{"./..."}}
	wrapper := func(script string) *GoTest {
		return &GoTest{Command: []string{"sh", "-c", script}}
	}
	const passEvents = `echo '{"Action":"pass","Package":"p","Test":"T"}'; echo '{"Action":"pass","Package":"p"}'; `
	for want, step := range map[string]Step{
		"unknown directive: modul":        {Dir: "module", Test: all},
		"undefined: x":                    {Dir: "syntax", Test: all},
		"FAILED: it: reported no results": {Dir: "empty", Test: all},
		"no such file or directory":       {Dir: "missing", Test: all},
		"FAILED: it: exit status 1":       {Test: wrapper(passEvents + "exit 1")},
		"FAILED: it: exit status 125":     {Test: wrapper("exit 125")},
		"p: incomplete output":            {Test: wrapper(`echo '{"Action":"pass","Package":"p","Test":"T"}'`)},
		"FAILED: it: exit status 7":       {Script: "(exit 7) | cat; true"},
	} {
		step.Name = "it"
		expectRun(t, newRunner(root, Step{Name: "good", Script: "true"}, step), false, want)
	}
	unavailable := Step{Name: "it", Test: wrapper(strings.Replace(passEvents, "pass", "skip", 1))}
	runner := newRunner(root, Step{Name: "good", Test: wrapper(passEvents)}, unavailable)
	runner.AllowedSkips = []string{""}
	expectRun(t, runner, true, "== it passed with 1 skipped", "1 passed, 0 failed, 1 skipped")
	// A check that passes does not make up for tests that were all skipped.
	runner.Plan.Stages[0].Steps[0] = Step{Name: "prepare", Script: "true"}
	expectRun(t, runner, false, "0 failed, 1 skipped")
}

func TestRunner_ReadsSurefireReports(t *testing.T) {
	root := writeTree(t, map[string]string{
		"good.xml": `<testsuite><testcase classname="X" name="a" time="0.1"/></testsuite>`,
		"bad.xml": `<testsuite><testcase classname="Y" name="b"><failure/></testcase>
<testcase classname="Y" name="c"><error/></testcase><testcase classname="Y" name="d"><skipped/></testcase></testsuite>`,
	})
	maven := func(script string) *Runner {
		return newRunner(root, Step{Name: "plugin", ReportsDir: "reports", Script: "mkdir -p reports; " + script})
	}
	const good = "cp good.xml reports/TEST-X.xml; "
	expectRun(t, maven(good), true, "1 passed, 0 failed, 0 skipped")
	expectRun(t, maven("true"), false, "plugin: reported no results") // The previous report is stale.
	expectRun(t, maven(good+"exit 1"), false, "FAILED: plugin: exit status 1")
	expectRun(t, maven(good+"cp bad.xml reports/TEST-Y.xml"), false, "plugin: Y b", "1 passed, 2 failed, 1 skipped")
}

func TestRunner_StopsAfterFailedRequiredStage(t *testing.T) {
	runner := &Runner{Root: t.TempDir(), Plan: Plan{Stages: []Stage{
		{Steps: []Step{{Name: "optional", Script: "false"}}},
		{Required: true, Steps: []Step{{Name: "format", Script: "false"}, {Name: "lint", Script: "true"}}},
		{Steps: []Step{{Name: "unit", Script: "true"}, {Name: "suite", Script: "true"}}},
	}}}
	expectRun(t, runner, false, "NOT RUN: unit, suite", "1 passed, 2 failed")
}

func TestRunner_RunsBackgroundStepWithoutJobSlot(t *testing.T) {
	const await = `await() { timeout 60 sh -c "until [ -e $1 ]; do sleep 0.05; done"; }; `
	runner := newRunner(t.TempDir(),
		Step{Name: "first", Script: await + "await background; touch first"},
		inBackground(Step{Name: "background", Script: await + "touch background; await second; exit 3"}),
		Step{Name: "second", Script: "test -e first; touch second"})
	expectRun(t, runner, false, "FAILED: background: exit status 3", "2 passed, 1 failed")
}

// cancelWriter cancels a run when a step prints "ready".
type cancelWriter struct {
	io.Writer
	cancel func()
}

func (w cancelWriter) Write(data []byte) (int, error) {
	if string(data) == "ready\n" {
		w.cancel()
	}
	return w.Writer.Write(data)
}

func TestRunner_KeepsOnlySafetyFailuresFromBeforeAnInterruption(t *testing.T) {
	const script = `event() { echo "{\"Action\":\"$1\",\"Package\":\"p\",\"Test\":\"$2\",\"Output\":\"$3\"}"; }
if ! mkdir started; then event pass TestOther; event pass; exit; fi
for test in TestBroken TestCanceled TestUnfinished; do event run $test; event output $test "$MARKER"; done
event fail TestBroken
trap 'event fail TestCanceled; event fail; exit 1' INT
echo ready
while :; do sleep 0.05; done`
	runner := newRunner(t.TempDir(), Step{Name: "suite", Env: []string{"MARKER=" + invariant.Marker},
		Test: &GoTest{Command: []string{"sh", "-c", script}}})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if err := runner.Run(ctx, cancelWriter{io.Discard, cancel}); !errors.Is(err, context.Canceled) {
		t.Fatalf("Run returned %v, want the interruption", err)
	}

	expectRun(t, runner, false, "TestBroken: safety invariant failed in an earlier run", "1 passed, 1 failed")
}

func TestRunner_FailsWhenInterrupted(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	runner := newRunner(t.TempDir(),
		Step{Name: "slow", Script: "trap 'exit 0' INT; echo ready; while :; do sleep 0.05; done"},
		Step{Name: "next", Script: "true"})
	var out bytes.Buffer
	err := runner.Run(ctx, cancelWriter{&out, cancel})
	if !errors.Is(err, context.Canceled) || !strings.Contains(out.String(), "FAILED: slow") ||
		!strings.Contains(out.String(), "NOT RUN: next") {
		t.Errorf("Run returned %v:\n%s", err, &out)
	}
}
