package pipelines

import (
	"context"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/orca"
	"github.com/fairlead/fairlead/internal/backoff"
)

const (
	// sequenceStages is the number of stages of a pipeline in the section "sequence".
	sequenceStages = 5
	// maxConcurrentStarts limits the requests that start the pipelines of a burst.
	maxConcurrentStarts = 20
)

// variant is an account in one configuration of Clouddriver, with the executions of each section.
type variant struct {
	name, account          string
	stage, sequence, burst []orca.Execution
}

// healthyPipeline returns stages that create a Deployment and then update its image. Its pods are ready at once.
func healthyPipeline(account, namespace string, run, stageCount int) (stages []object) {
	for i := range stageCount {
		podSpec := object{"containers": []object{
			{"name": "main", "image": fmt.Sprint("web:", i), "readinessProbe": readinessProbe()},
		}}
		stages = append(stages,
			orca.DeployStage(account, deployment(namespace, fmt.Sprint("web-", run), object{}, podSpec)))
	}
	return stages
}

// measureTimings warms up the variants' accounts, and runs the selected sections that deploy healthy pods.
func (b *bench) measureTimings(ctx context.Context, variants ...*variant) error {
	logf("warming up")
	if _, err := b.runInterleaved(ctx, variants, interleaving{runs: b.warmUpRuns, stages: 1}); err != nil {
		return err
	}
	paced := interleaving{interval: b.startInterval, sequential: b.startInterval == 0}
	if b.includes(stageSection) {
		logf("running one-stage pipelines")
		paced.runs, paced.stages = b.stageRuns, 1
		results, err := b.runInterleaved(ctx, variants, paced)
		if err != nil {
			return err
		}
		for _, v := range variants {
			v.stage = results[v]
		}
	}
	if b.includes(sequenceSection) {
		logf("running five-stage pipelines")
		paced.runs, paced.stages = b.sequenceRuns, sequenceStages
		results, err := b.runInterleaved(ctx, variants, paced)
		if err != nil {
			return err
		}
		for _, v := range variants {
			v.sequence = results[v]
		}
	}
	if b.includes(burstSection) {
		for _, v := range variants {
			logf("running %d pipelines at once: %s", b.burstRuns, v.name)
			if err := b.runBurst(ctx, v); err != nil {
				return err
			}
		}
	}
	return nil
}

// interleaving describes a series of pipelines that alternates between variants.
type interleaving struct {
	// runs is the number of pipelines for each variant, and stages is the number of stages in each pipeline.
	runs, stages int
	// interval is the time between two starts. If sequential is true, a start also waits for the previous pipeline.
	interval   time.Duration
	sequential bool
}

// runInterleaved runs a series of pipelines, which must all succeed, and returns the executions of each variant.
func (b *bench) runInterleaved(ctx context.Context, variants []*variant,
	series interleaving) (map[*variant][]orca.Execution, error) {
	const namespace = "interleaved"
	results := map[*variant][]orca.Execution{}
	return results, b.inNamespace(ctx, namespace, func() error {
		var ids []string
		for run := range series.runs * len(variants) {
			if run > 0 {
				if err := backoff.Sleep(ctx, series.interval); err != nil {
					return err
				}
			}
			account := variants[run%len(variants)].account
			id, err := b.orca.Start(ctx, healthyPipeline(account, namespace, run, series.stages)...)
			if err == nil && series.sequential {
				_, err = b.orca.Wait(ctx, id)
			}
			if err != nil {
				return err
			}
			ids = append(ids, id)
		}
		executions, err := b.orca.Wait(ctx, ids...)
		for run, e := range executions {
			v := variants[run%len(variants)]
			if e.Status != orca.Succeeded {
				return fmt.Errorf("execution %s on account %s is %s: %s", e.ID, v.account, e.Status, e.ErrorText())
			}
			results[v] = append(results[v], e)
		}
		return err
	})
}

// runBurst starts many one-stage pipelines at once, and stores their executions in v. A failed pipeline is a result
// and not an error, because the burst can overload Clouddriver.
func (b *bench) runBurst(ctx context.Context, v *variant) error {
	const namespace = "burst"
	return b.inNamespace(ctx, namespace, func() (err error) {
		ids := make([]string, b.burstRuns)
		starts, startCtx := errgroup.WithContext(ctx)
		starts.SetLimit(maxConcurrentStarts)
		for run := range ids {
			starts.Go(func() (err error) {
				ids[run], err = b.orca.Start(startCtx, healthyPipeline(v.account, namespace, run, 1)...)
				return err
			})
		}
		if err := starts.Wait(); err != nil {
			return err
		}
		v.burst, err = b.orca.Wait(ctx, ids...)
		return err
	})
}
