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
	runner.FindCheckpoint = func() Checkpoint { return Checkpoint(filepath.Join(root, "checkpoint")) }
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	if runner.Run(ctx, interruptingWriter{interrupt}) == nil {
		t.Error("the interrupted run passed")
	}
	expectRun(t, runner, false, "FAILED: bad", "2 passed, 1 failed")
	expectRun(t, runner, true, "3 passed")
	log, err := os.ReadFile(filepath.Join(root, "log"))
	must.NoError(t, err)
	if got, want := strings.Join(strings.Fields(string(log)), " "), "good bad long long good bad long"; got != want {
		t.Errorf("ran %q, want %q", got, want)
	}
}

func TestFindCheckpoint_DependsOnTheCodeAndTheSettings(t *testing.T) {
	root := t.TempDir()
	after := func(script string, env ...string) Checkpoint {
		command := exec.CommandContext(t.Context(), "sh", "-c", script)
		command.Dir = root
		must.NoError(t, command.Run())
		return FindCheckpoint(t.Context(), root, env)
	}
	const commit = "git -c user.name=test -c user.email=test@example.com commit --no-gpg-sign --allow-empty -m test"
	first := after("git init && " + commit)
	if first == "" || after("true", "TERM=dumb") != first {
		t.Error("the same commit does not resume")
	}
	if after("true", "FAIRLEAD_TEST_SEED=2") == first || after(commit) == first || after("touch new.go") != "" {
		t.Error("a run resumes with other settings or other code")
	}
}
