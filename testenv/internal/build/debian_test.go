package build

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// expectMissing fails the test unless err reports that part is missing, and contains each phrase.
func expectMissing(t *testing.T, err error, part string, phrases ...string) {
	t.Helper()
	if missingPart("", err) != part {
		t.Fatalf("got %v, want a MissingError for %s", err, part)
	}
	for _, phrase := range phrases {
		if !strings.Contains(err.Error(), phrase) {
			t.Errorf("%q lacks %q", err, phrase)
		}
	}
}

func TestTool_RequiresRecentMavenAndInstallsNoPackage(t *testing.T) {
	versions := map[string]bool{"3.8.7": false, "3.9.16": false, "3.10.0": true, "4.0.0-rc-5": true}
	for found, isAccepted := range versions {
		t.Run(found, func(t *testing.T) {
			cache := openWithFakeInstallers(t, "1")
			t.Setenv("JAVA_HOME", writeFakeJDK(t, "25.0.3"))
			maven, err := lookPath("mvn")
			must.NoError(t, err)
			writeFakeProgram(t, maven, "echo Apache Maven "+found+"; echo Java version: 25.0.3")

			_, err = cache.Tool(t.Context(), Maven())
			if isAccepted {
				must.NoError(t, err)
				return
			}
			expectMissing(t, err, "maven", "Maven 3.10 or later", "is version "+found, "maven.apache.org")
		})
	}
}

func TestNodeJS_RequiresRecentVersion(t *testing.T) {
	versions := map[string]bool{"v18.20.4": false, "v25.9.0": false, "v26.0.0": true, "v27.1.0": true}
	for found, isAccepted := range versions {
		t.Run(found, func(t *testing.T) {
			bin := t.TempDir()
			writeFakeProgram(t, filepath.Join(bin, "node"), "echo "+found)
			writeFakeProgram(t, filepath.Join(bin, "npm"), "")
			t.Setenv("PATH", bin)

			_, err := (&Cache{Dir: t.TempDir(), Scope: FullScope}).NodeJS(t.Context())
			if isAccepted {
				must.NoError(t, err)
				return
			}
			expectMissing(t, err, "npm", "Node.js 26 or later", "is version "+found, "nodejs.org")
		})
	}
}
