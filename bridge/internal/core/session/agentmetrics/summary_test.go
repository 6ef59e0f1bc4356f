package agentmetrics_test

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/session/agentmetrics"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func putText(t *testing.T, s *agentmetrics.Store, agent, format string, values ...any) {
	t.Helper()
	must.NoError(t, s.Put(testAgent(agent, agent), fmt.Appendf(nil, format, values...)))
}

func expectSummary(t *testing.T, s *agentmetrics.Store, want ...string) {
	t.Helper()
	var got []string
	for line := range strings.Lines(toText(t, s.Summary())) {
		if !strings.HasPrefix(line, "#") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	if strings.Join(got, "\n") != strings.Join(want, "\n") {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestSummary_KeepsAlertSeriesPerAgent(t *testing.T) {
	const report = `# TYPE fairlead_agent_watches gauge
fairlead_agent_watches{state="live"} 12
fairlead_agent_watches{state="forbidden"} %d
# TYPE fairlead_agent_config_applied_timestamp_seconds gauge
fairlead_agent_config_applied_timestamp_seconds 1700000000
# TYPE go_goroutines gauge
go_goroutines 7
`
	s := agentmetrics.New(nil)
	putText(t, s, "a", report, 0)
	putText(t, s, "b", report, 1)

	expectSummary(t, s,
		`fairlead_agent_watches{agent="a",state="forbidden"} 0`,
		`fairlead_agent_watches{agent="b",state="forbidden"} 1`,
		`fairlead_agent_watches{state="live"} 24`)
}

const counterReport = "# TYPE fairlead_agent_x_total counter\nfairlead_agent_x_total %v\n"

func TestSummary_CounterDoesNotJumpWhenAgentsConnectOrLeave(t *testing.T) {
	s := agentmetrics.New(nil)
	putText(t, s, "a", counterReport, 1000)
	putText(t, s, "a", counterReport, 1003)
	putText(t, s, "b", counterReport, 5000)
	expectSummary(t, s, "fairlead_agent_x_total 3")

	s.Drop("a")
	putText(t, s, "b", counterReport, 5004)
	expectSummary(t, s, "fairlead_agent_x_total 7")

	// A series that appears during a session has started at zero.
	putText(t, s, "c", "")
	putText(t, s, "c", counterReport, 2)
	expectSummary(t, s, "fairlead_agent_x_total 9")

	// The store forgets a series with its last session.
	s.Drop("b")
	s.Drop("c")
	putText(t, s, "d", counterReport, 1)
	expectSummary(t, s, "fairlead_agent_x_total 0")
}

func TestSummary_IgnoresValuesThatWouldDestroyTotals(t *testing.T) {
	const report = counterReport + "# TYPE fairlead_agent_y gauge\nfairlead_agent_y %[1]v\n"
	for _, value := range []string{"NaN", "+Inf", "1e300", "-5"} {
		s := agentmetrics.New(nil)
		putText(t, s, "broken", report, 0)
		putText(t, s, "broken", report, value)
		putText(t, s, "healthy", report, 0)
		putText(t, s, "healthy", report, 1)

		expectSummary(t, s, "fairlead_agent_x_total 1", "fairlead_agent_y 1")
	}
}

func TestSummary_AddsHistogramsWithMostCommonBuckets(t *testing.T) {
	const report = `# TYPE fairlead_agent_s histogram
fairlead_agent_s_bucket{le="%d"} %d
fairlead_agent_s_bucket{le="+Inf"} %[2]d
fairlead_agent_s_sum %[2]d
fairlead_agent_s_count %[2]d
`
	s := agentmetrics.New(nil)
	for agent, bound := range map[string]int{"a": 1, "b": 2, "c": 2} {
		putText(t, s, agent, report, bound, 10)
		putText(t, s, agent, report, bound, 13)
	}

	expectSummary(t, s, `fairlead_agent_s_bucket{le="2"} 6`, `fairlead_agent_s_bucket{le="+Inf"} 6`,
		"fairlead_agent_s_sum 6", "fairlead_agent_s_count 6")
}

func TestSummary_NamesTheAgentInEveryProvidedAlert(t *testing.T) {
	rules, err := os.ReadFile("../../../../../operator/monitoring/rules.yml")
	must.NoError(t, err)
	selectors := regexp.MustCompile(`(fairlead_agent_\w+)(?:\{(\w+)=~?"([^"]*)"})?`).
		FindAllStringSubmatch(string(rules), -1)
	if len(selectors) == 0 {
		t.Fatal("no alert uses a metric of the agent")
	}

	for _, selector := range selectors {
		label := cmp.Or(selector[2], "unused")
		for value := range strings.SplitSeq(selector[3], "|") {
			s := agentmetrics.New(nil)
			putText(t, s, "a", "# TYPE %s gauge\n%[1]s{%s=%q} 1\n", selector[1], label, value)

			expectSummary(t, s, fmt.Sprintf(`%s{agent="a",%s=%q} 1`, selector[1], label, value))
		}
	}
}
