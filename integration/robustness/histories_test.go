// Package robustness tests the main job under faults: a change is applied at most once, its result is true, and the
// cache converges.
//
// TestHistories_KeepPromises runs random histories on real bridges, agents, API server and database, and on the real
// jar in two plugin hosts. Its oracle knows only the reported outcomes, what the API server received, and what the
// tables contain. The other tests are the cases that a history cannot express: they need a Clouddriver, another
// topology, or an exact order of events.
package robustness

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/internal/testing/invariant"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// maxHistoriesPerInstall bounds the logs, backups and operation history that one installation accumulates.
	maxHistoriesPerInstall = 24
	// waitTimeout limits every wait for a condition. It is far below the interval of the periodic cache check.
	waitTimeout = 2 * time.Minute
)

func TestHistories_KeepPromises(t *testing.T) {
	seeds := seed.Consecutive(t, seedsPerRound)
	totals := counts{}
	for len(seeds) > 0 {
		started := runBatch(t, seeds[:min(len(seeds), maxHistoriesPerInstall)], totals)
		if started == 0 {
			break
		}
		seeds = seeds[started:]
	}
	t.Log("totals:", totals)
}

// runBatch runs histories on a new installation, and returns how many have started. It stops at the first failure,
// after which the state of the installation is unknown.
func runBatch(t *testing.T, seeds []uint64, totals counts) (started int) {
	t.Run(fmt.Sprint("from-", seeds[0]), func(t *testing.T) {
		i := newInstall(t)
		for _, s := range seeds {
			started++
			if !t.Run(fmt.Sprint("seed-", s), func(t *testing.T) { runHistory(t, i, newPlan(s), totals) }) {
				return
			}
		}
	})
	return started
}

// history is one run of a plan.
type history struct {
	*install

	plan      plan
	startedAt time.Time

	mu         sync.Mutex
	operations []*operation
	events     []event
	closures   []closure
}

// event is the start or end of a fault or a phase.
type event struct {
	at   time.Time
	text string
}

// counts has the number of histories, faults, and operations by outcome.
type counts map[string]int

func runHistory(t *testing.T, i *install, p plan, totals counts) {
	invariant.AtMostOnce(t)
	invariant.Fencing(t)
	h := &history{install: i, plan: p, startedAt: time.Now()}
	t.Cleanup(func() { h.report(t, totals) })

	if p.previous != nil {
		h.switchProgram(t, *p.previous, previousRelease(t))
	}
	h.awaitServing(t)
	steady := h.readSteadyRows(t)

	stopWatching := h.watchRows(t)
	stopLoad := h.startLoad(t)
	h.injectFaults(t)
	awaitResults := stopLoad()
	// The cache is checked before the slowest operations end, so that no periodic repair can hide a lost write.
	h.checkCache(t, "after the faults")
	h.awaitServing(t)
	h.runEveryStep(t)
	h.checkCache(t, "after changes without faults")
	awaitResults()
	stopWatching()
	h.record("all operations have ended")

	h.checkOperations(t)
	h.checkOperationHistory(t)
	h.checkSteadyRows(t, steady)
	h.checkSecrets(t)

	if p.previous != nil {
		h.switchProgram(t, *p.previous, h.programs)
	}
	h.deleteResources(t)
}

// injectFaults returns when every fault of the plan has ended. Faults of the same component do not overlap.
func (h *history) injectFaults(t *testing.T) {
	var running sync.WaitGroup
	locks := map[component]*sync.Mutex{}
	for _, f := range h.plan.faults {
		time.Sleep(f.delay)
		if locks[f.target] == nil {
			locks[f.target] = &sync.Mutex{}
		}
		lock := locks[f.target]
		running.Go(func() {
			lock.Lock()
			defer lock.Unlock()
			h.record("start: %s", f)
			t.Run(f.kind.name, func(t *testing.T) { f.kind.inject(t, h, f) })
			h.record("end:   %s", f)
		})
		if h.plan.severity == harmless {
			// Two harmless faults can add up to a harmful one, such as a shutdown of a disconnected agent.
			running.Wait()
			h.awaitServing(t)
		}
	}
	running.Wait()
}

func (h *history) record(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.events = append(h.events, event{time.Now(), fmt.Sprintf(format, args...)})
}

// clock returns a time relative to the start of the history.
func (h *history) clock(at time.Time) string {
	return fmt.Sprintf("%6.2fs", at.Sub(h.startedAt).Seconds())
}

// report adds the history to the totals. It prints the events, and after a failure, how to repeat them.
func (h *history) report(t *testing.T, totals counts) {
	h.mu.Lock()
	defer h.mu.Unlock()
	own := counts{"histories": 1, "faults": len(h.plan.faults), "operations": len(h.operations)}
	for _, o := range h.operations {
		own[string(o.outcome)]++
	}
	for name, n := range own {
		totals[name] += n
	}
	lines := []string{fmt.Sprintf("%s, from %s: %v", h.plan, h.startedAt.Format("15:04:05.000"), own)}
	for _, e := range h.events {
		lines = append(lines, h.clock(e.at)+" "+e.text)
	}
	t.Log(strings.Join(lines, "\n"))
	if !t.Failed() {
		return
	}

	t.Logf("to repeat it, and keep the logs in _artifacts:\n"+
		"%s FAIRLEAD_TEST_DATABASE=%s FAIRLEAD_TEST_SETUP=1 FAIRLEAD_CONTROL_PLANE=prebuilt "+
		"go test -count=1 -artifacts ./integration/robustness -run TestHistories",
		seed.Only(h.plan.seed), testenv.DefaultDatabase())
	must.NoError(t, os.CopyFS(t.ArtifactDir(), os.DirFS(h.logDir())))
}

// listOperations returns the operations that have ended. Those of one script are in order.
func (h *history) listOperations() []*operation {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.operations)
}
