package cache

import (
	"context"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/integration/benchmarks/internal/recorded"
	"github.com/fairlead/fairlead/integration/internal/measurement"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/testenv/fakekube"
)

// measurePodReplacement counts the rows written when a pod is replaced, in a small and in a large ReplicaSet.
func measurePodReplacement(ctx context.Context, b *bench) (err error) {
	sets := []int{10, b.replicas}
	var applications []*fakekube.Application
	p, err := b.newFixture(ctx, 1, func(_ int, c *fakekube.Cluster) {
		for _, pods := range sets {
			applications = append(applications, c.Populate(fakekube.Population{
				Prefix:       fmt.Sprintf("set%d-", pods),
				Applications: 1,
				Pods:         pods,
				Bytes:        objectBytes,
				Pod:          recorded.Pod,
			})...)
		}
	})
	if err != nil {
		return err
	}
	defer func() { err = joinErrors(err, p.close()) }()
	if err := p.awaitLive(ctx); err != nil {
		return err
	}
	for i, a := range applications {
		written, err := p.countWrites(ctx, func() error {
			a.RemovePod(0)
			a.AddPod()
			return nil
		})
		if err != nil {
			return err
		}
		what := fmt.Sprintf("a pod of %d replaced", sets[i])
		b.Record(measurement.Measurement{
			Description: what + ": bodies written or deleted",
			Value:       float64(written[0]),
			Unit:        "rows",
			Target:      "2",
			Met:         measurement.AtMost(float64(written[0]), 2),
		})
		b.Record(measurement.Measurement{
			Description: what + ": links written or deleted",
			Value:       float64(written[1]),
			Unit:        "rows",
			Target:      "2",
			Met:         measurement.AtMost(float64(written[1]), 2),
		})
		const changes = 5
		written, err = p.countWrites(ctx, func() error {
			for range changes {
				a.Cluster.Touch("pods", a.Namespace, a.Pods[0])
				if err := backoff.Sleep(ctx, time.Second); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
		b.Record(measurement.Measurement{
			Description: fmt.Sprintf("… and %d times another status, a second apart: rows written", changes),
			Value:       float64(written[0] + written[1]),
			Unit:        "rows",
			Target:      fmt.Sprint(changes),
			Met:         measurement.AtMost(float64(written[0]+written[1]), changes),
		})
	}
	return nil
}

// countWrites calls change and returns the number of bodies and links written until there has been no write for two
// seconds.
func (p *fixture) countWrites(ctx context.Context, change func() error) (rows [2]int64, err error) {
	bodies, links, err := p.rowsChanged(ctx)
	if err != nil {
		return rows, err
	}
	if err := change(); err != nil {
		return rows, err
	}
	last := rows
	for lastWrite := time.Now(); time.Since(lastWrite) < 2*time.Second; {
		nowBodies, nowLinks, err := p.rowsChanged(ctx)
		if err != nil {
			return rows, err
		}
		rows = [2]int64{nowBodies - bodies, nowLinks - links}
		if rows != last {
			last, lastWrite = rows, time.Now()
		}
		if err := backoff.Sleep(ctx, 50*time.Millisecond); err != nil {
			return rows, err
		}
	}
	return rows, nil
}
