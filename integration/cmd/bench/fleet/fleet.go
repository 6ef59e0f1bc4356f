// Package fleet measures what thousands of agents cost three bridges: when idle, when everything starts at the same
// time, and when a bridge is killed. The bridges, MariaDB and the network proxy are separate processes. The agents'
// sessions are real and run in one process ("agent-fleet resting", see agent/cmd/agent-fleet). Their clusters are idle
// fakes.
package fleet

import (
	"context"
	"database/sql"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	_ "github.com/go-sql-driver/mysql" // the database

	"github.com/fairlead/fairlead/integration/cmd/bench/internal/setup"
	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

type bench struct {
	figure.Report

	// dynamic is how many of the accounts are dynamic.
	agents, accounts, dynamic int

	idlePeriod time.Duration
	dir        string
	env        *testenv.Env
	db         *sql.DB
	pin        string
	fleet      *exec.Cmd
	// emptyUsage is the usage of the bridges without agents.
	emptyUsage []bridgeUsage
	baseline   tlsBaseline
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	flags := flag.NewFlagSet("bench fleet", flag.ExitOnError)
	b := &bench{}
	flags.IntVar(&b.agents, "agents", 2000, "agents")
	flags.IntVar(&b.accounts, "accounts", 5000, "accounts over all agents")
	flags.IntVar(&b.dynamic, "dynamic", 0, "how many of the accounts are added at run time, without a zone")
	flags.DurationVar(&b.idlePeriod, "idle", time.Minute, "how long nothing happens")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	if b.agents < 1 || b.dynamic < 0 || b.accounts-b.dynamic < b.agents {
		return fmt.Errorf("-agents=%d -accounts=%d -dynamic=%d: each agent needs an account that is not dynamic",
			b.agents, b.accounts, b.dynamic)
	}
	if b.dir, err = os.MkdirTemp("", "fairlead-bench-fleet-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	b.Figure = "fleet"
	b.Logf("three bridges and MariaDB start")
	if b.env, err = testenv.Up(ctx, testenv.Options{
		Dir:            filepath.Join(b.dir, "env"),
		Clouddriver:    testenv.NoClouddriver,
		WithoutCluster: true,
		DiesWithParent: true,
		Bridges:        3,
		Network:        true,
		MemoryLimits:   map[string]int{testenv.BridgeProgram: setup.BridgeMemoryLimitMiB << 20},
		ConfigureAgent: func(config map[string]any) { // this agent only provides the connection settings
			config["kubernetes"].(map[string]any)["accounts"] = []any{
				map[string]any{"name": "none", "kubeconfigContents": unreachableKubeconfig},
			}
		},
	}); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.env.Down(context.WithoutCancel(ctx))) }()
	if b.db, err = sql.Open("mysql", b.env.MySQL.DSN); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, b.db.Close()) }()
	if err := b.prepare(ctx); err != nil {
		return err
	}
	defer b.stopFleet()
	for _, measure := range []func(context.Context) error{b.measureStartup, b.addDynamicAccounts, b.measureIdle,
		b.measureBridgeKill} {
		if err := measure(ctx); err != nil {
			return err
		}
	}
	b.PrintTable(fmt.Sprintf("%d agents with %d accounts at three bridges", b.agents, b.accounts))
	return nil
}

// prepare creates a token for the fleet, stops the environment's own agent, and takes the baseline measurements.
func (b *bench) prepare(ctx context.Context) error {
	if _, err := setup.WriteFleetToken(ctx, b.env, filepath.Join(b.dir, "token")); err != nil {
		return err
	}
	var err error
	if b.pin, err = setup.ReadCAPin(b.env); err != nil {
		return err
	}
	if err := b.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	if b.emptyUsage, err = b.sampleUsage(ctx); err != nil {
		return err
	}
	b.Logf("a server that does nothing but TLS has the same agents")
	b.baseline, err = measureTLSBaseline(ctx, b.agents)
	return err
}

// startFleet starts the process that runs all agents.
func (b *bench) startFleet() (err error) {
	b.fleet, err = setup.StartAgents(b.dir, "resting",
		"-address="+b.env.Network.Address, "-pin="+b.pin, "-token-file="+filepath.Join(b.dir, "token"),
		fmt.Sprintf("-agents=%d", b.agents), fmt.Sprintf("-accounts=%d", b.accounts-b.dynamic))
	return err
}

func (b *bench) stopFleet() {
	if b.fleet != nil {
		_ = b.fleet.Process.Kill() // the process may have exited
		_ = b.fleet.Wait()
	}
}

// awaitConnected waits until the given number of accounts have a session on any bridge except excludedBridge.
func (b *bench) awaitConnected(ctx context.Context, accounts int, excludedBridge string) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for {
		var n int
		err := b.db.QueryRowContext(ctx,
			"SELECT COUNT(DISTINCT account) FROM fairlead_session WHERE bridge <> ? AND account LIKE 'fleet-%'",
			excludedBridge).Scan(&n)
		if err != nil || n >= accounts {
			return err
		}
		if err := backoff.Sleep(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("%d of %d accounts are connected: %w", n, accounts, err)
		}
	}
}

// recordElapsed records the time since began, together with its target and baseline in seconds.
func (b *bench) recordElapsed(began time.Time, what string, target, baseline float64) {
	took := time.Since(began).Seconds()
	b.Record(figure.Measurement{Description: what, Value: took, Unit: "s", Baseline: baseline, Target: fmt.Sprintf("≤ %g s", target),
		Met: figure.AtMost(took, target)})
}
