// Package badinput gives the programs invalid input. It checks that they report the field, the value and the fix, and
// that everything else keeps working.
package badinput

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/logbuffer"
	"github.com/fairlead/fairlead/testenv"
)

// runExpectingFailure runs a program that must exit with code 1, and returns its output.
func runExpectingFailure(t *testing.T, name string, arguments ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, name, arguments...).CombinedOutput()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.ExitCode() != 1 {
		t.Errorf("ended with %v, want exit code 1", err)
	}
	return string(out)
}

// runUntilOutput runs a long-running program until its output contains all parts, and then stops it.
func runUntilOutput(t *testing.T, parts []string, name string, arguments ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	output := &logbuffer.Buffer{}
	command := exec.CommandContext(ctx, name, arguments...)
	command.Stdout, command.Stderr = output, output
	command.Cancel = func() error { return command.Process.Signal(os.Interrupt) }
	command.WaitDelay = 10 * time.Second
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	err := testenv.Wait(ctx, func(context.Context) error { return checkContains(output.String(), parts) })
	cancel()
	_ = command.Wait() // The error reports the interrupt.
	if err != nil {
		t.Errorf("%v\noutput:\n%s", err, output)
	}
}

func checkContains(text string, parts []string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return errors.New("does not say " + part)
		}
	}
	return nil
}

func expectContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	if err := checkContains(text, parts); err != nil {
		t.Errorf("%v:\n%s", err, text)
	}
}

func writeConfig(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "config.yml")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}
