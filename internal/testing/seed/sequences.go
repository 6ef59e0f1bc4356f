package seed

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"
)

// SequencesEnvVar is the environment variable that sets the number of sequences of a property test.
const SequencesEnvVar = "FAIRLEAD_TEST_SEQUENCES"

// Consecutive returns the seed of each sequence of a property test, starting with the result of Get.
func Consecutive(t testing.TB, defaultCount int) (seeds []uint64) {
	t.Helper()
	text := cmp.Or(os.Getenv(SequencesEnvVar), strconv.Itoa(defaultCount))
	count, err := strconv.ParseUint(text, 10, 32)
	if err != nil || count == 0 {
		t.Fatalf("invalid %s %q: set it to a positive integer", SequencesEnvVar, text)
	}
	first := Get(t)
	for i := range count {
		seeds = append(seeds, first+i)
	}
	return seeds
}

// Only returns the environment variables with which Consecutive returns only one seed.
func Only(seed uint64) string { return fmt.Sprintf("%s=%d %s=1", EnvVar, seed, SequencesEnvVar) }
