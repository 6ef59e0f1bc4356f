// Package failover measures how an installation with three bridges and hundreds of agents recovers from failures: a
// killed bridge, a database outage, a rolling restart and a flapping network. The bridges, MariaDB and the network
// proxy are separate processes. The agents share one process (agent/cmd/agent-fleet), and their API servers are fakes
// (testenv/fakekube).
package failover

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"
)

// options holds the command-line flags.
type options struct {
	agents                            int
	rate                              float64
	outageDuration, flappingDuration  time.Duration
	minFlapInterval, maxFlapInterval  time.Duration
	rollingRestartDelay, callInterval time.Duration
	soakDuration                      time.Duration
	keepDir                           bool
}

// scenarios lists the scenarios in the order in which they run. They share one installation.
var scenarios = []struct {
	name, what string
	run        func(context.Context, *bench) error
}{
	{"kill", "one of three bridges is killed", measureBridgeKill},
	{"database", "the database is away while objects change", measureDatabaseOutage},
	{"rolling", "all bridges and agents are restarted in turn while objects change", measureRollingRestart},
	{"flapping", "the network goes away again and again while objects change", measureFlapping},
	{"soak", "a day in an hour: whatever may go wrong does, and nothing grows", runSoak},
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("bench failover", flag.ExitOnError)
	var s options
	names := make([]string, 0, len(scenarios))
	for _, f := range scenarios {
		names = append(names, f.name)
	}
	run := flags.String("run", "", "only figures whose names match: "+strings.Join(names, ", ")+
		"; without it all but the soak")
	output := flags.String("o", "table", "table or json")
	flags.IntVar(&s.agents, "agents", 500, "agents, each with an account and a cluster of its own")
	flags.Float64Var(&s.rate, "rate", 100, "changes a second over all clusters")
	flags.DurationVar(&s.outageDuration, "database.away", 10*time.Minute, "how long the database is away")
	flags.DurationVar(&s.flappingDuration, "flapping.time", 30*time.Minute, "how long the network flaps")
	flags.DurationVar(&s.minFlapInterval, "flapping.shortest", 5*time.Second, "shortest time between two flaps")
	flags.DurationVar(&s.maxFlapInterval, "flapping.longest", 20*time.Second, "longest time between two flaps")
	flags.DurationVar(&s.rollingRestartDelay, "rolling.pause", 10*time.Second,
		"how long each part has been back when the next one is restarted")
	flags.DurationVar(&s.soakDuration, "soak.time", time.Hour, "how long the soak's day takes")
	flags.DurationVar(&s.callInterval, "callers.pause", 200*time.Millisecond,
		"pause of each of eight callers between two operations")
	flags.BoolVar(&s.keepDir, "keep", false, "keep the directory with everybody's configuration and log")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	return runScenarios(ctx, &bench{options: s, json: *output == "json", probeClusters: max(1, s.agents/50)}, *run)
}

func runScenarios(ctx context.Context, b *bench, run string) (err error) {
	filter, err := regexp.Compile(run)
	if err != nil {
		return err
	}
	defer func() {
		if cleanupErr := b.cleanups.Run(); err == nil {
			err = cleanupErr
		}
	}()
	b.Figure = "start"
	if err := b.setUp(ctx); err != nil {
		return err
	}
	for _, f := range scenarios {
		if !filter.MatchString(f.name) || run == "" && f.name == "soak" { // the soak repeats all other scenarios
			continue
		}
		b.Figure = f.name
		b.Logf("%s", f.what)
		if err := f.run(ctx, b); err != nil {
			return fmt.Errorf("%s: %w", f.name, err)
		}
		if !b.json {
			b.PrintTable(f.what)
		}
	}
	if b.json {
		return b.WriteJSON(os.Stdout)
	}
	return nil
}
