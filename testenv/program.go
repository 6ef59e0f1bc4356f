package testenv

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/testenv/internal/build"
)

// The programs that FindProgram knows.
const (
	BridgeProgram  = "fairlead-bridge"
	AgentProgram   = "fairlead-agent"
	CLIProgram     = "fairlead"
	KubectlProgram = "kubectl"
)

// Program is a program of the project, or kubectl, for a test that starts it itself. It has its own name in a directory
// of the test's.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := FindProgram(t.Context(), t.TempDir(), name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// FindProgram makes a program appear under its name in a directory: the one that environments run, which is built once
// for all.
func FindProgram(ctx context.Context, directory, name string) (string, error) {
	programs := map[string]build.Program{
		BridgeProgram: build.Bridge(), AgentProgram: build.Agent(), CLIProgram: build.CLI(),
		KubectlProgram: build.FastKubectl(),
	}
	source, ok := programs[name]
	if !ok {
		return "", fmt.Errorf("no program %q", name)
	}
	cache, err := build.Open()
	if err != nil {
		return "", err
	}
	program, err := cache.Go(ctx, source)
	if err != nil {
		return "", err
	}
	path := filepath.Join(directory, name)
	return path, os.Symlink(program, path)
}
