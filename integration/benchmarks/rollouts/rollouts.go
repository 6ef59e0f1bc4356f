// Package rollouts measures many concurrent rollouts to simulated clusters, and their effect on a deploy to a single
// account.
//
// The bridge and MariaDB are real processes. The benchmark takes the place of the plugin and Orca. The members' agent
// sessions are real and run in one process ("agent-fleet simulated", see agent/cmd/agent-fleet), but their clusters are
// simulated. The single account has its own agent process and an embedded cluster.
package rollouts

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"time"

	_ "github.com/go-sql-driver/mysql" // This registers the database driver.

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// membersPerGroup is the size of every group. There is one group for every clustersPerGroup clusters.
	membersPerGroup, clustersPerGroup = 100, 10
	// runTimeout limits the whole benchmark.
	runTimeout = 20 * time.Minute
)

type bench struct {
	measurement.Report

	groups     int
	readyDelay time.Duration
	profileDir string
	// equalPriority makes the single account's cluster compete with the bridge for the CPU.
	equalPriority bool

	dir       string
	env       *testenv.Env
	db        *sql.DB
	plugin    *pluginClient
	simulator *exec.Cmd
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	flags := flag.NewFlagSet("bench rollouts", flag.ExitOnError)
	b := &bench{groups: 100}
	tenth := flags.Bool("tenth", false, "run 10 rollouts on 100 clusters instead of 100 rollouts on 1,000")
	flags.DurationVar(&b.readyDelay, "ready-delay", time.Second, "time until a simulated Deployment is available")
	flags.StringVar(&b.profileDir, "profile", "", "directory for CPU profiles of the bridge during the rollouts")
	flags.BoolVar(&b.equalPriority, "equal-priority", false,
		"do not give the single account's cluster and agent priority over the bridge, MariaDB and the simulator")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if *tenth {
		b.groups /= 10
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	b.Figure = "rollouts"
	var cleanups setup.Cleanups
	defer func() { err = errors.Join(err, cleanups.Run()) }()
	if err := b.start(ctx, &cleanups); err != nil {
		return err
	}
	if err := b.measure(ctx); err != nil {
		return err
	}
	b.PrintTable(fmt.Sprintf("%d concurrent three-wave rollouts, each to %d of %d simulated clusters, on %d cores",
		b.groups, membersPerGroup, b.clusterCount(), runtime.NumCPU()))
	fmt.Println("\nThis is not like for like with KubeFleet's benchmark, whose members are real API servers.")
	return nil
}

// start starts all processes, and waits until every cluster is connected and cached.
func (b *bench) start(ctx context.Context, cleanups *setup.Cleanups) (err error) {
	if b.dir, err = os.MkdirTemp("", "fairlead-bench-rollouts-"); err != nil {
		return err
	}
	cleanups.Add(func() error { return os.RemoveAll(b.dir) })
	b.Logf("starting the bridge, MariaDB and the single account")
	if b.env, err = testenv.Up(ctx, testenv.Options{
		Dir:            filepath.Join(b.dir, "env"),
		Clouddriver:    testenv.NoClouddriver,
		Cluster:        testenv.EmbeddedCluster,
		WithoutKubectl: true,
		DiesWithParent: true,
		// Use the sizes of "bench cache". The small redo log of the test environments causes repeated page writes.
		DatabaseArgs: []string{"--innodb-buffer-pool-size=1G", "--innodb-log-file-size=1G"},
		MemoryLimits: map[string]int{testenv.BridgeProgram: setup.BridgeMemoryLimitMiB << 20},
		ConfigureBridge: func(config map[string]any) {
			accounts, _ := config["accounts"].(map[string]any)
			if accounts == nil {
				accounts = map[string]any{}
			}
			accounts["groups"], config["accounts"] = b.groupSettings(), accounts
		},
	}); err != nil {
		return err
	}
	cleanups.Add(func() error { return b.env.Down(context.WithoutCancel(ctx)) })
	if b.db, err = sql.Open("mysql", b.env.MySQL.DSN); err != nil {
		return err
	}
	cleanups.Add(b.db.Close)
	if b.plugin, err = newPluginClient(b.env.Bridges[0]); err != nil {
		return err
	}
	b.Logf("connecting %d simulated clusters", b.clusterCount())
	if err := b.startSimulator(ctx, cleanups); err != nil {
		return err
	}
	return b.awaitCachedImage(ctx, oldImage)
}
