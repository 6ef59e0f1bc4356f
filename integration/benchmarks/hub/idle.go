package hub

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// These are the goals for an idle fleet. The marginal goals are for each added cluster and minute.
const (
	maxHubCores           = 0.5
	maxSeriesPerAgent     = 10
	maxMarginalStatements = 1
	maxMarginalRows       = 150
)

func (b *bench) measureIdle(ctx context.Context, period time.Duration) error {
	w, err := b.fleet.measureWindow(ctx, period)
	if err != nil {
		return err
	}
	b.recordWindow(w, len(b.fleet.accounts))
	b.recordAtMost("CPU of the bridges and the database", w.hubCores(), maxHubCores, "cores")
	b.recordAtMost("series for each agent", w.seriesPerAgent, maxSeriesPerAgent, "")
	return nil
}

// measureMarginalCost compares two sizes of a fleet of full clusters, for each number of bridges.
func (b *bench) measureMarginalCost(ctx context.Context, period time.Duration) (err error) {
	for _, bridges := range b.marginalBridges {
		i, startErr := b.startInstallation(ctx, bridges, agentOptions())
		if startErr != nil {
			return errors.Join(err, startErr)
		}
		err = errors.Join(err, b.compareSizes(ctx, i, period), i.stop())
	}
	return err
}

func (b *bench) compareSizes(ctx context.Context, i *installation, period time.Duration) error {
	measure := func(size int, settleDelay time.Duration) (*window, error) {
		if err := i.grow(ctx, size, b.fullResources); err != nil {
			return nil, err
		}
		if err := i.settle(ctx, settleDelay); err != nil {
			return nil, err
		}
		w, err := i.measureWindow(ctx, period)
		if err == nil {
			b.recordWindow(w, size)
		}
		return w, err
	}
	small, err := measure(b.marginalSizes[0], b.marginalSettleDelay)
	if err != nil {
		return err
	}
	large, err := measure(b.marginalSizes[1], b.settleDelay)
	if err != nil {
		return err
	}

	added := float64(b.marginalSizes[1] - b.marginalSizes[0])
	each := fmt.Sprintf(" for each added cluster with %d bridges", len(i.clients))
	statements := (large.database.statements - small.database.statements) / added
	b.recordAtMost("statements"+each, statements, maxMarginalStatements, "/min")
	b.recordAtMost("rows examined"+each, (large.database.rows-small.database.rows)/added, maxMarginalRows, "/min")
	b.record("bridge CPU time"+each, 1000*(large.cpu.bridges-small.cpu.bridges)/added, "ms/min")
	b.record("database CPU time"+each, 1000*(large.cpu.database-small.cpu.database)/added, "ms/min")
	b.record("live memory"+each, 1024*(large.liveMiB()-small.liveMiB())/added, "KiB")
	if statements <= 0 || large.database.rows <= small.database.rows {
		return errors.New("the larger fleet cost no more, so the result is noise; raise -window or -marginal.settle")
	}
	return nil
}
