// Package convergence checks that deploy, diff, drift, sync and rollback agree with each other and with real API
// servers, over random sequences of steps.
//
// The oracle reads the clusters with client-go, and must import none of the product's comparison code. A sequence
// depends only on its seed: it has its own namespace and groups, and no step depends on the health of a pod.
package convergence

import (
	"cmp"
	"os"
	"strconv"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/seed"
)

const (
	// sequencesVariable sets the number of sequences. Their seeds are consecutive.
	sequencesVariable = "FAIRLEAD_TEST_SEQUENCES"
	defaultSequences  = "20"
	// maxConcurrentSequences exceeds the number of cores, because a sequence mostly waits.
	maxConcurrentSequences = 8
)

func TestGroups_AgreeWithClusters(t *testing.T) {
	text := cmp.Or(os.Getenv(sequencesVariable), defaultSequences)
	count, err := strconv.ParseUint(text, 10, 32)
	if err != nil || count == 0 {
		t.Fatalf("invalid %s %q: set it to a positive integer", sequencesVariable, text)
	}
	first, env := seed.Get(t), newEnvironment(t)
	seeds := make(chan uint64)
	var workers sync.WaitGroup
	for range maxConcurrentSequences {
		workers.Go(func() {
			for n := range seeds {
				t.Run(strconv.FormatUint(n, 10), func(t *testing.T) { newSequence(t, env, n).run() })
			}
		})
	}
	for i := range count {
		seeds <- first + i
	}
	close(seeds)
	workers.Wait()
}
