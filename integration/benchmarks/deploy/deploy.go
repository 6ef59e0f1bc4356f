// Package deploy measures the end-to-end deploy scenario: how long a deploy takes, and how soon a change appears in
// the cached views. It alternates between an agent account and an account of the built-in provider, which share a
// cluster and a Clouddriver.
package deploy

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/internal/testing/scenario"
	"github.com/fairlead/fairlead/testenv"
)

// pollInterval is the built-in provider's polling interval (sql.agent.poll.intervalSeconds).
const pollInterval = 30 * time.Second

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) error {
	flags := flag.NewFlagSet("bench", flag.ExitOnError)
	version := flags.String("clouddriver", testenv.DefaultClouddriver, "version of Clouddriver")
	rounds := flags.Int("rounds", 10, "measurements of each kind on each account")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	return run(ctx, *version, *rounds)
}

func run(ctx context.Context, version string, rounds int) (err error) {
	dir, err := os.MkdirTemp("", "fairlead-bench-")
	if err != nil {
		return err
	}
	env, err := testenv.Up(ctx, testenv.Options{
		Dir:            dir,
		Clouddriver:    version,
		Stock:          true,
		DiesWithParent: true,
		Progress:       os.Stderr,
	})
	if err != nil {
		return err
	}
	defer func() {
		if down := env.Down(context.WithoutCancel(ctx)); err == nil {
			err = down
		}
		if err == nil {
			err = os.RemoveAll(dir)
		} else {
			fmt.Fprintln(os.Stderr, "logs are in", filepath.Join(dir, "logs"))
		}
	}()
	kube, err := env.Kube(0)
	if err != nil {
		return err
	}
	c := env.Clusters[0]
	stories := []*scenario.Application{
		{REST: env.REST(), Kube: kube, Account: c.Account, App: "agentapp", Namespace: "bench-agent"},
		{REST: env.REST(), Kube: kube, Account: c.StockAccount, App: "stockapp", Namespace: "bench-stock"},
	}
	deploys, reads, changes := make([][]time.Duration, 2), make([][]time.Duration, 2), make([][]time.Duration, 2)
	for _, s := range stories {
		if err := s.EnsureNamespace(ctx); err != nil {
			return err
		}
		for i := range 3 { // warm up the JVM and both API schema caches
			if _, err := s.Deploy(ctx, s.Manifests(2, fmt.Sprint("warm", i))...); err != nil {
				return err
			}
		}
	}
	for i := range rounds {
		for n, s := range stories {
			took, err := s.Deploy(ctx, s.Manifests(2, fmt.Sprint("round", i))...)
			if err != nil {
				return err
			}
			deploys[n] = append(deploys[n], took)
			began := time.Now()
			if err := env.REST().Get(ctx, "/manifests/"+s.Account+"/"+s.Namespace+"/deployment%20"+s.App+"-web",
				nil); err != nil {
				return err
			}
			reads[n] = append(reads[n], time.Since(began))
		}
	}
	for _, s := range stories {
		if _, _, err := s.AwaitViews(ctx, func(v scenario.Views) error {
			if len(v.LoadBalancers) == 0 {
				return fmt.Errorf("no load balancer in the cached views yet")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	for i := range rounds {
		// Make the change at a random point in the built-in provider's polling interval. Both accounts are changed and
		// watched concurrently.
		select {
		case <-time.After(time.Duration(rand.Int64N(int64(pollInterval)))):
		case <-ctx.Done():
			return ctx.Err()
		}
		g, ctx := errgroup.WithContext(ctx)
		for n, s := range stories {
			g.Go(func() error {
				value := fmt.Sprint("value", i)
				if err := s.SetLabel(ctx, value); err != nil {
					return err
				}
				took, err := s.AwaitLabel(ctx, value)
				changes[n] = append(changes[n], took)
				return err
			})
		}
		if err := g.Wait(); err != nil {
			return err
		}
	}
	fmt.Printf("\nClouddriver %s, median of %d (smallest … largest), agent account against stock account\n\n",
		env.Clouddriver.Version, rounds)
	fmt.Printf("| what | agent | stock | ratio |\n|---|---|---|---|\n")
	printRow("deploy of Deployment, Service, ConfigMap", deploys)
	printRow("GET /manifests/… of a deployment", reads)
	printRow("a change shows in the cached views", changes)
	if err := measureLiveReads(ctx, env, stories, 10*rounds); err != nil {
		return err
	}
	if err := measureAddedLatency(ctx, env, stories[0], 100*rounds); err != nil {
		return err
	}
	for _, b := range env.Bridges {
		fmt.Printf("\nbridge: %s resident\n", scenario.ResidentMemory(b.PID))
	}
	for _, a := range env.Agents {
		fmt.Printf("agent: %s resident\n", scenario.ResidentMemory(a.PID))
	}
	return nil
}

func printRow(what string, samples [][]time.Duration) {
	cell := func(d []time.Duration) (time.Duration, string) {
		slices.Sort(d)
		m := d[len(d)/2]
		return m, fmt.Sprintf("%s (%s … %s)", roundDuration(m), roundDuration(d[0]), roundDuration(d[len(d)-1]))
	}
	agent, agentCell := cell(samples[0])
	stock, stockCell := cell(samples[1])
	fmt.Printf("| %s | %s | %s | %.1f× |\n", what, agentCell, stockCell, float64(stock)/float64(agent))
}

func roundDuration(d time.Duration) time.Duration {
	if d > 10*time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Millisecond)
}
