package hub

import (
	"bytes"
	"math"
	"runtime/pprof"
	"testing"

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

func TestMissedGoals_RejectsUnknownValues(t *testing.T) {
	b := &bench{}
	b.recordAtMost("series for each agent", math.NaN(), maxSeriesPerAgent, "")
	if missedGoals(b.Lines) == nil {
		t.Error("a value that was not measured met its goal")
	}
}
