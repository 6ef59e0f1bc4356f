package robustness

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// checkSecrets checks that no Secret value is in an error, a log or the operation history.
func (h *history) checkSecrets(t *testing.T) {
	for _, o := range h.listOperations() {
		expectNoSecret(t, "the error of "+o.script.name, o.message)
	}
	for _, process := range []string{bridgeProcess, agentProcess, hostProcess} {
		files, err := filepath.Glob(filepath.Join(h.logDir(), process+"*.log"))
		if err != nil || len(files) == 0 {
			t.Fatalf("found no log of a %s: %v", process, err)
		}
		for _, file := range files {
			content, err := os.ReadFile(file)
			must.NoError(t, err)
			expectNoSecret(t, filepath.Base(file), string(content))
		}
	}
	entries, err := h.queryPairs(t.Context(), "SELECT id, CONCAT(target, ' ', reason) FROM fairlead_operation")
	must.NoError(t, err)
	for id, text := range entries {
		expectNoSecret(t, "the history entry "+id, text)
	}
}

func expectNoSecret(t *testing.T, where, text string) {
	t.Helper()
	encoded := base64.StdEncoding.EncodeToString([]byte(secretPrefix))
	for line := range strings.Lines(text) {
		if strings.Contains(line, secretPrefix) || strings.Contains(line, encoded) {
			t.Fatalf("%s has a Secret value: %s", where, line)
		}
	}
}
