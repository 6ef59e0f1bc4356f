package pipelines

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
)

// finishedAfter returns one-stage executions that start together and end after the given milliseconds.
func finishedAfter(status string, milliseconds ...int64) (list []orca.Execution) {
	for _, ms := range milliseconds {
		s := orca.Span{StartTime: 1000, EndTime: 1000 + ms}
		list = append(list, orca.Execution{Span: s, Status: status, Stages: []orca.Stage{{Span: s}}})
	}
	return list
}

func expectLines(t *testing.T, report string, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if !strings.Contains(report, line) {
			t.Errorf("the report lacks %q:\n%s", line, report)
		}
	}
}

func TestPrintTimings_ReportsPercentilesAndGoals(t *testing.T) {
	stock := &variant{name: "Stock", stage: finishedAfter(orca.Succeeded, 9000, 7000),
		burst: finishedAfter(orca.Terminal, 1, 2)}
	agent := &variant{
		name:  "Agent",
		stage: finishedAfter(orca.Succeeded, 6000, 2000, 1000, 1000, 1000, 1000, 1000, 1000, 1000, 1000),
		burst: append(finishedAfter(orca.Succeeded, 1000), finishedAfter(orca.Terminal, 4000)...),
	}
	noHolds := &variant{name: "No holds", burst: finishedAfter(orca.Succeeded, 2000, 4000)}
	var report strings.Builder
	printTimings(&report, stock, agent, noHolds)
	expectLines(t, report.String(),
		"| One Deploy stage | Stock | 2 of 2 | 8.00 s | 9.00 s |",
		"| One Deploy stage | Agent | 10 of 10 | 1.00 s | 2.00 s |",
		"| 2 pipelines at once | Stock | 0 of 2 |  |  | 0.00 pipelines/s |",
		"| 2 pipelines at once | Agent | 1 of 2 | 1.00 s | 1.00 s | 0.25 pipelines/s |",
		"(2.00 s): 9 of 10. Goal, nine of ten: met.",
		"0.50 times that without holds. Goal, at least 1: MISSED.",
		"Agent: the first failure")
}

func TestPrintFailures_RequiresFailureShortlyAfterLimit(t *testing.T) {
	stock := finishedAfter(orca.Terminal, 30_000)[0]
	var report strings.Builder
	printFailures(&report, options{failAfter: 10 * time.Second}, []failureResult{
		{"on time", stock, finishedAfter(orca.Terminal, 15_000)[0]},
		{"late", stock, finishedAfter(orca.Terminal, 15_100)[0]},
		{"early", stock, finishedAfter(orca.Terminal, 1000)[0]},
		{"undetected", stock, finishedAfter(orca.Succeeded, 11_000)[0]},
	})
	expectLines(t, report.String(),
		"| on time | 15.00 s | 5.00 s | met |",
		"| late | 15.10 s | 5.10 s | MISSED |",
		"| early | 1.00 s | -9.00 s | MISSED |",
		"| undetected | 11.00 s | 1.00 s | MISSED | The pipeline is SUCCEEDED. |")
}

func TestPrintContainers_CountsSuccessfulCrashes(t *testing.T) {
	healthy := &containerCase{title: "Up", stock: finishedAfter(orca.Succeeded, 8000),
		agent: finishedAfter(orca.Succeeded, 2000)}
	crashing := &containerCase{title: "Exits", stock: finishedAfter(orca.Terminal, 1),
		agent: finishedAfter(orca.Succeeded, 1000)}
	var report strings.Builder
	printContainers(&report, healthy, healthy, crashing)
	expectLines(t, report.String(),
		"| Exits | 0 of 1 |  |  | 1 of 1 | 1.00 s | 1.00 s |",
		"(2.00 s): 1 of 1. Goal, nine of ten: met.",
		"1 of 1. Goal, none: MISSED.")
}
