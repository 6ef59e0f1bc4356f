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
	"time"

	"github.com/fairlead/fairlead/integration/cmd/bench/internal/setup"
	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1/adminv1connect"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// runTimeout limits the whole benchmark.
const runTimeout = 20 * time.Minute

type bench struct {
	figure.Report

	accounts, users int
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
	flags.DurationVar(&b.window, "window", 20*time.Second, "duration of each of the four measurements of the writer")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	switch {
	case flags.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case b.accounts < 1 || b.users < 1 || b.window <= 0:
		return errors.New("-accounts, -users and -window must be positive")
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

// measure takes all measurements. The writer runs without users first and last, so that a trend over the run does not
// count as an effect of the users.
func (b *bench) measure(ctx context.Context) error {
	before, err := b.measureWriter(ctx, 0)
	if err != nil {
		return err
	}
	whileLoading, err := b.measureWriter(ctx, b.users)
	if err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{b.measureColdPages, b.measureLoad, b.measureWarmPages} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	whenLoaded, err := b.measureWriter(ctx, b.users)
	if err != nil {
		return err
	}
	if err := b.recordMemory(ctx); err != nil {
		return err
	}
	if err := errors.Join(b.restartBridge(ctx), b.awaitAgent(ctx)); err != nil {
		return err
	}
	after, err := b.measureWriter(ctx, 0)
	if err != nil {
		return err
	}
	b.Record(figure.Measurement{Description: "writer without users, last beside first", Value: after, Unit: "rows/s",
		Baseline: before})
	baseline := (before + after) / 2
	record := func(state string, rate float64) {
		b.Record(figure.Measurement{Description: fmt.Sprintf("writer with %d users, %s", b.users, state), Value: rate,
			Unit: "rows/s", Baseline: baseline, Target: "≥ 0.9×", Met: figure.AtLeast(rate, 0.9*baseline)})
	}
	record("from an empty index", whileLoading)
	record("with a loaded index", whenLoaded)
	return nil
}

// restartBridge restarts the bridge, which empties its index.
func (b *bench) restartBridge(ctx context.Context) error {
	return b.env.Restart(ctx, "bridge", 0, false)
}
