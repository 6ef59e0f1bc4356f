package fleet

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	orcatest "github.com/fairlead/fairlead/integration/internal/orca"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv"
)

const (
	concurrentPipelines = 2
	stagePeriod         = 24 * time.Second
	// pipelineDelay is the pause between two pipelines that deploy the same Deployment.
	pipelineDelay = time.Second
)

// stageResults holds the seconds that each successful stage took, and an error for each other stage.
type stageResults struct {
	seconds []float64
	errs    []error
}

// startPipelines runs pipelines until finish is called, which waits for those that have started.
func (b *bench) startPipelines(ctx context.Context, gate *testenv.REST, concurrency int) (finish func() stageResults) {
	var results stageResults
	var mu sync.Mutex
	var workers sync.WaitGroup
	running, stop := context.WithCancel(ctx)
	for n := range concurrency {
		workers.Go(func() {
			for ok := true; ok; ok = backoff.Sleep(running, pipelineDelay) == nil {
				took, err := b.deploy(ctx, gate, fmt.Sprintf("web-%d", n))
				mu.Lock()
				if err != nil {
					results.errs = append(results.errs, err)
				} else {
					results.seconds = append(results.seconds, took.Seconds())
				}
				mu.Unlock()
			}
		})
	}
	return func() stageResults { stop(); workers.Wait(); return results }
}

// deploy rolls out a new revision of a Deployment, and returns the duration of the stage as Orca reports it.
func (b *bench) deploy(ctx context.Context, gate *testenv.REST, name string) (time.Duration, error) {
	client := orca.Client{REST: *gate, IsGate: true}
	id, err := client.Start(ctx, orca.DeployStage(b.env.Clusters[0].Account, orca.Deployment(name, rand.Text())))
	if err != nil {
		return 0, err
	}
	executions, err := client.Wait(ctx, id)
	if err != nil {
		return 0, err
	}
	e := executions[0]
	if e.Status != orca.Succeeded {
		return 0, fmt.Errorf("execution %s is %s: %s", id, e.Status, e.ErrorText())
	}
	return e.Stages[0].Duration(), nil
}

// recordStages returns the median stage time, and an error if any stage failed.
func (b *bench) recordStages(r stageResults) (median float64, err error) {
	if median = measurement.Percentile(r.seconds, 0.5); median > 0 {
		b.record(fmt.Sprintf("Deploy stage, median of %d", len(r.seconds)), median, "s")
		b.record("Deploy stage, slowest", measurement.Percentile(r.seconds, 1), "s")
	}
	b.record("failed stages", float64(len(r.errs)), "stages")
	return median, firstErrors(r.errs)
}

func firstErrors(errs []error) error { return errors.Join(errs[:min(len(errs), 3)]...) }

// measureEmptyStage times the Deploy stage before the fleet exists.
func (b *bench) measureEmptyStage(ctx context.Context) error {
	gate, err := b.logIn(ctx)
	if err != nil {
		return err
	}
	accessCtx, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := orcatest.AwaitAccess(accessCtx, b.env.RESTAs(testenv.DeveloperUser), orca.Application,
		b.env.Clusters[0].Account); err != nil {
		return err
	}
	warmUp := b.runPipelines(ctx, gate, 4*concurrentPipelines, 40*time.Second)
	b.Logf("warmed up with %d pipelines", len(warmUp.seconds))
	b.results.emptyStage, err = b.recordStages(b.runPipelines(ctx, gate, concurrentPipelines, stagePeriod))
	return errors.Join(firstErrors(warmUp.errs), err)
}

// measureFleetStage times the Deploy stage during churn, without open tabs.
func (b *bench) measureFleetStage(ctx context.Context) error {
	gate, err := b.logIn(ctx)
	if err == nil {
		_, err = b.recordStages(b.runPipelines(ctx, gate, concurrentPipelines, stagePeriod))
	}
	return err
}

func (b *bench) runPipelines(ctx context.Context, gate *testenv.REST, concurrency int,
	period time.Duration) stageResults {
	finish := b.startPipelines(ctx, gate, concurrency)
	_ = backoff.Sleep(ctx, b.scale(period)) // The pipelines report a cancellation.
	return finish()
}
