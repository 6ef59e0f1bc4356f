package release

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/testenv"
	"github.com/fairlead/fairlead/testenv/faultnet"
)

const (
	// maxConcurrentStages is the number of Orca's workers. With 200 built-in stages at once, some fail.
	maxConcurrentStages = 20
	// observationTimeout is how long after the end of its pipelines a release must be seen in every cluster.
	observationTimeout = 10 * time.Second
)

// target describes where a release goes. It has one pipeline for each account and namespace.
type target struct {
	name                 string
	accounts, namespaces []string
	isGroup              bool
	clusterCount         int
}

func groupTarget(size int) target {
	return target{name: fmt.Sprint("Group of ", size), accounts: []string{groupName(size)},
		namespaces: []string{groupName(size)}, isGroup: true, clusterCount: size}
}

// sample is the result of one release.
type sample struct {
	usage

	executions   []orca.Execution
	observations []observation
	// operations is empty without an added round-trip time, because the history's times are then too coarse.
	operations []operation
}

func (b *bench) measureAll(ctx context.Context) error {
	single := target{name: "One account", accounts: []string{agentAccount(0)}, namespaces: []string{"single"},
		clusterCount: 1}
	warmUp := single
	if len(b.members) > 0 {
		warmUp = groupTarget(b.members[0])
	}
	warmUp.namespaces = []string{"warm-up"}
	for range b.warmUpRuns {
		if _, err := b.deploy(ctx, warmUp); err != nil {
			return err
		}
	}
	targets := []target{single}
	for _, size := range b.members {
		targets = append(targets, groupTarget(size))
	}
	for _, t := range targets {
		// The first release only installs the applications, so that every measured release is a rolling update.
		if _, err := b.deploy(ctx, t); err != nil {
			return err
		}
		if err := b.measure(ctx, t, slices.Repeat(b.roundTrips, b.runs)); err != nil {
			return err
		}
	}
	if err := b.measureConcurrent(ctx); err != nil {
		return err
	}
	b.stopAgents() // Their caching would take CPU time from the built-in accounts.
	for _, size := range b.builtIn {
		t := target{name: fmt.Sprint(size, " built-in stages"), namespaces: []string{groupName(size)},
			clusterCount: size}
		for i := range size {
			t.accounts = append(t.accounts, builtInAccount(i))
		}
		if err := b.measure(ctx, t, make(numbers, b.builtInRuns)); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) measureConcurrent(ctx context.Context) error {
	if b.concurrentReleases <= 0 || !slices.Contains(b.members, concurrentGroupSize) {
		return nil
	}
	t := groupTarget(concurrentGroupSize)
	t.name, t.namespaces = fmt.Sprintf("%s, %d first releases at once", t.name, b.concurrentReleases), nil
	for i := range b.concurrentReleases {
		t.namespaces = append(t.namespaces, fmt.Sprint("team-", i))
	}
	return b.measure(ctx, t, numbers{0})
}

// measure deploys one release for each round-trip time, and adds the results to the report.
func (b *bench) measure(ctx context.Context, t target, roundTrips numbers) error {
	for _, milliseconds := range roundTrips {
		delay := time.Duration(milliseconds) * time.Millisecond / 2
		if err := b.env.SetNetwork(ctx, faultnet.Faults{Delay: delay}); err != nil {
			return err
		}
		stopProfiles := b.startProfiles(ctx, fmt.Sprintf("%s-%dms-%d", t.accounts[0], milliseconds, b.releaseCount))
		s, err := b.deploy(ctx, t)
		if err := errors.Join(err, stopProfiles()); err != nil {
			return err
		}
		if milliseconds > 0 {
			if s.operations, err = b.readOperations(ctx, s.executions[0].ID); err != nil {
				return err
			}
		}
		b.report.add(t.name, milliseconds, s)
	}
	return b.env.SetNetwork(ctx, faultnet.Faults{})
}

// deploy runs a new release. It fails unless every pipeline succeeds and every cluster runs the release.
func (b *bench) deploy(ctx context.Context, t target) (s sample, err error) {
	b.releaseCount++
	version := fmt.Sprint("1.", b.releaseCount)
	var observers errgroup.Group
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	observations := make([]observation, len(t.namespaces)*t.clusterCount)
	for i := range observations {
		c, r := b.clusters[i%t.clusterCount], release{t.namespaces[i/t.clusterCount], version}
		if err := c.ensureNamespace(ctx, r.namespace); err != nil {
			return s, err
		}
		observers.Go(func() (err error) { observations[i], err = c.observe(ctx, r); return err })
	}
	if err := b.awaitIdle(ctx); err != nil {
		return s, err
	}
	stopMeter := b.startMeter()
	s.executions, err = b.runPipelines(ctx, t, version)
	if s.usage = stopMeter(); err != nil {
		return s, err
	}
	defer time.AfterFunc(observationTimeout, cancel).Stop()
	s.observations = observations
	logf("%s: %.2f s", t.name, s.span().Duration().Seconds())
	return s, observers.Wait()
}

func (b *bench) runPipelines(ctx context.Context, t target, version string) ([]orca.Execution, error) {
	client := orca.Client{REST: testenv.REST{URL: b.env.Orca.URL}}
	executions := make([]orca.Execution, len(t.accounts)*len(t.namespaces))
	pipelines, ctx := errgroup.WithContext(ctx)
	pipelines.SetLimit(max(maxConcurrentStages, len(t.namespaces)))
	for i := range executions {
		pipelines.Go(func() error {
			account, r := t.accounts[i%len(t.accounts)], release{t.namespaces[i/len(t.accounts)], version}
			stage, err := r.stage(account, t.isGroup)
			if err != nil {
				return err
			}
			id, err := client.Start(ctx, stage)
			if err != nil {
				return err
			}
			finished, err := client.Wait(ctx, id)
			if err != nil {
				return err
			}
			if executions[i] = finished[0]; finished[0].Status != orca.Succeeded {
				return fmt.Errorf("the stage on %s is %s: %s", account, finished[0].Status, finished[0].ErrorText())
			}
			return nil
		})
	}
	return executions, pipelines.Wait()
}
