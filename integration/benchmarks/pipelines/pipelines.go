// Package pipelines measures pipelines through a real Orca and Clouddriver. It compares an agent account with an
// account of the built-in provider on the same cluster. All times come from Orca's record of an execution, so
// they do not depend on how often the benchmark polls.
package pipelines

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/testenv"
)

// These are the sections that the flag -run selects.
const (
	stageSection    = "stage"
	sequenceSection = "sequence"
	burstSection    = "burst"
	failuresSection = "failures"
	// containersSection runs on a real node, and all other sections on an embedded cluster.
	containersSection = "containers"
)

// options holds the command-line flags.
type options struct {
	clouddriver string
	sections    []string
	// withoutHolds repeats the timed sections for the agent account after turning holds off.
	withoutHolds bool

	warmUpRuns, stageRuns, sequenceRuns, burstRuns, crashRuns int

	startInterval, failAfter, stockTimeout time.Duration
}

func parseOptions(arguments []string) (options, error) {
	var o options
	allSections := []string{stageSection, sequenceSection, burstSection, failuresSection, containersSection}
	flags := flag.NewFlagSet("bench pipelines", flag.ExitOnError)
	flags.StringVar(&o.clouddriver, "clouddriver", testenv.DefaultClouddriver, "version of Clouddriver")
	sections := flags.String("run", strings.Join(allSections, ","), "comma-separated sections to run")
	flags.BoolVar(&o.withoutHolds, "without-holds", true, "also measure the agent account after restarting Clouddriver "+
		"with holds turned off")
	flags.IntVar(&o.warmUpRuns, "warm-up", 10, "unmeasured pipelines on each account after Clouddriver starts")
	flags.IntVar(&o.stageRuns, "stage.runs", 10, "one-stage pipelines on each account")
	flags.IntVar(&o.sequenceRuns, "sequence.runs", 3, "five-stage pipelines on each account")
	flags.IntVar(&o.burstRuns, "burst.runs", 200, "one-stage pipelines that start at once on each account")
	flags.IntVar(&o.crashRuns, "containers.crashes", 20, "stages with a crashing container on each account")
	flags.DurationVar(&o.startInterval, "interval", 3*time.Second, "time between pipeline starts in the sections stage, "+
		"sequence and containers; 0 waits for each pipeline to finish")
	flags.DurationVar(&o.failAfter, "failures.fail-after", 15*time.Second, "value of fairlead.io/fail-after")
	flags.DurationVar(&o.stockTimeout, "failures.stock-timeout", 25*time.Second, "stage timeout on the stock account")
	if err := flags.Parse(arguments); err != nil {
		return o, err
	}
	o.sections = strings.Split(*sections, ",")
	for _, section := range o.sections {
		if !slices.Contains(allSections, section) {
			return o, fmt.Errorf("-run: unknown section %q; choose from %s", section, strings.Join(allSections, ", "))
		}
	}
	switch {
	case flags.NArg() > 0:
		return o, fmt.Errorf("unexpected argument %q; select sections with -run", flags.Arg(0))
	case min(o.warmUpRuns, o.stageRuns, o.sequenceRuns, o.burstRuns, o.crashRuns) < 1:
		return o, errors.New("-warm-up, -stage.runs, -sequence.runs, -burst.runs and -containers.crashes " +
			"must be at least 1; to omit a section, use -run")
	case o.startInterval < 0:
		return o, fmt.Errorf("-interval must not be negative, got %s", o.startInterval)
	case min(o.failAfter, o.stockTimeout) < time.Second:
		return o, fmt.Errorf("-failures.fail-after and -failures.stock-timeout must be at least 1s, got %s and %s",
			o.failAfter, o.stockTimeout)
	}
	return o, nil
}

func (o options) includes(section string) bool { return slices.Contains(o.sections, section) }

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) error {
	o, err := parseOptions(arguments)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(o.sections, func(section string) bool { return section != containersSection }) {
		err = runInEnv(ctx, o, testenv.EmbeddedCluster, measure)
	}
	if err == nil && o.includes(containersSection) {
		err = runInEnv(ctx, o, testenv.NodeCluster, measureContainers)
	}
	return err
}

// runInEnv calls run in a new environment with the given kind of cluster.
func runInEnv(ctx context.Context, o options, cluster string,
	run func(context.Context, *testenv.Env, *bench) error) error {
	dir, err := os.MkdirTemp("", "fairlead-bench-")
	if err != nil {
		return err
	}
	env, err := startEnv(ctx, dir, o.clouddriver, cluster)
	if err == nil {
		b := &bench{options: o, orca: orca.Client{REST: testenv.REST{URL: env.Orca.URL}}}
		if b.kube, err = env.Kube(0); err == nil {
			err = run(ctx, env, b)
		}
		err = errors.Join(err, env.Down(context.WithoutCancel(ctx)))
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "logs are in", filepath.Join(dir, "logs"))
		return err
	}
	return os.RemoveAll(dir)
}

// measure runs the sections for an embedded cluster. If one fails, it still prints the results of the earlier ones.
func measure(ctx context.Context, env *testenv.Env, b *bench) (err error) {
	o := b.options
	stock := &variant{name: "Stock", account: env.Clusters[0].StockAccount}
	agent := &variant{name: "Agent", account: env.Clusters[0].Account}
	noHolds := &variant{name: "Agent without holds", account: agent.account}
	var failures []failureResult
	defer func() {
		fmt.Printf("\nOrca %s, Clouddriver %s\n", env.Orca.Version, env.Clouddriver.Version)
		printTimings(os.Stdout, stock, agent, noHolds)
		printFailures(os.Stdout, o, failures)
	}()

	if err := b.measureTimings(ctx, stock, agent); err != nil {
		return err
	}
	if o.includes(failuresSection) {
		if failures, err = b.measureFailures(ctx, stock.account, agent.account); err != nil {
			return err
		}
	}
	if !o.withoutHolds || !slices.ContainsFunc([]string{stageSection, sequenceSection, burstSection}, o.includes) {
		return nil
	}
	logf("restarting Clouddriver without holds")
	if err := disableHolds(ctx, env); err != nil {
		return err
	}
	return b.measureTimings(ctx, noHolds)
}

// logf prints a progress message to standard error.
func logf(format string, arguments ...any) {
	fmt.Fprintln(os.Stderr, time.Now().Format(time.TimeOnly), fmt.Sprintf(format, arguments...))
}
