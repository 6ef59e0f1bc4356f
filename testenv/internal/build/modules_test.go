package build

import (
	"path/filepath"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// A second version of a low-level dependency makes a fresh machine compile client-go twice, which takes minutes.
func TestSuiteModules_ShareDependencyVersions(t *testing.T) {
	root, err := Root()
	must.NoError(t, err)
	ours := moduleVersions(t, root, "-test", "./...")
	for _, suite := range []string{"integration/install", "integration/operate"} {
		for name, version := range moduleVersions(t, filepath.Join(root, suite), "-test", "./...") {
			if ours[name] != "" && ours[name] != version {
				t.Errorf("%s is %s in go.mod and %s in %s/go.mod: use the same version",
					name, ours[name], version, suite)
			}
		}
	}
}
