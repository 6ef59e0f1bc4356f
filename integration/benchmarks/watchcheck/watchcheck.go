// Package watchcheck measures what one check of a watch costs the API server, beside one full list of the same
// resources as the built-in provider requests it with kubectl.
//
// The API server, etcd, database, bridge and agent are real. The resources are ReplicaSets without pods.
package watchcheck

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/setup"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	// checkInterval is the agent's interval between checks, and the interval between full lists.
	checkInterval = 2 * time.Second
	// waitTimeout limits each wait for the cluster or the agent.
	waitTimeout  = 10 * time.Minute
	pollInterval = 100 * time.Millisecond
)

type bench struct {
	// rounds is the number of checks, and of full lists, that each result is the mean of.
	rounds  int
	env     *testenv.Env
	cluster *cluster
	report  measurement.Report
}

// Run runs the benchmark with the given command-line arguments and prints the results.
func Run(ctx context.Context, arguments []string) (err error) {
	flags := flag.NewFlagSet("bench watchcheck", flag.ExitOnError)
	b := &bench{}
	objects := flags.String("objects", "1000,10000", "numbers of objects to measure, in increasing order")
	flags.IntVar(&b.rounds, "rounds", 15, "checks and full lists for each number of objects")
	if err := flags.Parse(arguments); err != nil {
		return err
	}
	sizes, err := parseSizes(*objects)
	if err != nil {
		return err
	}
	if b.rounds < 1 {
		return fmt.Errorf("-rounds: invalid value %d: must be at least 1", b.rounds)
	}
	var cleanups setup.Cleanups
	defer func() { err = errors.Join(err, cleanups.Run()) }()
	if err := b.start(ctx, &cleanups); err != nil {
		return err
	}
	for _, size := range sizes {
		if err := b.measure(ctx, size); err != nil {
			return err
		}
	}
	return nil
}

func parseSizes(list string) (sizes []int, err error) {
	previous := 0
	for text := range strings.SplitSeq(list, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size <= previous {
			return nil, fmt.Errorf("-objects: invalid value %q: must be increasing numbers, such as 1000,10000", list)
		}
		sizes, previous = append(sizes, size), size
	}
	return sizes, nil
}

// start starts the environment, and leaves its agent stopped.
func (b *bench) start(ctx context.Context, cleanups *setup.Cleanups) error {
	dir, err := os.MkdirTemp("", "fairlead-bench-watchcheck-")
	if err != nil {
		return err
	}
	cleanups.Add(func() error { return os.RemoveAll(dir) })
	b.env, err = testenv.Up(ctx, testenv.Options{
		Dir: filepath.Join(dir, "env"), Clouddriver: testenv.NoClouddriver, Cluster: testenv.FullCluster,
		WithoutKubectl: true, DiesWithParent: true, Progress: os.Stderr,
	})
	if err != nil {
		return err
	}
	cleanups.Add(func() error { return b.env.Down(context.WithoutCancel(ctx)) })
	if err := b.env.Stop(ctx, "agent", 0, false); err != nil {
		return err
	}
	kubeconfig := filepath.Join(dir, "counted.kubeconfig")
	if b.cluster, err = openCluster(ctx, cleanups, b.env.Clusters[0].Kubeconfig, kubeconfig); err != nil {
		return err
	}
	return configureAgent(b.env.Agents[0].Config, b.env.Clusters[0].Account, kubeconfig)
}

// measure records the cost of a check and of a full list with size objects. The CPU time that the API server uses
// without either is measured first and subtracted.
func (b *bench) measure(ctx context.Context, size int) error {
	b.report.Figure = strconv.Itoa(size)
	b.report.Logf("creating objects")
	if err := b.cluster.growTo(ctx, size); err != nil {
		return err
	}
	idle, err := b.cluster.measure(ctx, func() (int, int, error) {
		return 1, 0, backoff.Sleep(ctx, time.Duration(b.rounds)*checkInterval)
	})
	if err != nil {
		return err
	}
	list, err := b.cluster.measure(ctx, func() (int, int, error) { return b.runFullLists(ctx, size) })
	if err != nil {
		return err
	}
	check, err := b.measureChecks(ctx)
	if err != nil {
		return err
	}
	idleRate := idle.cpuSeconds / idle.seconds
	record := func(description, unit string, value func(cost) float64) {
		b.report.Record(measurement.Measurement{Description: description, Unit: unit, Value: value(check),
			Baseline: value(list)})
	}
	record("requests", "requests", func(c cost) float64 { return c.requests })
	record("bytes on the wire", "kB", func(c cost) float64 { return c.bytes / 1000 })
	record("API server CPU time", "ms", func(c cost) float64 { return 1000 * (c.cpuSeconds - idleRate*c.seconds) })
	b.report.Record(measurement.Measurement{Description: "idle API server CPU time for each interval (subtracted)",
		Unit: "ms", Value: 1000 * idleRate * checkInterval.Seconds()})
	b.report.PrintTable("objects; one watch check, beside one full list")
	return nil
}

func (b *bench) runFullLists(ctx context.Context, size int) (rounds, requests int, err error) {
	ticker := time.NewTicker(checkInterval)
	defer ticker.Stop()
	for range b.rounds {
		objects, pages, err := b.cluster.listLikeKubectl(ctx)
		if err != nil {
			return 0, 0, err
		}
		if objects != size {
			return 0, 0, fmt.Errorf("the full list has %d objects, want %d", objects, size)
		}
		requests += pages
		<-ticker.C
	}
	return b.rounds, requests, nil
}

// measureChecks starts the agent, and measures its checks after its first list.
func (b *bench) measureChecks(ctx context.Context) (cost, error) {
	if err := b.env.Start(ctx, "agent", 0); err != nil {
		return cost{}, err
	}
	first, err := awaitChecks(ctx, b.env.Agents[0], 2)
	if err != nil {
		return cost{}, err
	}
	result, err := b.cluster.measure(ctx, func() (int, int, error) {
		last, err := awaitChecks(ctx, b.env.Agents[0], first.checks+b.rounds)
		return last.checks - first.checks, last.requests - first.requests, err
	})
	return result, errors.Join(err, b.env.Stop(ctx, "agent", 0, false))
}

// poll calls isDone until it returns true or an error, or until waitTimeout has passed.
func poll(ctx context.Context, what string, isDone func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for {
		if done, err := isDone(); done || err != nil {
			return err
		}
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return fmt.Errorf("wait until %s: %w", what, err)
		}
	}
}
