package core

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
)

// Run serves until ctx ends, and then drains: running operations finish, and agents are redirected to other bridges. It
// returns after all components have stopped.
func (c *Core) Run(ctx context.Context) error {
	c.Log.Info("starting bridge", "bridge", c.Config.Name, "version", c.Version, "database", c.Store.Address())
	// Run the components with a context that outlives ctx, because they are still needed while the bridge drains. If
	// one component fails, all others stop.
	group, runCtx := errgroup.WithContext(context.WithoutCancel(ctx))
	runCtx, stop := context.WithCancel(runCtx)
	defer stop()
	pluginCtx, stopPlugin := context.WithCancel(runCtx)
	defer stopPlugin()
	// Start the plugin endpoint and the probes first, so that they respond while the bridge waits for the database.
	pluginDone := make(chan struct{})
	group.Go(func() error {
		defer close(pluginDone)
		return c.Plugin.Run(pluginCtx)
	})
	c.startTasks(runCtx, group, BeforeDatabase)
	group.Go(func() error {
		defer stop()
		defer stopPlugin()
		// serveCtx ends on a shutdown request, or when another component fails.
		serveCtx, cancel := context.WithCancel(runCtx)
		group.Go(func() error {
			defer cancel()
			c.awaitShutdown(ctx, runCtx)
			return nil
		})
		return c.serve(serveCtx, runCtx, func() {
			stopPlugin()
			// An accepted operation may need an agent on another bridge, so the other components keep running until the
			// plugin server has sent its last response.
			<-pluginDone
		})
	})
	err := group.Wait()
	if err == nil {
		c.Log.Info("bridge stopped")
	}
	return err
}

// serve runs the components that need the database. It drains when serveCtx ends, and stops immediately when runCtx
// ends. drainPlugin stops the plugin endpoint, and returns after all accepted operations have a response.
func (c *Core) serve(serveCtx, runCtx context.Context, drainPlugin func()) error {
	authority, err := c.initFromDatabase(serveCtx)
	if serveCtx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	c.Trust.SetAuthority(authority)
	peers, err := c.listenPeers(runCtx)
	if err != nil {
		return err
	}

	group, runCtx := errgroup.WithContext(runCtx)
	untilStopped, stop := context.WithCancel(runCtx)
	defer stop()
	untilDrain, cancel := context.WithCancel(serveCtx)
	defer cancel()
	defer context.AfterFunc(runCtx, cancel)()

	c.RestoreDetector.Advance(serveCtx) // The first agent must get a mark too.
	c.startTasks(untilStopped, group, UntilStopped)
	c.startTasks(untilDrain, group, UntilDrain)
	if peers != nil {
		group.Go(func() error { return c.servePeers(untilStopped, peers) })
	}
	group.Go(func() error {
		defer stop()
		return c.serveAgents(untilDrain, drainPlugin)
	})
	return group.Wait()
}

// initFromDatabase waits for the database, migrates Fairlead's tables, and loads or creates the CA. It also loads the
// freezes and groups. Accounts are loaded only after it returns, so no operation can run before the freezes are known.
func (c *Core) initFromDatabase(ctx context.Context) (*identity.Authority, error) {
	for {
		if err := c.Store.MigrateWithRetry(ctx); err != nil {
			return nil, err
		}
		authority, err := identity.LoadOrCreateAuthority(ctx, c.Store, c.Keyring)
		if err == nil {
			err = c.Freezes.Refresh(ctx)
		}
		if err == nil {
			err = c.groups.Refresh(ctx) // Load the groups before the account list counts as complete.
		}
		if err == nil {
			err = c.Registry.BuiltIn().Load(ctx)
		}
		if err == nil {
			c.Log.Info("certificate authority loaded", "pin", authority.Pin())
			return authority, nil
		}
		if !store.IsUnavailable(err) {
			return nil, err
		}
		c.Log.Warn("cannot load the CA, freezes and groups yet", "error", err)
		if backoff.Sleep(ctx, time.Second) != nil {
			return nil, ctx.Err()
		}
	}
}

// IsReady reports whether startup is complete. It never reverts.
func (c *Core) IsReady() bool { return c.isReady.Load() }

// awaitReady marks the bridge as ready once all accounts are loaded.
func (c *Core) awaitReady(ctx context.Context) error {
	for {
		changed := c.Registry.Changed()
		if c.Registry.IsComplete() {
			c.Sessions.SetReady()
			c.isReady.Store(true)
			c.Log.Info("bridge is ready", "took", time.Since(c.StartedAt).Round(time.Millisecond))
			return nil
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		}
	}
}
