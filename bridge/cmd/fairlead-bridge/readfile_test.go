package main

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/install/discovery"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestKeyShow_PrintsTheAdminTokenForTheCLI(t *testing.T) {
	const token = "fla_not-an-encryption-key\n"
	file := filepath.Join(t.TempDir(), "admin-token")
	must.NoError(t, os.WriteFile(file, []byte(token), 0o600))
	if out, err := execute(t, discovery.ReadFileCommand(file)[1:]...); err != nil || out != token {
		t.Errorf("got %q, %v; want %q", out, err, token)
	}
}
