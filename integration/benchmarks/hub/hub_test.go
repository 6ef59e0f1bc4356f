package hub

import (
	"bytes"
	"math"
	"runtime/pprof"
	"testing"
	"time"

	"github.com/fairlead/fairlead/testenv/fakekube"
)

func TestPopulate_CreatesTheDocumentedSizes(t *testing.T) {
	servers := fakekube.Start(t)
	for _, want := range []int{5, 501} {
		cluster := servers.Add("cluster")
		populate(cluster, 0, want)
		got := 0
		for _, plural := range []string{"deployments", "replicasets", "pods", "services", "networkpolicies"} {
			got += cluster.Count(plural)
		}
		if got != want {
			t.Errorf("got %d resources, want %d", got, want)
		}
	}
}

func TestCountSamples_FindsFunctionsInStacks(t *testing.T) {
	var profile bytes.Buffer
	if err := pprof.Lookup("goroutine").WriteTo(&profile, 0); err != nil {
		t.Fatal(err)
	}
	matching, all, err := countSamples(profile.Bytes(), "testing.(*M).Run")
	if err != nil || matching != 1 || all < 2 {
		t.Errorf("got %d of %d samples (%v), want only the main goroutine", matching, all, err)
	}
}

func TestRequireAtMost_RejectsUnknownValues(t *testing.T) {
	b := &bench{}
	b.requireAtMost("series for each agent", math.NaN(), maxSeriesPerAgent, "")
	if len(b.violations) == 0 {
		t.Error("a value that was not measured met its limit")
	}
}

func TestRecordIdle_AppliesTheCPUGoalOnlyAtItsSize(t *testing.T) {
	for name, c := range map[string]struct {
		agents, bridges, memoryMiB int
		period                     time.Duration
		hasGoal                    bool
	}{
		"stated size":   {10_000, 4, 640, 5 * time.Minute, true},
		"fewer agents":  {3600, 4, 640, 5 * time.Minute, false},
		"fewer bridges": {10_000, 3, 640, 5 * time.Minute, false},
		"more memory":   {10_000, 4, 2048, 5 * time.Minute, false},
		"short window":  {10_000, 4, 640, 2 * time.Minute, false},
	} {
		b := &bench{
			options: options{bridges: c.bridges, memoryMiB: c.memoryMiB},
			fleet:   &installation{accounts: make([]string, c.agents)},
		}
		b.recordIdle(&window{after: make(bridgeMetrics, c.bridges)}, c.period)

		hasGoal := false
		for _, line := range b.Lines {
			if line.Unit == "cores" {
				hasGoal = line.Met != nil
			}
		}
		if hasGoal != c.hasGoal {
			t.Errorf("%s: the goal applies: got %t, want %t", name, hasGoal, c.hasGoal)
		}
	}
}
