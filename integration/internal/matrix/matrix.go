// Package matrix selects the Clouddriver releases and install paths that a suite runs on. By default a suite runs on
// one fixed entry. `make test-all` sets FAIRLEAD_TEST_MATRIX=full to run on all entries.
package matrix

import (
	"fmt"
	"os"
	"testing"
)

// Variable is the environment variable that selects the full matrix. Its value must be "full" or empty.
const Variable = "FAIRLEAD_TEST_MATRIX"

// Full reports whether the full matrix is selected. It panics if the variable is invalid, so that a typo cannot
// silently reduce coverage.
func Full() bool {
	full, err := parse(os.Getenv(Variable))
	if err != nil {
		panic(err)
	}
	return full
}

// Select returns all entries if the full matrix is selected, and only the last entry otherwise. It fails the test if
// the variable is invalid.
func Select(t testing.TB, all []string) []string {
	t.Helper()
	full, err := parse(os.Getenv(Variable))
	if err != nil {
		t.Fatal(err)
	}
	if full || len(all) < 2 {
		return all
	}
	last := all[len(all)-1:]
	t.Logf("selected %s from %v; set %s=full to run all", last[0], all, Variable)
	return last
}

func parse(value string) (full bool, err error) {
	if value != "" && value != "full" {
		return false, fmt.Errorf(`invalid %s %q: set it to "full" or leave it empty`, Variable, value)
	}
	return value == "full", nil
}
