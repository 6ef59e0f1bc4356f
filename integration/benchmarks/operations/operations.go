// Package operations measures operations under load. It compares the throughput of many callers with that of the
// kubectl processes that the built-in provider would start, and measures latency while watch events flow on the same
// connection.
//
// The API server, database, bridge and agents are real. The events come from a fake API server, because a real one
// would use up the CPU.
package operations

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// noisyAccount is the account with a busy fake cluster. Operations go to the first account of the first agent.
const noisyAccount = "noisy"

type bench struct {
	// rounds is the number of operations for each caller, agents is the size of the fleet, and kubectlRuns is the
	// number of kubectl processes to measure.
	rounds, agents, kubectlRuns int
	scenario                    string
	env                         *testenv.Env
	applications                []*fakekube.Application
	fleetPIDs                   []int
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("bench operations", flag.ExitOnError)
	b := &bench{}
	flags.IntVar(&b.rounds, "rounds", 10, "operations of each caller")
	flags.IntVar(&b.agents, "agents", 50, "agents of the fleet, 40 callers each")
	flags.IntVar(&b.kubectlRuns, "stock", 150, "kubectl processes to compare with")
	flags.StringVar(&b.scenario, "run", "", "one of load and lane; empty: both")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	if b.scenario != "" && b.scenario != "load" && b.scenario != "lane" {
		return fmt.Errorf("no -run=%s: load, lane, or nothing for both", b.scenario)
	}
	return b.run(ctx)
}

func (b *bench) run(ctx context.Context) (err error) {
	dir, err := os.MkdirTemp("", "fairlead-bench-operations-")
	if err != nil {
		return err
	}
	fleet, err := fakekube.New()
	if err != nil {
		return err
	}
	serving, stop := context.WithCancel(context.WithoutCancel(ctx))
	g, serving := errgroup.WithContext(serving)
	g.Go(func() error { return fleet.Run(serving) })
	defer func() {
		stop()
		if served := g.Wait(); err == nil {
			err = served
		}
	}()
	cluster := fleet.Add(noisyAccount)
	b.applications = cluster.Populate(fakekube.Population{Applications: 50, Pods: 17, Bytes: 4000})
	file := filepath.Join(dir, "noisy.kubeconfig")
	if err := setup.WriteKubeconfig(cluster, file); err != nil {
		return err
	}
	b.env, err = testenv.Up(ctx, testenv.Options{
		Dir: filepath.Join(dir, "env"), Clouddriver: testenv.NoClouddriver, DiesWithParent: true, Progress: os.Stderr,
		ConfigureAgent: func(config map[string]any) {
			k := config["kubernetes"].(map[string]any)
			k["accounts"] = append(k["accounts"].([]any)[:1], map[string]any{"name": noisyAccount,
				"kubeconfigFile": file})
		},
	})
	if err != nil {
		return err
	}
	defer func() {
		if down := b.env.Down(context.WithoutCancel(ctx)); err == nil {
			err = down
		}
		if err == nil {
			err = os.RemoveAll(dir)
		} else {
			fmt.Fprintln(os.Stderr, "logs are in", dir)
		}
	}()
	if err := b.awaitAgent(ctx); err != nil {
		return err
	}
	if b.scenario != "lane" {
		if err := b.measureThroughput(ctx, dir); err != nil {
			return err
		}
	}
	if b.scenario == "load" {
		return nil
	}
	return b.measureUnderEvents(ctx)
}
