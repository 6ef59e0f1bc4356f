// Package fleet measures a whole Spinnaker with thousands of full clusters. The clusters are fakes in this process
// (testenv/fakekube), and each has a stub agent with a real session. Two bridges, the database, Clouddriver, Gate,
// Fiat, Front50 and Orca are real.
//
// Every timed response is validated. A failed phase does not stop the run, but fails it, as does a missed requirement.
// A missed goal is only reported. README.md describes the method.
package fleet

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/population"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/benchmarks/internal/stubs"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/testenv"
)

// referenceAccounts is the size of the first step, with which the objectives compare the full fleet.
const referenceAccounts = 20

// mediumAccounts is the size of the step that also runs the load phase.
const mediumAccounts = 500

// minTabs is the number of tabs that is needed to show each type of application.
const minTabs = 4

// The memory limit of this process is baseMemoryBytes, plus clusterMemoryBytes for each fake cluster.
const baseMemoryBytes, clusterMemoryBytes = 512 << 20, 1536 << 10

// options holds the command-line flags.
type options struct {
	// steps has the sizes of the growing fleet, from referenceAccounts to accounts.
	steps                        []int
	agents                       int
	accounts, teamClusters, tabs int
	heapMiB, databaseMiB         int
	churnRate                    float64
	quick, objectivesOnly        bool
	fields                       cachefields.Mode
	phases                       []string
	dir                          string
	watchCheckInterval           time.Duration
	keepPeriod                   time.Duration
}

// bench is the state of a run. Only one phase runs at a time.
type bench struct {
	measurement.Report
	options

	cleanups setup.Cleanups
	env      *testenv.Env
	db       *sql.DB
	clusters *clusters
	stubs    *stubs.Generator
	results  results
	// printedObjectives has the state of the objectives after the last phase.
	printedObjectives []objective
	// isBaseline is true while Clouddriver runs with fastReads turned off.
	isBaseline bool
	// isDisconnected is true after the agents have stopped. Reads then do not count for the objectives.
	isDisconnected bool
	// warmPID is the last Clouddriver process that was warmed up.
	warmPID int
}

func parseOptions(arguments []string) (options, error) {
	o := options{fields: cachefields.Reduced}
	flags := flag.NewFlagSet("bench fleet", flag.ExitOnError)
	flags.IntVar(&o.accounts, "accounts", 0, "number of accounts (default 2000, or 50 with -quick)")
	flags.IntVar(&o.agents, "agents", 0, "approximate number of real agents (default a stub agent for each account)")
	flags.DurationVar(&o.watchCheckInterval, "watch-check", 30*time.Minute,
		"interval between the watch checks of real agents, which is 2m in a real installation")
	steps := flags.String("steps", "100,500", "comma-separated fleet sizes to measure, besides 20 and -accounts")
	flags.BoolVar(&o.objectivesOnly, "objectives-only", false, "skip the measurements that no objective needs")
	flags.BoolVar(&o.quick, "quick", false, "use a small fleet, with short warm-ups and measurements")
	flags.IntVar(&o.teamClusters, "team-clusters", population.DefaultTeamClusters,
		"number of clusters in which each team application runs")
	flags.IntVar(&o.tabs, "tabs", 50, "number of open Deck tabs")
	flags.Float64Var(&o.churnRate, "churn", population.DefaultChurnRate, "changes per second for each account")
	flags.IntVar(&o.heapMiB, "heap", 3072, "Clouddriver's heap, in MiB")
	flags.IntVar(&o.databaseMiB, "database", 7168, "the database's buffer pool, in MiB")
	flags.Func("fields", "the fleet's kubernetes.cacheFields (default reduced)", func(value string) (err error) {
		o.fields, err = cachefields.ParseMode(value)
		return err
	})
	phases := flags.String("phases", "deploy,load,kill,baseline", "comma-separated phases to run on the full fleet")
	flags.StringVar(&o.dir, "dir", "", "directory for data and logs, which is not deleted (default temporary)")
	flags.DurationVar(&o.keepPeriod, "keep", 0, "keep the fleet for this long, and read phases from standard input")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	if o.accounts == 0 {
		o.accounts = 2000
		if o.quick {
			o.accounts = 50
		}
	}
	o.phases = splitList(*phases)
	if o.objectivesOnly {
		o.phases = slices.DeleteFunc(o.phases, func(name string) bool { return name == "deploy" })
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case o.accounts <= referenceAccounts:
		return o, fmt.Errorf("-accounts is %d, but must be more than %d", o.accounts, referenceAccounts)
	case o.agents < 0 || o.agents > o.accounts:
		return o, fmt.Errorf("-agents is %d, but must be between 1 and the number of accounts, %d", o.agents, o.accounts)
	case o.tabs < minTabs:
		return o, fmt.Errorf("-tabs is %d, but must be at least %d", o.tabs, minTabs)
	case min(o.teamClusters, o.heapMiB, o.databaseMiB) < 1 || o.churnRate <= 0:
		return o, errors.New("-team-clusters, -churn, -heap and -database must be positive")
	}
	var err error
	o.steps, err = parseSteps(*steps, o.accounts)
	return o, err
}

func splitList(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

// parseSteps returns the sizes of the fleet in ascending order. It ignores sizes above accounts.
func parseSteps(list string, accounts int) ([]int, error) {
	steps := []int{referenceAccounts, accounts}
	for _, text := range splitList(list) {
		size, err := strconv.Atoi(text)
		if err != nil || size < referenceAccounts {
			return nil, fmt.Errorf("-steps has %q, but a step must be a number of at least %d", text, referenceAccounts)
		}
		steps = append(steps, min(size, accounts))
	}
	slices.Sort(steps)
	return slices.Compact(steps), nil
}

// hasLoadPhase reports whether the load phase also runs in a step before the last.
func (o *options) hasLoadPhase(size int) bool {
	if o.objectivesOnly || size == o.accounts {
		return false
	}
	return size == mediumAccounts && slices.Contains(o.phases, "load")
}

// scale returns the duration of a warm-up or a measurement, which -quick shortens.
func (o *options) scale(d time.Duration) time.Duration {
	if o.quick {
		return d / 4
	}
	return d
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	b := &bench{}
	if b.options, err = parseOptions(arguments); err != nil {
		return err
	}
	for _, command := range b.phases {
		if _, err := b.findPhase(command); err != nil {
			return err
		}
	}
	// A collection of the fakes' heap takes seconds, and also stalls the clients that time requests. The phases
	// therefore collect before they measure, and the runtime collects only at the limit.
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(baseMemoryBytes + int64(b.accounts+2*cohortAccounts)*clusterMemoryBytes)
	defer func() { err = errors.Join(err, b.cleanups.Run()) }()
	if err := b.runPhase(ctx, "start", b.start); err != nil {
		return err
	}
	errs := []error{b.runPhase(ctx, "empty", b.measureEmptyStage)}
	for _, size := range b.steps {
		grow := func(ctx context.Context) error { return b.grow(ctx, size) }
		phases := []phase{grow, b.measureReads, b.measureUsage}
		if b.hasLoadPhase(size) {
			phases = append(phases, b.measureLoad)
		}
		for _, run := range phases {
			errs = append(errs, b.runPhase(ctx, strconv.Itoa(size), run))
		}
	}
	for _, command := range append(b.phases, "check") {
		errs = append(errs, b.runCommand(ctx, command))
	}
	errs = append(errs, ctx.Err())
	if b.keepPeriod > 0 {
		b.serveCommands(ctx, os.Stdin)
	}
	return errors.Join(errs...)
}

// record prints a measurement without an objective.
func (b *bench) record(description string, value float64, unit string) {
	b.Record(measurement.Measurement{Description: description, Value: value, Unit: unit})
}
