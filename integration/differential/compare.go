package differential

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

const (
	pipelineTimeout = 15 * time.Minute
	// settleTimeout is how long the objects may differ after both pipelines have ended.
	settleTimeout = 2 * time.Minute
)

// difference is an intended difference: a wrong result of a built-in account that an agent account does not repeat.
// The manual lists them in docs/reference/health-rules.md.
type difference struct {
	name string
	// builtInStatus and builtInError describe the wrong result.
	builtInStatus, builtInError string
}

var (
	outdatedFailure = difference{"a repair fails with the previous release's deadline", failed, "progress deadline"}
	brokenButStable = difference{"a crashing container counts as stable", succeeded, ""}
)

func (d *difference) explains(builtIn orca.Stage) bool {
	return d != nil && builtIn.Status == d.builtInStatus && strings.Contains(errorOf(builtIn), d.builtInError)
}

func errorOf(stage orca.Stage) string {
	return (&orca.Execution{Stages: []orca.Stage{stage}}).ErrorText()
}

// compareAll compares the pipelines of seeds, each in a subtest.
func (s *suite) compareAll(t *testing.T, seeds []uint64, maxConcurrent int) {
	totals := &tally{counts: map[string]int{}}
	var running errgroup.Group
	running.SetLimit(maxConcurrent)
	for _, n := range seeds {
		running.Go(func() error {
			name := fmt.Sprintf("%d-%s", n, generate(n, target{}).scenario)
			t.Run(name, func(t *testing.T) { s.compare(t, n, totals) })
			return nil
		})
	}
	must.NoError(t, running.Wait())
	t.Log("\n" + totals.String())
}

// compare runs the pipeline of a seed on both accounts at the same time.
func (s *suite) compare(t *testing.T, n uint64, totals *tally) {
	defer func() {
		if t.Failed() {
			t.Logf("to repeat: %s FAIRLEAD_TEST_SETUP=1 go test -v -timeout 0 ./integration/differential", seed.Only(n))
		}
	}()
	ctx := must.Context(t, pipelineTimeout)
	cluster := s.env.Clusters[0]
	image := cluster.Image
	if image == "" {
		image = "example.com/app:1" // Simulated nodes run any image.
	}
	builtIn := generate(n, target{cluster.StockAccount, fmt.Sprintf("seed-%d-built-in", n), image})
	agent := generate(n, target{cluster.Account, fmt.Sprintf("seed-%d-agent", n), image})

	builtInID := s.start(ctx, t, builtIn)
	agentID := s.start(ctx, t, agent)
	builtInRun, err := s.orca.Wait(ctx, builtInID, (*orca.Execution).Finished)
	must.NoError(t, err)
	agentRun, err := s.orca.Wait(ctx, agentID, (*orca.Execution).Finished)
	must.NoError(t, err)

	totals.add("pipelines: " + agent.scenario)
	for i, step := range agent.steps {
		totals.add("stages: " + checkStage(t, step, builtInRun.Stage(i), agentRun.Stage(i)))
	}
	if diff := s.awaitEqualObjects(ctx, t, builtIn.namespace, agent.namespace); diff != "" {
		t.Errorf("the objects differ (-built-in +agent):\n%s", diff)
	}
}

// checkStage compares both results of a step with the expected one, and returns the outcome for the summary.
func checkStage(t *testing.T, s step, builtIn, agent orca.Stage) string {
	t.Helper()
	t.Logf("%s: built-in %s, agent %s", s.name, builtIn.Status, agent.Status)
	switch {
	case agent.Status != s.want || !strings.Contains(errorOf(agent), s.agentError):
		t.Errorf("%s: want %s %s on the agent account, got %s: %s", s.name, s.want, s.agentError, agent.Status,
			errorOf(agent))
		return "wrong on the agent account"
	case builtIn.Status == s.want:
		return "equal, " + s.want
	case s.difference.explains(builtIn):
		return "intended difference: on the built-in account, " + s.difference.name
	}
	t.Errorf("%s: want %s on the built-in account, got %s: %s", s.name, s.want, builtIn.Status, errorOf(builtIn))
	return "wrong on the built-in account"
}

// awaitEqualObjects returns "" as soon as two namespaces have equal objects, or their difference after settleTimeout.
func (s *suite) awaitEqualObjects(ctx context.Context, t *testing.T, builtInNamespace, agentNamespace string) string {
	t.Helper()
	deadline := time.Now().Add(settleTimeout)
	for {
		builtIn, err := s.readObjects(ctx, builtInNamespace)
		must.NoError(t, err)
		agent, err := s.readObjects(ctx, agentNamespace)
		must.NoError(t, err)
		diff := cmp.Diff(builtIn, agent)
		if diff == "" || time.Now().After(deadline) {
			return diff
		}
		time.Sleep(2 * time.Second)
	}
}

// tally counts outcomes. It is safe for concurrent use.
type tally struct {
	mu     sync.Mutex
	counts map[string]int
}

func (t *tally) add(outcome string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.counts[outcome]++
}

func (t *tally) String() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var text strings.Builder
	for _, outcome := range slices.Sorted(maps.Keys(t.counts)) {
		fmt.Fprintf(&text, "%5d %s\n", t.counts[outcome], outcome)
	}
	return text.String()
}
