// Package fleet measures what thousands of agents cost three bridges: while nothing happens, when everything starts at
// once, and when a bridge is killed. Bridges, MariaDB and the network between are processes of their own. The agents'
// sessions are real too and run in one process (agent/cmd/agent-fleet resting); their clusters are fakes that rest.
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
	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/integration/cmd/bench/internal/setup"
	"github.com/fairlead/fairlead/integration/figure"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

// shipped is the memory of a bridge's container by operator/, in MiB.
const bridgeMemoryLimitMiB = 640

type bench struct {
	figure.Report

	// dynamic is how many of the accounts are added at run time.
	agents, accounts, dynamic int

	idlePeriod time.Duration
	dir        string
	env        *testenv.Env
	db         *sql.DB
	pin        string
	fleet      *exec.Cmd
	// empty is what the bridges use without any agent.
	emptyUsage []bridgeUsage
	baseline   tlsBaseline
}

// Run measures what the arguments ask for, and prints the figures.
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
		MemoryLimits:   map[string]int{testenv.BridgeProgram: bridgeMemoryLimitMiB << 20},
		ConfigureAgent: func(config map[string]any) { // it only shows how agents reach the bridges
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

// prepare makes a token for the fleet, ends the environment's own agent, and looks at the bridges without agents.
func (b *bench) prepare(ctx context.Context) error {
	if _, err := setup.WriteFleetToken(ctx, b.env, filepath.Join(b.dir, "token")); err != nil {
		return err
	}
	text, err := os.ReadFile(b.env.Agents[0].Config)
	if err != nil {
		return err
	}
	var config struct {
		Clouddriver struct {
			TLS struct {
				Pin string `yaml:"pin"`
			} `yaml:"tls"`
		} `yaml:"clouddriver"`
	}
	if err := yaml.Unmarshal(text, &config); err != nil {
		return err
	}
	b.pin = config.Clouddriver.TLS.Pin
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

// begin starts the process with all agents.
func (b *bench) startFleet() (err error) {
	b.fleet, err = setup.StartAgents(b.dir, "resting",
		"-address="+b.env.Network.Address, "-pin="+b.pin, "-token-file="+filepath.Join(b.dir, "token"),
		fmt.Sprintf("-agents=%d", b.agents), fmt.Sprintf("-accounts=%d", b.accounts-b.dynamic))
	return err
}

func (b *bench) stopFleet() {
	if b.fleet != nil {
		_ = b.fleet.Process.Kill() // it may have ended
		_ = b.fleet.Wait()
	}
}

// connected waits until so many accounts have a session at a bridge that lives, the given one left out.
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

// since notes how long something took that began then, beside connections alone.
func (b *bench) recordElapsed(began time.Time, what string, target, baseline float64) {
	took := time.Since(began).Seconds()
	b.Record(figure.Measurement{Description: what, Value: took, Unit: "s", Baseline: baseline, Target: fmt.Sprintf("≤ %g s", target),
		Met: figure.AtMost(took, target)})
}
