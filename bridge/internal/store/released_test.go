package store_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Existing installations have already applied the released migrations. They would ignore an edit, and reject a new
// migration with a lower number. Regenerate the list with sha256sum for each release.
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
	last := ""
	for file := range released {
		last = max(last, file)
	}
	found := 0
	for _, m := range store.Migrations() {
		sum, isReleased := released[m.File]
		switch {
		case !isReleased && m.File <= last:
			t.Errorf("%s is new and would run before %s, which installs have run already: give it a higher number",
				m.File, last)
		case isReleased && sum != fmt.Sprintf("%x", sha256.Sum256(m.Content)):
			t.Errorf("%s was changed after its release: installations have already applied it; add a new migration instead", m.File)
		case isReleased:
			found++
		}
	}
	if found != len(released) || found == 0 {
		t.Errorf("%d of %d released migrations exist unchanged", found, len(released))
	}
}
