package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// These are the goals for each added cluster and minute.
const (
	maxMarginalStatements = 1
	maxMarginalRows       = 150
)

// Extra work in the smaller fleet would hide the cost of the added clusters. These limits detect such work.
const (
	// maxLeftoverComparisons hide at most 0.02 statements for each added cluster and minute.
	maxLeftoverComparisons = 10
	// minHourlyReconnects is 85% of the steady-state rate of an agent.
	minHourlyReconnects = 1.7
)

// measureMarginalCost compares two sizes of a fleet of full clusters, for each number of bridges.
func (b *bench) measureMarginalCost(ctx context.Context, period time.Duration) (err error) {
	for _, bridges := range b.marginalBridges {
		i, startErr := b.startInstallation(ctx, installationSpec{bridges: bridges, withWarmUp: true})
		if startErr != nil {
			return errors.Join(err, startErr)
		}
		err = errors.Join(err, b.compareSizes(ctx, i, period), i.stop())
	}
	return err
}

func (b *bench) hasMarginalGoals(bridges int, period time.Duration) bool {
	hasBridges := bridges == 2 || bridges == 6
	hasSizes := slices.Equal(b.marginalSizes, []int{goalSmallFleet, goalLargeFleet})
	return hasBridges && hasSizes && b.fullResources == goalFullResources && isGoalWindow(period)
}

func (b *bench) compareSizes(ctx context.Context, i *installation, period time.Duration) error {
	small, err := b.measureSize(ctx, i, b.marginalSizes[0], period)
	if err != nil {
		return err
	}
	large, err := b.measureSize(ctx, i, b.marginalSizes[1], period)
	if err != nil {
		return err
	}

	added := float64(b.marginalSizes[1] - b.marginalSizes[0])
	statements := (large.database.statements - small.database.statements) / added
	rows := (large.database.rows - small.database.rows) / added
	hourly := func(metric string) float64 {
		return (large.increase(metric) - small.increase(metric)) / added / period.Hours()
	}
	reconnects := hourly("fairlead_bridge_sessions_opened_total")
	isNoise := statements <= 0 || rows <= 0
	hasGoals := b.hasMarginalGoals(len(i.clients), period) && !isNoise

	each := fmt.Sprintf(" for each added cluster with %d bridges", len(i.clients))
	b.recordGoal(hasGoals, atMost("statements"+each, statements, maxMarginalStatements, "/min"))
	b.recordGoal(hasGoals, atMost("rows examined"+each, rows, maxMarginalRows, "/min"))
	b.recordGoal(hasGoals, atLeast("reconnects"+each, reconnects, minHourlyReconnects, "/h"))
	b.record("cache checks"+each, hourly("fairlead_bridge_cache_audits_total"), "/h")
	b.record("bridge CPU time"+each, 1000*(large.cpu.bridges-small.cpu.bridges)/added, "ms/min")
	b.record("database CPU time"+each, 1000*(large.cpu.database-small.cpu.database)/added, "ms/min")
	b.record("live memory"+each, 1024*(large.liveMiB()-small.liveMiB())/added, "KiB")
	if isNoise {
		return errors.New("the larger fleet cost no more, so the result is noise; raise -window or -settle")
	}
	return nil
}

// measureSize grows the fleet, and measures its steady state.
func (b *bench) measureSize(ctx context.Context, i *installation, size int, period time.Duration) (*window, error) {
	if err := i.growWithWarmUp(ctx, (*installation).grow, size); err != nil {
		return nil, err
	}
	w, err := i.measureWindow(ctx, period)
	if err != nil {
		return nil, err
	}

	// Each reconnect compares the account's application rows.
	leftover := w.comparisons - w.increase("fairlead_bridge_sessions_opened_total")
	if leftover > maxLeftoverComparisons && b.hasMarginalGoals(len(i.clients), period) {
		b.Logf("agents compared %.0f row groups after the warm-up; measuring again later", leftover)
		if err := i.settle(ctx, maxRecheckDelay); err != nil {
			return nil, err
		}
		if w, err = i.measureWindow(ctx, period); err != nil {
			return nil, err
		}
	}
	b.recordSessions(w, size)
	b.recordWindow(w)
	return w, nil
}
