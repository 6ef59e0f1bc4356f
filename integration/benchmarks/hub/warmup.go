package hub

import (
	"context"
	"os"
	"path/filepath"
	"time"
)

// Some row groups are compared once more after their first sync, as are all row groups of the first 50 accounts.
// Agents do that within 1.5 check intervals, so a warm-up with a short interval reaches the steady state sooner.
const (
	warmUpVariable = "FAIRLEAD_CACHE_CHECK_INTERVAL=30s"
	// firstComparisonDelay lets the last agents finish their first comparisons during the warm-up.
	firstComparisonDelay = 5 * time.Second
	// maxRecheckDelay is how long the steady state takes with the default check interval.
	maxRecheckDelay = 8 * time.Minute
)

// growFunc adds agents to an installation until it has the given size.
type growFunc func(i *installation, ctx context.Context, size, resources int) error

// warmUpFile returns the path of the file whose existence makes bridges start with warmUpVariable.
func (i *installation) warmUpFile() string { return filepath.Join(i.dir, "warm-up") }

func (i *installation) enableWarmUp() error { return os.WriteFile(i.warmUpFile(), nil, 0o600) }

// growWithWarmUp adds full clusters during a warm-up, and then restarts the bridges with their default settings.
// The installation must have started with a warm-up.
func (i *installation) growWithWarmUp(ctx context.Context, grow growFunc, size int) error {
	if len(i.accounts) > 0 {
		if err := i.enableWarmUp(); err != nil {
			return err
		}
		if err := i.restartBridges(ctx); err != nil {
			return err
		}
	}

	if err := grow(i, ctx, size, i.bench.fullResources); err != nil {
		return err
	}
	if err := i.settle(ctx, firstComparisonDelay); err != nil {
		return err
	}

	if err := os.Remove(i.warmUpFile()); err != nil {
		return err
	}
	return i.restartBridges(ctx)
}
