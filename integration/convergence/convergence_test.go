// Package convergence checks that deploy, diff, drift, sync and rollback agree with each other and with real API
// servers, over random sequences of steps. It also runs a few sequences of package stagetest, which otherwise run on
// fake clusters.
//
// The oracle reads the clusters with client-go, and must import none of the product's comparison code. A sequence
// depends only on its seed: it has its own namespace, groups and accounts, and it chooses when a fault affects it.
package convergence

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/seed"
)

const (
	defaultSequenceCount = 24
	// maxStageSequences is enough for each featured episode of package stagetest. Its long runs use fake clusters.
	maxStageSequences = 10
	// maxConcurrentSequences exceeds the number of cores, because a sequence mostly waits.
	maxConcurrentSequences = 16
	// outageSeedDivisor selects the seeds whose sequences include outages of the bridge and the database.
	outageSeedDivisor = 3
)

// These are the prefixes of the subtests for the sequences of this package, and for those of package stagetest.
const (
	resourcePrefix = "resources-"
	stagePrefix    = "stages-"
)

func TestGroups_AgreeWithClusters(t *testing.T) {
	seeds := seed.Consecutive(t, defaultSequenceCount)
	var independent []subtest
	var withOutages []uint64
	for _, n := range seeds[:min(len(seeds), maxStageSequences)] {
		independent = append(independent, subtest{prefix: stagePrefix, seed: n, run: runStageSequence})
	}
	for _, n := range seeds {
		if n%outageSeedDivisor == 0 {
			withOutages = append(withOutages, n)
		} else {
			independent = append(independent, subtest{prefix: resourcePrefix, seed: n, run: runResourceSequence})
		}
	}

	defer debug.SetGCPercent(debug.SetGCPercent(gcPercent))
	env := newEnvironment(t)
	lanes := newLanes(t, env, min(max(len(independent), len(withOutages)), maxConcurrentSequences))
	runIndependently(t, lanes, independent)
	for seeds := range slices.Chunk(withOutages, len(lanes)) {
		runWithOutages(t, lanes, seeds)
	}
}

// subtest is a sequence that can run in any lane at any time.
type subtest struct {
	prefix string
	seed   uint64
	run    func(ctx context.Context, t *testing.T, l *lane, seed uint64)
}

func runResourceSequence(ctx context.Context, t *testing.T, l *lane, n uint64) {
	// Consecutive sequences feature consecutive episodes, so that a short run has all of them.
	newSequence(ctx, t, l, n).run(cycle(faultEpisodes(), n-n/outageSeedDivisor))
}

// runIndependently runs each sequence as soon as a lane is free.
func runIndependently(t *testing.T, lanes []*lane, subtests []subtest) {
	ctx, queue := t.Context(), make(chan subtest)
	var workers sync.WaitGroup
	for _, l := range lanes {
		workers.Go(func() {
			for next := range queue {
				t.Run(fmt.Sprint(next.prefix, next.seed), func(t *testing.T) { next.run(ctx, t, l, next.seed) })
			}
		})
	}
	for _, next := range subtests {
		queue <- next
	}
	close(queue)
	workers.Wait()
}

func cycle[T any](choices []T, n uint64) T { return choices[n%uint64(len(choices))] }
