package hub

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const statusTimeout = 20 * time.Second

// cpuSeconds is the CPU time of each component. The generator includes this process.
type cpuSeconds struct{ bridges, database, generator float64 }

func (c cpuSeconds) String() string {
	return fmt.Sprintf("bridges %.1f, database %.1f, generator %.1f", c.bridges, c.database, c.generator)
}

func (i *installation) readCPU() (c cpuSeconds) {
	for _, bridge := range i.env.Bridges {
		c.bridges += measurement.CPUSeconds(bridge.PID)
	}
	c.database = testenv.DatabaseCPUTime(i.env.MySQL.PID).Seconds()
	c.generator = measurement.CPUSeconds(i.generator.PID()) + measurement.CPUSeconds(os.Getpid())
	return c
}

// window is what an idle installation used during one measurement.
type window struct {
	// cpu and database are amounts per minute.
	cpu      cpuSeconds
	database databaseCounts
	// before and after are the bridges' metrics. For the latter, each bridge has just collected its garbage.
	before, after bridgeMetrics
	// statements and comparisons are totals. Only the comparisons of stubs are counted.
	statements  []statementCounts
	comparisons float64

	gcShare, statusSeconds float64
	series, seriesPerAgent float64
	failedRequests         float64
}

func (w *window) increase(metric string) float64 { return w.after.sum(metric) - w.before.sum(metric) }

func (w *window) sessions() float64 { return w.after.sum("fairlead_bridge_sessions") }

func (w *window) hubCores() float64 { return (w.cpu.bridges + w.cpu.database) / time.Minute.Seconds() }

// liveMiB returns the heap and stacks of all bridges.
func (w *window) liveMiB() float64 {
	return (w.after.sum("go_memstats_heap_alloc_bytes") + w.after.sum("go_memstats_stack_inuse_bytes")) / mebibyte
}

// settle waits until the last first sync or restart is as old as delay.
func (i *installation) settle(ctx context.Context, delay time.Duration) error {
	return backoff.Sleep(ctx, time.Until(i.changedAt.Add(delay)))
}

// measureWindow observes the settled installation for a period, in which it runs "fairlead status" once.
func (i *installation) measureWindow(ctx context.Context, period time.Duration) (w *window, err error) {
	if err := i.settle(ctx, i.bench.settleDelay); err != nil {
		return nil, err
	}
	i.bench.Logf("measuring %d agents on %d bridges for %s", len(i.accounts), len(i.clients), period)
	w = &window{}
	if w.before, err = i.readMetrics(ctx); err != nil {
		return nil, err
	}
	stubsBefore, beforeErr := i.generator.Status(ctx)
	ratesErr := i.measureRates(ctx, w, period)
	stubsAfter, afterErr := i.generator.Status(ctx)
	if err := errors.Join(beforeErr, ratesErr, afterErr); err != nil {
		return nil, err
	}
	w.comparisons = float64(stubsAfter.Comparisons - stubsBefore.Comparisons)

	if w.after, err = i.measureLiveMemory(ctx); err != nil {
		return nil, err
	}
	w.series, w.seriesPerAgent, err = i.countAgentSeries(ctx)
	return w, err
}

func (i *installation) measureRates(ctx context.Context, w *window, period time.Duration) error {
	if err := i.database.resetStatements(ctx); err != nil {
		return err
	}
	before, err := i.database.readCounts(ctx)
	if err != nil {
		return err
	}
	i.takeFailures()
	cpuBefore := i.readCPU()
	began := time.Now()

	finishProfiles := i.startCPUProfiles(ctx, period)
	statusErr := i.runStatus(ctx)
	w.statusSeconds = time.Since(began).Seconds()
	sleepErr := backoff.Sleep(ctx, period-time.Since(began))

	minutes := time.Since(began).Minutes()
	cpuAfter := i.readCPU()
	after, countsErr := i.database.readCounts(ctx)
	statements, statementsErr := i.database.listStatements(ctx)
	w.failedRequests = i.takeFailures()
	w.gcShare, err = finishProfiles()
	if err := errors.Join(statusErr, sleepErr, countsErr, statementsErr, err); err != nil {
		return err
	}
	if after.rows <= before.rows {
		return errors.New("the database counted no examined rows")
	}

	i.bench.logTopStatements(statements, minutes)
	w.statements = statements
	w.cpu = cpuSeconds{
		bridges:   (cpuAfter.bridges - cpuBefore.bridges) / minutes,
		database:  (cpuAfter.database - cpuBefore.database) / minutes,
		generator: (cpuAfter.generator - cpuBefore.generator) / minutes,
	}
	w.database = databaseCounts{
		statements: (after.statements - before.statements) / minutes,
		rows:       (after.rows - before.rows) / minutes,
		bytes:      (after.bytes - before.bytes) / minutes,
	}
	return nil
}

func (i *installation) takeFailures() (count float64) {
	for _, c := range i.clients {
		count += float64(c.failures.Swap(0))
	}
	return count
}

// runStatus runs "fairlead status", and logs its output. A timeout is not an error, but misses a goal.
func (i *installation) runStatus(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	bridge := i.env.Bridges[0]
	command := exec.CommandContext(ctx, i.program(testenv.CLIProgram), "status", "--bridge", bridge.Admin,
		"--token-file", bridge.AdminTokenFile)
	command.Env = []string{"HOME=" + i.dir}
	output, err := command.CombinedOutput()
	summary, _, _ := strings.Cut(string(output), "\nAGENT ")
	i.bench.Logf("fairlead status:\n%.2500s", summary)

	const exitProblemsFound = 6
	hasFailed := err != nil && command.ProcessState.ExitCode() != exitProblemsFound
	if hasFailed && ctx.Err() == nil {
		return fmt.Errorf("fairlead status: %w", err)
	}
	return nil
}

// recordSessions records whether a number of agents were connected. Some agents are always between two sessions.
func (b *bench) recordSessions(w *window, agents int) {
	b.Record(atLeast("sessions", w.sessions(), float64(agents-agents/100), ""))
}

// recordWindow records the costs of a window, and the goals that apply at any size.
func (b *bench) recordWindow(w *window) {
	b.record("CPU time of the bridges", w.cpu.bridges, "s/min")
	b.record("CPU time of the database", w.cpu.database, "s/min")
	b.record("CPU time of the generator", w.cpu.generator, "s/min")
	b.record("garbage collection in the bridges' CPU time", 100*w.gcShare, "%")
	b.record("statements", w.database.statements, "/min")
	b.record("rows examined", w.database.rows, "/min")
	if w.database.bytes > 0 {
		b.record("data from the database", w.database.bytes/1e6, "MB/min")
	}
	b.record("live heap and stacks of all bridges", w.liveMiB(), "MiB")
	b.record("goroutines of all bridges", w.after.sum("go_goroutines"), "")
	b.record("forwarded series", w.series, "")
	b.record("sessions opened in the window", w.increase("fairlead_bridge_sessions_opened_total"), "")
	b.record("accounts checked in the window", w.increase("fairlead_bridge_cache_audits_total"), "")
	b.record("row groups compared in the window", w.comparisons, "")
	b.requireAtMost("failed scrapes, probes and account watches", w.failedRequests, 0, "")
	b.requireAtMost("fairlead status", w.statusSeconds, statusTimeout.Seconds(), "s")
}
