package matrix

import (
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// Release is a line of integration/compat/releases.txt.
type Release struct{ Version, Commit string }

// PreviousRelease returns the latest release, whose programs must work with the current ones. The test must be in a
// directory of integration/.
func PreviousRelease(t testing.TB) Release {
	t.Helper()
	content, err := os.ReadFile("../compat/releases.txt")
	must.NoError(t, err)
	words := strings.Fields(string(content))
	return Release{Version: words[len(words)-2], Commit: words[len(words)-1]}
}
