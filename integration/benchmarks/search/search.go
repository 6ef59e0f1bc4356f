// Package search measures the console's fleet-wide pages with a large cache, and their effect on the cache writer.
//
// The bridge, MariaDB and one agent are real processes. The agent serves a few fake clusters, whose changes load the
// writer. The rows of all other accounts are inserted directly.
package search

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// runTimeout limits the whole benchmark.
const runTimeout = 20 * time.Minute

type bench struct {
	measurement.Report

	accounts, users, rounds int
	// window is the duration of each measurement of the writer.
	window time.Duration

	env     *testenv.Env
	admin   adminv1connect.AdminServiceClient
	console *consoleClient
	// applications are those of the fake clusters.
	applications []*fakekube.Application
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	flags := flag.NewFlagSet("bench search", flag.ExitOnError)
	b := &bench{}
	flags.IntVar(&b.accounts, "accounts", 5000, "number of accounts, each with 100 cached resources")
	flags.IntVar(&b.users, "users", 5, "number of console users while the writer is measured")
	flags.DurationVar(&b.window, "window", 7*time.Second, "duration of each measurement of the writer")
	flags.IntVar(&b.rounds, "rounds", 4, "number of times that the writer is measured without and with users")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	switch {
	case flags.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case b.accounts < 1 || b.users < 1 || b.rounds < 1 || b.window <= 0:
		return errors.New("-accounts, -users, -rounds and -window must be positive")
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	b.Figure = "search"
	var cleanups setup.Cleanups
	defer func() { err = errors.Join(err, cleanups.Run()) }()
	if err := b.start(ctx, &cleanups); err != nil {
		return err
	}
	b.Logf("inserting %d resources", b.accounts*resourcesPerAccount)
	if err := b.populate(ctx); err != nil {
		return err
	}
	if err := b.measure(ctx); err != nil {
		return err
	}
	b.PrintTable(fmt.Sprintf("%d accounts with %d cached resources, on %d cores", b.accounts,
		b.accounts*resourcesPerAccount, runtime.NumCPU()))
	return nil
}

func (b *bench) start(ctx context.Context, cleanups *setup.Cleanups) error {
	dir, err := os.MkdirTemp("", "fairlead-bench-search-")
	if err != nil {
		return err
	}
	cleanups.Add(func() error { return os.RemoveAll(dir) })
	fleet, err := setup.StartClusters(ctx, cleanups)
	if err != nil {
		return err
	}
	var declared []any
	for i := range liveClusters {
		c := fleet.Add(fmt.Sprintf("fleet-%03d", i))
		b.applications = append(b.applications, c.Populate(livePopulation)...)
		file := filepath.Join(dir, c.Name+".kubeconfig")
		if err := setup.WriteKubeconfig(c, file); err != nil {
			return err
		}
		declared = append(declared, map[string]any{"name": c.Name, "kubeconfigFile": file})
	}
	b.Logf("starting the bridge, MariaDB and the agent")
	if b.env, err = testenv.Up(ctx, testenv.Options{
		Dir:            filepath.Join(dir, "env"),
		Clouddriver:    testenv.NoClouddriver,
		WithoutCluster: true,
		WithoutKubectl: true,
		DiesWithParent: true,
		DatabaseArgs:   []string{"--innodb-buffer-pool-size=4G", "--innodb-log-file-size=1G"},
		MemoryLimits:   map[string]int{testenv.BridgeProgram: setup.BridgeMemoryLimitMiB << 20},
		ConfigureAgent: func(config map[string]any) {
			config["kubernetes"].(map[string]any)["accounts"] = declared
			config["logging"] = map[string]any{"level": "warn", "format": "text"}
		},
	}); err != nil {
		return err
	}
	cleanups.Add(func() error { return b.env.Down(context.WithoutCancel(ctx)) })
	if b.admin, err = b.env.Bridges[0].AdminClient(); err != nil {
		return err
	}
	if b.console, err = logIn(ctx, b.env.Bridges[0]); err != nil {
		return err
	}
	return b.awaitAgent(ctx)
}

// measure takes all measurements.
//
// An index keeps working after its last user has left, so only a new bridge gives a baseline for the writer. Each round
// therefore has three consecutive periods: users with a loaded index, no users after a restart, and users with an empty
// index. A period with users is compared only with the baseline next to it.
func (b *bench) measure(ctx context.Context) error {
	if err := b.measureColdPages(ctx); err != nil {
		return err
	}
	if err := b.measureLoad(ctx); err != nil {
		return err
	}
	var baselines, fromEmpty, whenLoaded []float64
	for round := range b.rounds {
		if err := b.awaitIndex(ctx); err != nil {
			return err
		}
		// The first refresh of all accounts follows the load immediately, so it falls into this period.
		loaded, err := b.measureWriter(ctx, b.users)
		if err != nil {
			return err
		}
		if round == 0 {
			if err := errors.Join(b.measureWarmPages(ctx), b.recordMemory(ctx)); err != nil {
				return err
			}
		}
		if err := errors.Join(b.restartBridge(ctx), b.awaitAgent(ctx)); err != nil {
			return err
		}
		rates, err := b.measureWriter(ctx, 0, b.users)
		if err != nil {
			return err
		}
		baseline, empty := rates[0], rates[1]
		b.Logf("round %d of %d: %.0f rows/s with a loaded index, %.0f without users, %.0f from an empty index",
			round+1, b.rounds, loaded[0], baseline, empty)
		baselines, fromEmpty = append(baselines, baseline), append(fromEmpty, empty/baseline)
		whenLoaded = append(whenLoaded, loaded[0]/baseline)
	}
	b.Record(measurement.Measurement{Value: median(baselines), Unit: "rows/s", Description: fmt.Sprintf(
		"writer without users, median of %d (%.0f to %.0f)", b.rounds, slices.Min(baselines), slices.Max(baselines))})
	b.recordRatios("from an empty index", fromEmpty)
	b.recordRatios("with a loaded index", whenLoaded)
	return nil
}

func (b *bench) recordRatios(state string, ratios []float64) {
	b.Record(measurement.Measurement{
		Description: fmt.Sprintf("writer with %d users %s, median of %d (%.2f× to %.2f×)", b.users, state, len(ratios),
			slices.Min(ratios), slices.Max(ratios)),
		Value: median(ratios), Unit: "×", Target: "≥ 0.9×", Met: measurement.AtLeast(median(ratios), 0.9),
	})
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// restartBridge restarts the bridge, which empties its index.
func (b *bench) restartBridge(ctx context.Context) error {
	return b.env.Restart(ctx, "bridge", 0, false)
}
