package testrun

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// interruptingWriter interrupts a run when a step prints "interrupt".
type interruptingWriter struct{ interrupt context.CancelFunc }

func (w interruptingWriter) Write(p []byte) (int, error) {
	if string(p) == "interrupt\n" {
		w.interrupt()
	}
	return len(p), nil
}

func TestRunner_ResumesWithTheSameVerdict(t *testing.T) {
	root := t.TempDir()
	runner := newRunner(root, Step{Name: "good", Script: "echo good >>log"},
		Step{Name: "bad", Script: "echo bad >>log; ! mkdir failed"},
		Step{Name: "long", Script: "echo long >>log; if mkdir started; then echo interrupt; sleep 600; fi"})
	runner.FindCheckpoint = func() Checkpoint { return Checkpoint{dir: filepath.Join(root, "checkpoint")} }
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	if runner.Run(ctx, interruptingWriter{interrupt}) == nil {
		t.Error("the interrupted run passed")
	}
	expectRun(t, runner, false, "FAILED: bad", "2 passed, 1 failed")
	expectRun(t, runner, true, "3 passed") // repeats only the failed step
	expectRun(t, runner, true, "3 passed") // starts over
	log, err := os.ReadFile(filepath.Join(root, "log"))
	must.NoError(t, err)
	const want = "good bad long long bad good bad long"
	if got := strings.Join(strings.Fields(string(log)), " "); got != want {
		t.Errorf("ran %q, want %q", got, want)
	}
}

func TestRunner_CountsSelectedStepsInAWholeRun(t *testing.T) {
	root := t.TempDir()
	runner := newRunner(root, Step{Name: "a", Script: "echo a >>log"}, Step{Name: "b", Script: "echo b >>log"})
	runner.FindCheckpoint = func() Checkpoint { return Checkpoint{dir: filepath.Join(root, "checkpoint")} }
	whole := runner.Plan
	selected, err := whole.Only([]string{"b"})
	must.NoError(t, err)
	runner.Plan = selected
	expectRun(t, runner, true, "1 passed")
	expectRun(t, runner, true, "1 passed")
	runner.Plan = whole
	expectRun(t, runner, true, "2 passed")
	log, err := os.ReadFile(filepath.Join(root, "log"))
	must.NoError(t, err)
	if got, want := string(log), "b\nb\na\n"; got != want {
		t.Errorf("ran %q, want %q", got, want)
	}
}

func TestFindCheckpoint_RepeatsTheStepsThatAChangeCanAffect(t *testing.T) {
	root := t.TempDir()
	after := func(script string, env ...string) Checkpoint {
		command := exec.CommandContext(t.Context(), "sh", "-c", script)
		command.Dir = root
		must.NoError(t, command.Run())
		return FindCheckpoint(t.Context(), root, env)
	}
	const commit = " && git add . && " +
		"git -c user.name=test -c user.email=test@example.com commit --no-gpg-sign --allow-empty -m test"
	steps := []Step{formatStep(), containerStep(), suiteStep("overload"), suiteStep("node"), moduleSuiteStep("install")}
	const always, all = "format containers overload", "format containers overload node install"
	before := after("git init && mkdir -p integration/node/testdata integration/install/chart" + commit)
	for _, c := range []struct{ script, env, want string }{
		{"true", "TERM=dumb", ""},
		{"touch a_test.go", "", always},
		{"touch integration/node/a_test.go", "", always + " node"},
		{"echo fix >integration/node/a_test.go", "", always + " node"},
		{"touch integration/install/chart/a_test.go", "", always + " install"},
		{"touch integration/node/testdata/a_test.go", "", all},
		{"touch integration/node/a.go", "", all},
		{"touch README.md", "", all},
		{"true", "FAIRLEAD_TEST_SEED=2", all},
	} {
		current := after(c.script+commit, c.env)
		var repeated []string
		for _, step := range steps {
			if current.file(step) != before.file(step) {
				repeated = append(repeated, step.Name)
			}
		}
		if got := strings.Join(repeated, " "); got != c.want {
			t.Errorf("after %q with %q, the run repeats %q, want %q", c.script, c.env, got, c.want)
		}
		before = current
	}
	if after("touch new.go") != (Checkpoint{}) {
		t.Error("a run resumes with uncommitted changes")
	}
}
