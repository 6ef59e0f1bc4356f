// Package operations measures operations under load: how many a second many callers get, beside the kubectl
// processes that a stock Clouddriver would start for the same, and what they take while watch events flow on the same
// connection.
//
// API server, database, bridge and agents are real; the events are those of a fake API server, because a real one would
// take the processor itself.
package operations

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/cmd/bench/internal/setup"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// noisy is the account whose cluster is fake and busy. Account 0 of the first agent is the one that operations go to.
const noisyAccount = "noisy"

type bench struct {
	// rounds is how many operations each caller does; agents how many there are for the fleet; stock how many kubectl
	// processes are counted.
	rounds, agents, kubectlRuns int
	scenario                    string
	env                         *testenv.Env
	applications                []*fakekube.Application
	fleetPIDs                   []int // of the agents of the fleet
}

// Run measures what the arguments ask for, and prints the figures.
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
