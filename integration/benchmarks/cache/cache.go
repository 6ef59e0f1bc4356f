// Package cache benchmarks caching: cache lag, the cost of writes compared with raw upserts of the same rows, the cost
// of a restart and of a change, and the agent's memory use. The API servers are fakes (testenv/fakekube), because no
// machine can run a hundred real ones. The agent, bridge and database are real, and the pods are recorded from a real
// cluster.
// The flag -databases selects the servers.
package cache

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/cachefields"
	"github.com/fairlead/fairlead/testenv"
)

// options holds the command-line flags.
type options struct {
	// coldAccounts is the number of accounts in the cold scenario, and coldObjects is the number of resources in each.
	coldAccounts, coldObjects int
	lagAccounts               int
	lagPercents               []float64
	stepDuration              time.Duration
	replicas                  int
	memorySizes               string
	settleDelay               time.Duration
	// programs replaces the current builds of the bridge and the agent.
	programs map[string]string
	// databases lists the kinds of servers on which each scenario runs.
	databases []string
	// databaseMiB is the size of the database's buffer pool and of its log. Zero selects testenv's defaults.
	databaseMiB int
	fields      cachefields.Mode
}

// scenarios lists the scenarios in the order in which they run.
var scenarios = []struct {
	name, what string
	run        func(context.Context, *bench) error
}{
	{"cold", "everything from nothing, beside raw upserts of the same rows; then restarts without a change", measureColdStart},
	{"replace", "one pod of a large replica set replaced", measurePodReplacement},
	{"lag", "from a change in a cluster to its row, at percentages of the raw upsert rate", measureCacheLag},
	{"memory", "resident memory of the agent", measureMemory},
	{"growth", "ten times as much as usual, beside the usual", measureGrowth},
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("bench cache", flag.ExitOnError)
	s := options{fields: cachefields.Full}
	names := make([]string, 0, len(scenarios))
	for _, f := range scenarios {
		names = append(names, f.name)
	}
	run := flags.String("run", "", "only figures whose names match: "+strings.Join(names, ", "))
	output := flags.String("o", "table", "table or json")
	flags.IntVar(&s.coldAccounts, "cold.accounts", 20, "accounts of figure cold")
	flags.IntVar(&s.coldObjects, "cold.objects", 5000, "objects of each of them")
	flags.IntVar(&s.lagAccounts, "lag.accounts", 50, "busy accounts of figure lag")
	percents := flags.String("lag.percents", "5,15,25,60", "comma-separated loads, as percentages of the raw upsert rate")
	flags.DurationVar(&s.stepDuration, "lag.time", 30*time.Second, "duration of the raw upserts and of each load")
	flags.IntVar(&s.replicas, "replace.replicas", 1000, "pods of the replica set of figure replace")
	flags.StringVar(&s.memorySizes, "memory.objects", "1x10000,1x100000,20x5000",
		"accounts × objects of each for figure memory")
	flags.DurationVar(&s.settleDelay, "memory.settle", 4*time.Minute,
		"how long an agent is left alone before its memory is read: Go collects at least every two minutes")
	flags.Func("programs", "directory with another fairlead-bridge and fairlead-agent", func(dir string) error {
		dir, err := filepath.Abs(dir)
		s.programs = map[string]string{
			testenv.BridgeProgram: filepath.Join(dir, testenv.BridgeProgram),
			testenv.AgentProgram:  filepath.Join(dir, testenv.AgentProgram),
		}
		return err
	})
	flags.Func("fields", "the agent's kubernetes.cacheFields (default full)", func(value string) (err error) {
		s.fields, err = cachefields.ParseMode(value)
		return err
	})
	databases := flags.String("databases", testenv.DefaultDatabase(),
		"comma-separated servers on which each figure is measured: "+strings.Join(testenv.DatabaseKinds(), ", "))
	flags.IntVar(&s.databaseMiB, "database", 1024,
		"the database's buffer pool and log, in MiB each, as a server in service has them; 0: those of the tests' environments, 256 and 32, in which pages are written again and again")
	profiles := flags.String("profiles", "",
		"directory for profiles: CPU time of the agent and bridge in cold and lag, the agent's heap in memory")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	s.databases = strings.Split(*databases, ",")
	for _, kind := range s.databases {
		if !slices.Contains(testenv.DatabaseKinds(), kind) {
			return fmt.Errorf("-databases: unknown server %q; choose from %s", kind,
				strings.Join(testenv.DatabaseKinds(), ", "))
		}
	}
	for text := range strings.SplitSeq(*percents, ",") {
		percent, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return fmt.Errorf("-lag.percents: %w", err)
		}
		s.lagPercents = append(s.lagPercents, percent)
	}
	if s.lagAccounts < 2 {
		return fmt.Errorf("-lag.accounts is %d, but must be at least 2", s.lagAccounts)
	}
	return runScenarios(ctx, &bench{options: s, json: *output == "json", profileDir: *profiles}, *run)
}

func runScenarios(ctx context.Context, b *bench, run string) error {
	filter, err := regexp.Compile(run)
	if err != nil {
		return err
	}
	for _, f := range scenarios {
		if !filter.MatchString(f.name) {
			continue
		}
		for _, b.database = range b.databases {
			b.Figure = f.name
			if len(b.databases) > 1 {
				b.Figure += " on " + b.database
			}
			b.Logf("%s", f.what)
			began := time.Now()
			if err := f.run(ctx, b); err != nil {
				return fmt.Errorf("%s: %w", b.Figure, err)
			}
			b.Logf("done after %s", time.Since(began).Round(time.Second))
			if !b.json {
				b.PrintTable(f.what)
			}
		}
	}
	if b.json {
		return b.WriteJSON(os.Stdout)
	}
	return nil
}
