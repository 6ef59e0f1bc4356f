package store_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// Existing installations have already applied the released migrations. They would ignore an edit, and reject a new
// migration with a lower number. "make record" adds the migrations of a release to the list.
func TestReleasedMigrations_AreImmutable(t *testing.T) {
	list, err := os.ReadFile("testdata/released-migrations.txt")
	if err != nil {
		t.Fatal(err)
	}
	released := map[string]string{}
	for line := range strings.Lines(string(list)) {
		if sum, file, ok := strings.Cut(strings.TrimSpace(line), "  "); ok {
			released[file] = sum
		}
	}
	// Each database has its own directory and its own order.
	last := map[string]string{}
	for file := range released {
		last[path.Dir(file)] = max(last[path.Dir(file)], file)
	}
	files := os.DirFS("migrations")
	must.NoError(t, fs.WalkDir(files, ".", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(file) != ".sql" {
			return err
		}
		content, err := fs.ReadFile(files, file)
		switch sum, isReleased := released[file]; {
		case last[path.Dir(file)] == "":
			t.Errorf("%s is in a directory without released migrations, so nothing protects it from edits", file)
		case !isReleased && file <= last[path.Dir(file)]:
			t.Errorf("%s is new and would run before %s, which installs have run already: give it a higher number",
				file, last[path.Dir(file)])
		case isReleased && sum != fmt.Sprintf("%x", sha256.Sum256(content)):
			t.Errorf("%s was changed after its release: installations have already applied it; add a new migration instead", file)
		}
		delete(released, file)
		return err
	}))
	for file := range released {
		t.Errorf("%s was removed after its release", file)
	}
}
