package providers

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRun_RejectsUnusableOutputBeforeMeasuring(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	must.NoError(t, os.WriteFile(file, nil, 0o600))
	// A run that passes the validation must not start an environment.
	ctx, cancel := context.WithCancel(t.Context())
	cancel()

	for name, test := range map[string]struct {
		arguments []string
		want      string
	}{
		"below a file": {[]string{"-output", filepath.Join(file, "results")}, "must be a writable directory"},
		"one size":     {[]string{"-output", dir, "-min", "2", "-max", "3"}, "at least twice -min"},
		"one provider": {[]string{"-output", dir, "-providers", fairleadName}, "needs both providers"},
	} {
		if err := Run(ctx, test.arguments); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want an error with %q", name, err, test.want)
		}
	}
}
