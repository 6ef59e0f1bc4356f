package pipelines

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
)

// maxFailureDelay is the goal for how long after fail-after a stage fails.
const maxFailureDelay = 5 * time.Second

// samples is a sorted list of durations.
type samples []time.Duration

// successfulDurations returns a duration of each execution that succeeded.
func successfulDurations(executions []orca.Execution, duration func(*orca.Execution) time.Duration) (s samples) {
	for i := range executions {
		if executions[i].Status == orca.Succeeded {
			s = append(s, duration(&executions[i]))
		}
	}
	slices.Sort(s)
	return s
}

func stageDuration(e *orca.Execution) time.Duration { return e.Stages[0].Duration() }

// median returns the middle sample, or the mean of the two middle samples. s must not be empty.
func (s samples) median() time.Duration { return (s[(len(s)-1)/2] + s[len(s)/2]) / 2 }

// p90 returns the smallest sample that is at least as large as 90% of the samples. s must not be empty.
func (s samples) p90() time.Duration { return s[(9*len(s)+9)/10-1] }

// countAtMost returns the number of samples that do not exceed limit.
func (s samples) countAtMost(limit time.Duration) int {
	count, _ := slices.BinarySearch(s, limit+1)
	return count
}

// throughput returns the successful executions per second, from the first start to the last end of any execution.
// executions must not be empty.
func throughput(executions []orca.Execution) float64 {
	total := executions[0].Span
	for _, e := range executions {
		total = orca.Span{StartTime: min(total.StartTime, e.StartTime), EndTime: max(total.EndTime, e.EndTime)}
	}
	return float64(len(successfulDurations(executions, (*orca.Execution).Duration))) / total.Duration().Seconds()
}

func formatSeconds(d time.Duration) string { return fmt.Sprintf("%.2f s", d.Seconds()) }

func formatGoal(met bool) string {
	if met {
		return "met"
	}
	return "MISSED"
}

// printRow prints a row of a Markdown table.
func printRow(w io.Writer, cells ...string) {
	for _, cell := range cells {
		_, _ = fmt.Fprintf(w, "| %s ", strings.ReplaceAll(strings.Join(strings.Fields(cell), " "), "|", `\|`))
	}
	_, _ = fmt.Fprintln(w, "|")
}

// printHeader starts a Markdown table.
func printHeader(w io.Writer, headings ...string) {
	_, _ = fmt.Fprintln(w)
	printRow(w, headings...)
	_, _ = fmt.Fprintln(w, strings.Repeat("|---", len(headings))+"|")
}

// printTimings prints the results of the sections that deploy healthy pods. It omits what was not measured.
func printTimings(w io.Writer, stock, agent, noHolds *variant) {
	if len(stock.stage)+len(stock.sequence)+len(stock.burst) == 0 {
		return
	}
	variants := []*variant{stock, agent, noHolds}
	printHeader(w, "Measurement", "Account", "Succeeded", "Median", "p90", "Throughput")
	printSection := func(title string, executions func(*variant) []orca.Execution,
		duration func(*orca.Execution) time.Duration,
		isBurst bool) {
		for _, v := range variants {
			all := executions(v)
			if len(all) == 0 {
				continue
			}
			s := successfulDurations(all, duration)
			var median, p90, rate string
			if len(s) > 0 {
				median, p90 = formatSeconds(s.median()), formatSeconds(s.p90())
			}
			if isBurst {
				rate = fmt.Sprintf("%.2f pipelines/s", throughput(all))
			}
			printRow(w, title, v.name, fmt.Sprintf("%d of %d", len(s), len(all)), median, p90, rate)
		}
	}
	printSection("One Deploy stage", func(v *variant) []orca.Execution { return v.stage }, stageDuration, false)
	printSection("Five-stage pipeline", func(v *variant) []orca.Execution {
		return v.sequence
	}, (*orca.Execution).Duration, false)
	printSection(fmt.Sprintf("%d pipelines at once", len(stock.burst)),
		func(v *variant) []orca.Execution { return v.burst },
		(*orca.Execution).Duration, true)
	_, _ = fmt.Fprintln(w)
	printGoals(w, stock, agent, noHolds)
	for _, v := range variants {
		if i := slices.IndexFunc(v.burst, func(e orca.Execution) bool { return e.Status != orca.Succeeded }); i >= 0 {
			_, _ = fmt.Fprintf(w, "%s: the first failure in the burst was: %s\n", v.name, v.burst[i].ErrorText())
		}
	}
}

// printGoals prints whether holds make a stage fast enough, and whether they preserve the throughput.
func printGoals(w io.Writer, stock, agent, noHolds *variant) {
	printSpeedGoal(w, stock.stage, agent.stage)
	if len(agent.burst) > 0 && len(noHolds.burst) > 0 {
		with, without := throughput(agent.burst), throughput(noHolds.burst)
		_, _ = fmt.Fprintf(w, "Throughput with holds: %.2f times that without holds. Goal, at least 1: %s.\n",
			with/without, formatGoal(with > 0 && with >= without))
	}
}

// printSpeedGoal prints whether the stages of a workload with a readiness probe are fast enough.
func printSpeedGoal(w io.Writer, stock, agent []orca.Execution) {
	baseline := successfulDurations(stock, stageDuration)
	if len(baseline) == 0 {
		return
	}
	limit := baseline.median() / 4
	fast := successfulDurations(agent, stageDuration).countAtMost(limit)
	_, _ = fmt.Fprintf(w, "Agent stages with a readiness probe within a quarter of the stock median (%s): %d of %d. "+
		"Goal, nine of ten: %s.\n", formatSeconds(limit), fast, len(agent), formatGoal(10*fast >= 9*len(agent)))
}

// printFailures prints how and when the stage of each cause ended.
func printFailures(w io.Writer, o options, results []failureResult) {
	if len(results) == 0 {
		return
	}
	_, _ = fmt.Fprintf(w, "\nBroken deploys with fairlead.io/fail-after: %s. The goal is a failure within %s after that "+
		"limit, counted from the start of the stage.\nA stock stage only times out, so its timeout is %s instead of "+
		"Orca's default of 30 minutes.\n", o.failAfter, maxFailureDelay, o.stockTimeout)
	printHeader(w, "Cause", "Agent time", "After the limit", "Goal", "Agent message", "Stock time", "Stock message")
	message := func(e *orca.Execution) string {
		if e.Status != orca.Terminal {
			return "The pipeline is " + e.Status + ". " + e.ErrorText()
		}
		return e.ErrorText()
	}
	for _, r := range results {
		delay := stageDuration(&r.agent) - o.failAfter
		printRow(w, r.cause, formatSeconds(stageDuration(&r.agent)), formatSeconds(delay),
			formatGoal(r.agent.Status == orca.Terminal && delay >= 0 && delay <= maxFailureDelay), message(&r.agent),
			formatSeconds(stageDuration(&r.stock)), message(&r.stock))
	}
}
