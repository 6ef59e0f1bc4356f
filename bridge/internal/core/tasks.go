package core

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
)

// Task is a background loop. It returns nil after ctx has ended, and an error stops the bridge.
type Task func(ctx context.Context) error

// Lifetime says when a task starts and stops.
type Lifetime int

const (
	// UntilStopped tasks start when the database is available, and keep running while the bridge drains.
	UntilStopped Lifetime = iota
	// UntilDrain tasks stop when the drain starts, so that they can record their interruption before the bridge can be
	// killed.
	UntilDrain
	// BeforeDatabase tasks start first, so that they respond while the bridge waits for the database. They stop last.
	BeforeDatabase
)

// AddTasks adds tasks that Run starts. It must be called before Run.
func (c *Core) AddTasks(lifetime Lifetime, tasks ...Task) {
	c.tasks[lifetime] = append(c.tasks[lifetime], tasks...)
}

func (c *Core) startTasks(ctx context.Context, group *errgroup.Group, lifetime Lifetime) {
	for _, task := range c.tasks[lifetime] {
		group.Go(func() error { return task(ctx) })
	}
}

// RefreshTask returns a task that keeps reloading a small table that other bridges can change.
func (c *Core) RefreshTask(table string, refresh func(context.Context) error) Task {
	return func(ctx context.Context) error {
		return c.Directory.Poll(ctx, operations.RefreshInterval, table, refresh)
	}
}

// addCoreTasks adds the background loops of the core. Sessions.Run also runs those of its components.
func (c *Core) addCoreTasks() {
	c.AddTasks(BeforeDatabase, c.ConfigWatcher.Run)
	c.AddTasks(UntilStopped,
		c.RestoreDetector.Run,
		c.Cache.Run,
		c.Directory.Run,
		c.Registry.Run,
		c.DynamicAccounts.Run,
		c.RejectionTracker.Run,
		c.Trust.Run,
		c.Trust.Tokens().Run,
		c.History.Run,
		c.RefreshTask("freezes", c.Freezes.Refresh),
		c.RefreshTask("modes", c.Modes.Refresh),
		c.Runner.Router.RunTimers,
		c.Peers.Run,
		c.Peers.RunProbes,
		c.Sessions.Run,
		c.awaitReady,
	)
	if c.Config.Cache.IsPolling() {
		c.AddTasks(UntilStopped, c.Polls.Run)
	} else {
		c.AddTasks(UntilStopped, c.CacheProber.Run)
	}
	if c.Config.Fiat.URL != "" {
		c.AddTasks(UntilStopped, c.newFiatSyncer().Run)
	}
}
