package agentmetrics_test

import (
	"bytes"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/internal/limits"
)

func gatherText(t *testing.T, s *agentmetrics.Store) string {
	t.Helper()
	return toText(t, s.All())
}

func toText(t *testing.T, families iter.Seq[*dto.MetricFamily]) string {
	t.Helper()
	var out bytes.Buffer
	for f := range families {
		if _, err := expfmt.MetricFamilyToText(&out, f); err != nil {
			t.Fatal(err)
		}
	}
	return out.String()
}

func testAgent(session, name string) agentmetrics.Agent {
	return agentmetrics.Agent{SessionID: session, Name: name, Identity: "identity"}
}

func counterValue(t *testing.T, gatherer prometheus.Gatherer, name string) float64 {
	t.Helper()
	families, err := gatherer.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

func TestStore_LabelsMetricsUntilSessionEnds(t *testing.T) {
	s := agentmetrics.New(nil)
	const text = "# HELP fairlead_agent_x_total Help.\n# TYPE fairlead_agent_x_total counter\nfairlead_agent_x_total{kind=\"pod\"} 3 1700000000000\n" +
		"# TYPE fairlead_agent_s histogram\nfairlead_agent_s_bucket{le=\"1\"} 2\nfairlead_agent_s_bucket{le=\"+Inf\"} 2\nfairlead_agent_s_sum 1\nfairlead_agent_s_count 2\n# TYPE go_goroutines gauge\ngo_goroutines 7\n"
	for i, name := range []string{"one", "two"} {
		if err := s.Put(testAgent(fmt.Sprint(i), name), []byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	got := gatherText(t, s)
	for _, want := range []string{`fairlead_agent_x_total{agent="one",kind="pod"} 3` + "\n",
		`fairlead_agent_x_total{agent="two",kind="pod"} 3`, `fairlead_agent_s_bucket{agent="one",le="1"} 2`,
		`go_goroutines{agent="two"} 7`,
		"# HELP fairlead_agent_x_total Help."} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	s.Drop("0")
	if got := gatherText(t, s); strings.Contains(got, "one") || !strings.Contains(got, "two") {
		t.Error(got)
	}
	if err := s.Put(testAgent("3", "two"), []byte(text)); err != nil {
		t.Fatal(err)
	}
	if got := gatherText(t, s); strings.Count(got, `fairlead_agent_x_total{agent="two"`) != 1 {
		t.Errorf("series of two agents of one name stand twice:\n%s", got)
	}
}

func TestStore_RejectsInvalidMetrics(t *testing.T) {
	many := &strings.Builder{}
	many.WriteString("# TYPE fairlead_agent_many gauge\n")
	for i := range 600 {
		fmt.Fprintf(many, "fairlead_agent_many{n=\"%d\"} 1\n", i)
	}
	for name, text := range map[string]string{
		"a bridge's metric": "# TYPE fairlead_bridge_sessions gauge\nfairlead_bridge_sessions 9\n",
		"anybody's metric":  "# TYPE up gauge\nup 1\n",
		"its own name":      "# TYPE fairlead_agent_x gauge\nfairlead_agent_x{agent=\"other\"} 1\n",
		"too many series":   many.String(),
		"a long label": "# TYPE fairlead_agent_x gauge\nfairlead_agent_x{l=\"" + strings.Repeat("x", 500) +
			"\"} 1\n",
		"a summary":          "# TYPE fairlead_agent_x summary\nfairlead_agent_x_sum 1\nfairlead_agent_x_count 1\n",
		"series that repeat": "# TYPE fairlead_agent_x gauge\nfairlead_agent_x{l=\"a\"} 1\nfairlead_agent_x{l=\"a\"} 2\n",
		"no metrics at all":  "<html>",
		"a parser panic":     "# TYPE h histogram\n# TYPE g gauge\n{h,a=\"b\"} 1\n",
		"too much":           "# " + strings.Repeat("x", 200<<10),
	} {
		s := agentmetrics.New(nil)
		if err := s.Put(testAgent("1", "agent"), []byte(text)); err == nil {
			t.Errorf("%s: got no error", name)
		}
		if got := gatherText(t, s); got != "" {
			t.Errorf("%s: %.200s", name, got)
		}
	}
}

// A hostile agent reports many metric names, and a conflicting type for a common one. Other agents must lose no
// metrics, even though they report later.
func TestStore_AgentCannotSuppressOtherAgents(t *testing.T) {
	metrics := prometheus.NewRegistry()
	s := agentmetrics.New(metrics)
	put := func(session, name, identity, text string) {
		t.Helper()
		if err := s.Put(agentmetrics.Agent{SessionID: session, Name: name, Identity: identity},
			[]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	for round := range 4 {
		var many strings.Builder
		many.WriteString("# TYPE fairlead_agent_x counter\nfairlead_agent_x 666\n")
		for i := range 400 {
			fmt.Fprintf(&many, "# TYPE fairlead_agent_%d_%d gauge\nfairlead_agent_%[1]d_%[2]d 1\n", round, i)
		}
		put("0", "hostile", "h", many.String())
	}
	put("1", "a", "one",
		"# TYPE fairlead_agent_x gauge\nfairlead_agent_x 1\n# TYPE fairlead_agent_new gauge\nfairlead_agent_new 5\n")
	put("2", "b", "two", "# TYPE fairlead_agent_x gauge\nfairlead_agent_x 2\n")
	got := gatherText(t, s)
	for _, want := range []string{"# TYPE fairlead_agent_x gauge", `fairlead_agent_x{agent="a"} 1`,
		`fairlead_agent_x{agent="b"} 2`, `fairlead_agent_new{agent="a"} 5`} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q", want)
		}
	}
	if strings.Contains(got, "666") || strings.Contains(got, "fairlead_agent_0_") {
		t.Error("what the hostile agent says of a type, or said before, is shown")
	}
	if n := counterValue(t, metrics, "fairlead_bridge_forwarded_metrics_contested_total"); n != 1 {
		t.Errorf("%g contested metrics were counted, want 1", n)
	}
	// Using another agent's name does not replace that agent's metrics.
	put("0", "a", "h", "# TYPE fairlead_agent_x gauge\nfairlead_agent_x 666\n")
	if got := gatherText(t, s); !strings.Contains(got, `fairlead_agent_x{agent="a (one)"} 1`) ||
		!strings.Contains(got, `fairlead_agent_x{agent="a (h)"} 666`) {
		t.Errorf("two identities have one name:\n%s", got)
	}
	put("3", "a (one)", "h", "# TYPE fairlead_agent_x gauge\nfairlead_agent_x 667\n")
	if got := gatherText(t, s); strings.Count(got, `fairlead_agent_x{agent="a (one)"}`) != 1 ||
		!strings.Contains(got, `fairlead_agent_x{agent="a [one]"} 667`) {
		t.Errorf("a name that looks like one with its identity:\n%s", got)
	}
}

func TestStore_EvictsLargestIdentityWhenFull(t *testing.T) {
	s := agentmetrics.New(nil)
	const text = "# TYPE go_goroutines gauge\ngo_goroutines 7\n"
	const limit = limits.AgentsWithMetrics
	for i := range limit {
		if err := s.Put(agentmetrics.Agent{SessionID: fmt.Sprint(i), Name: fmt.Sprint("many", i), Identity: "many"},
			[]byte(text)); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Put(agentmetrics.Agent{SessionID: "more", Name: "more", Identity: "many"}, []byte(text)); err == nil {
		t.Error("there is no bound")
	}
	for i := range 3 {
		if err := s.Put(agentmetrics.Agent{SessionID: fmt.Sprint("few", i), Name: fmt.Sprint("few", i),
			Identity: "few"},
			[]byte(text)); err != nil {
			t.Errorf("agent %d of another identity: %v", i, err)
		}
	}
	if got := gatherText(t, s); s.AgentCount() != limit || strings.Count(got, `"few`) != 3 {
		t.Errorf("%d agents, of these %d of the small identity", s.AgentCount(), strings.Count(got, `"few`))
	}
	s.Drop("few0")
	if err := s.Put(agentmetrics.Agent{SessionID: "more", Name: "more", Identity: "many"}, []byte(text)); err != nil {
		t.Errorf("after a slot was freed: %v", err)
	}
}

func TestStore_EnforcesAgentLimit(t *testing.T) {
	s := agentmetrics.New(nil)
	accepted := 0
	for i := range 10 * limits.AgentsWithMetrics {
		name := fmt.Sprint("agent-", i)
		if s.Put(agentmetrics.Agent{SessionID: name, Name: name, Identity: name},
			[]byte("# TYPE go_goroutines gauge\ngo_goroutines 7\n")) == nil {
			accepted++
		}
	}
	if accepted != limits.AgentsWithMetrics || s.AgentCount() != limits.AgentsWithMetrics {
		t.Errorf("metrics of %d agents were taken, and %d are held, want %d", accepted, s.AgentCount(),
			limits.AgentsWithMetrics)
	}
}

func FuzzNothingThatAnAgentSaysBreaksTheBridgesMetrics(f *testing.F) {
	f.Add([]byte("# TYPE fairlead_agent_x gauge\nfairlead_agent_x{l=\"a\"} NaN\n"), "agent")
	f.Add([]byte("fairlead_agent_x{l=\"\\n\"} 1e999\n\x00"), "\xff")
	f.Fuzz(func(t *testing.T, text []byte, name string) {
		s := agentmetrics.New(nil)
		_ = s.Put(testAgent("1", name), text) // Rejections are expected.
		_ = s.Put(testAgent("2", name+"x"), text)
		_ = s.Put(testAgent("2", name+"x"), text)
		for _, output := range []string{gatherText(t, s), toText(t, s.Summary())} {
			parser := expfmt.NewTextParser(model.LegacyValidation)
			if _, err := parser.TextToMetricFamilies(strings.NewReader(output)); err != nil {
				t.Errorf("%v\n%s", err, output)
			}
		}
	})
}
