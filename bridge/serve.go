package bridge

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/fairlead/fairlead/bridge/internal/admin/doctor"
	"github.com/fairlead/fairlead/bridge/internal/base/protolimit"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/catalog"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/fiat"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/scrub"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// drainTimeout is how long a stopping bridge waits for agents to disconnect and operations to finish. It is less
	// than the default termination grace period of Kubernetes (30 s).
	drainTimeout = 20 * time.Second
	// maxStreamsPerAgent limits the concurrent gRPC streams on an agent's connection. It allows the three streams of a
	// session, and one more while a broken stream is being replaced.
	maxStreamsPerAgent = 4
)

// serve runs the components that need the database. It drains when serveCtx ends, and stops immediately when runCtx
// ends. drainPlugin stops the plugin endpoint, and returns after all accepted operations have a response.
func (b *Bridge) serve(serveCtx, runCtx context.Context, drainPlugin func()) error {
	authority, err := b.initFromDatabase(serveCtx)
	if serveCtx.Err() != nil {
		return nil
	}
	if err != nil {
		return err
	}
	b.trustManager.SetAuthority(authority)
	peers, err := b.listenPeers(runCtx)
	if err != nil {
		return err
	}
	group, runCtx := errgroup.WithContext(runCtx)
	componentCtx, stop := context.WithCancel(runCtx)
	defer stop()
	// activeCtx ends when the drain starts. A sync must record its interruption before the bridge can be killed.
	activeCtx, cancel := context.WithCancel(serveCtx)
	defer cancel()
	defer context.AfterFunc(runCtx, cancel)()
	b.restoreDetector.Advance(serveCtx) // The first agent must get a mark too.
	group.Go(func() error { return b.restoreDetector.Run(componentCtx) })
	group.Go(func() error { return b.cache.Run(componentCtx) })
	if !b.cfg.Cache.IsPolling() {
		group.Go(func() error { return b.inventoryIndex.Run(componentCtx) })
	}
	group.Go(func() error { return b.directory.Run(componentCtx) })
	group.Go(func() error { return b.accountRegistry.Run(componentCtx) })
	if address := b.cfg.Fiat.URL; address != "" {
		syncer := fiat.New(fiat.Options{
			URL:               address,
			BridgeName:        b.cfg.Name,
			ListBridges:       b.store.Bridges,
			Accounts:          catalog.RegistryWithGroups{Registry: b.accountRegistry, Groups: b.groups},
			MayReplaceBuiltIn: b.accountRegistry.BuiltIn().MayReplace,
			Delegations:       b.store,
			OutdatedPlugins:   b.pluginServer.OutdatedPlugins(),
			Log:               b.log,
		})
		group.Go(func() error { return syncer.Run(componentCtx) })
	}
	group.Go(func() error { return b.dynamicAccounts.Run(componentCtx) })
	group.Go(func() error { return b.teamOwnership.Run(componentCtx) })
	group.Go(func() error { return b.rejectionTracker.Run(componentCtx) })
	group.Go(func() error { return b.handover.Run(activeCtx) })
	group.Go(func() error { return b.accountScanner.Run(componentCtx) })
	group.Go(func() error { return b.trustManager.Tokens().Run(componentCtx) })
	group.Go(func() error { return b.operationHistory.Run(componentCtx) })
	group.Go(func() error { return scrub.Run(componentCtx, b.store, b.log) })
	group.Go(func() error { return b.circuitBreaker.Run(componentCtx) })
	group.Go(func() error { return b.groups.Supervisor.RunCleanup(componentCtx) })
	group.Go(func() error { return b.groups.Reverter.Run(componentCtx) })
	group.Go(func() error { return b.groups.Syncer.Jobs.Run(componentCtx) })
	group.Go(func() error { return b.groups.AutoSyncer.Run(activeCtx) })
	group.Go(func() error { return b.agentUpgrader.Run(componentCtx) })
	for name, refresh := range map[string]func(context.Context) error{
		"groups": b.groupRegistry.Refresh, "freezes": b.freezes.Refresh, "modes": b.operationModes.Refresh,
	} {
		group.Go(func() error { return b.directory.Poll(componentCtx, operations.RefreshInterval, name, refresh) })
	}
	group.Go(func() error { return b.countingRunner.Router.RunTimers(componentCtx) })
	group.Go(func() error { return b.peerClient.Run(componentCtx) })
	group.Go(func() error { return b.peerClient.RunProbes(componentCtx) })
	if b.cfg.Cache.IsPolling() {
		group.Go(func() error { return b.pollTracker.Run(componentCtx) })
	} else {
		group.Go(func() error { return b.cacheProber.Run(componentCtx) })
	}
	if peers != nil {
		group.Go(func() error { return b.servePeers(componentCtx, peers) })
	}
	group.Go(func() error { return b.trustManager.Run(componentCtx) })
	group.Go(func() error { return b.sessionService.Run(componentCtx) })
	group.Go(func() error { return b.configWatcher.Run(componentCtx) })
	group.Go(func() error { return b.statusMonitor.AwaitTemplateTables(componentCtx) })
	group.Go(func() error { return b.statusAPI.Manifests.Run(componentCtx) })
	group.Go(func() error { return b.statusAPI.Run(componentCtx) })
	group.Go(func() error { return b.statusMonitor.AwaitReady(componentCtx) })
	group.Go(func() error {
		defer stop()
		return b.serveAgents(activeCtx, drainPlugin)
	})
	return group.Wait()
}

// initFromDatabase waits for the database, migrates Fairlead's tables, and loads or creates the CA. It also loads the
// freezes and groups. Accounts are loaded only after it returns, so no operation can run before the freezes are known.
func (b *Bridge) initFromDatabase(ctx context.Context) (*identity.Authority, error) {
	for {
		if err := b.store.MigrateWithRetry(ctx); err != nil {
			return nil, err
		}
		authority, err := identity.LoadOrCreateAuthority(ctx, b.store, b.keyring)
		if err == nil {
			err = b.freezes.Refresh(ctx)
		}
		if err == nil {
			err = b.groupRegistry.Refresh(ctx) // Load the groups before the account list counts as complete.
		}
		if err == nil {
			err = b.accountRegistry.BuiltIn().Load(ctx)
		}
		if err == nil {
			b.log.Info("certificate authority loaded", "pin", authority.Pin())
			return authority, nil
		}
		if errors.Is(err, identity.ErrWrongKey) {
			if other, found := doctor.FindOtherInstallation(ctx, b.cfg, b.store); found {
				return nil, errors.New(other.String())
			}
		}
		if !store.IsUnavailable(err) {
			return nil, err
		}
		b.log.Warn("cannot load the CA, freezes and groups yet", "error", err)
		if backoff.Sleep(ctx, time.Second) != nil {
			return nil, ctx.Err()
		}
	}
}

// serveAgents serves agents until ctx ends, then drains.
func (b *Bridge) serveAgents(ctx context.Context, drainPlugin func()) error {
	// Disable TCP keepalive, which would probe every idle connection between two heartbeats.
	listener, err := (&net.ListenConfig{KeepAlive: -1}).Listen(ctx, "tcp", b.cfg.Agents.Address)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("agents.address: %w", err)
	}
	server := grpc.NewServer(b.agentServerOptions()...)
	b.sessionService.Register(server)
	if b.cfg.Agents.Plaintext {
		b.log.Warn("agents.plaintext is set: tokens and manifests cross the network unencrypted unless a proxy encrypts them", "address", listener.Addr().String())
	} else {
		b.log.Info("listening for agents", "address", listener.Addr().String(), "pin", b.trustManager.Pin())
	}
	serveErr := make(chan error, 1)
	go func() { serveErr <- server.Serve(b.sessionService.WrapListener(listener)) }()
	select {
	case err := <-serveErr:
		return fmt.Errorf("agents endpoint: %w", err)
	case <-ctx.Done():
	}
	b.log.Info("draining: redirecting agents and waiting for running operations", "within", drainTimeout)
	drainCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	var pluginDrained sync.WaitGroup
	pluginDrained.Go(drainPlugin)
	b.restoreDetector.Advance(drainCtx) // Agents keep this mark while no bridge runs.
	b.sessionService.Drain(drainCtx, "the bridge is shutting down")
	pluginDrained.Wait()
	server.Stop()
	if err := <-serveErr; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	b.sessionService.Close()
	return nil
}

// agentWindowBytes is the HTTP/2 flow control window for agent connections. It matches the window of the link protocol
// (link.BridgeConfig).
const agentWindowBytes = 8 << 20

func (b *Bridge) agentServerOptions() []grpc.ServerOption {
	options := []grpc.ServerOption{
		// Accept the largest frame that an agent sends. One frame declares all of an agent's accounts.
		grpc.MaxRecvMsgSize(link.MaxFrameBytes),
		protolimit.ServerOption(),
		grpc.MaxConcurrentStreams(maxStreamsPerAgent),
		// Use a fixed window that matches the link protocol's window. Dynamic window sizing sends a ping after each
		// small frame, and after a restart those pings would be larger than the digests themselves.
		grpc.StaticStreamWindowSize(agentWindowBytes), grpc.StaticConnWindowSize(agentWindowBytes),
		// Each connection would keep its own read buffer, although TLS already buffers a record.
		grpc.ReadBufferSize(0),
		grpc.ConnectionTimeout(15 * time.Second),
		// Make Stop wait for the session handlers. They use the database, which is closed after the server has stopped.
		grpc.WaitForHandlers(true),
		// Use gRPC keepalive only to detect dead connections that never opened a session. Within a session, the link
		// protocol has its own heartbeat.
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute, Timeout: 20 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 10 * time.Second,
			PermitWithoutStream: true}),
	}
	if b.cfg.Agents.Plaintext {
		return append(options, grpc.Creds(b.sessionService.TransportCredentials(nil)))
	}
	return append(options,
		grpc.Creds(b.sessionService.TransportCredentials(identity.AgentTLSConfig(b.trustManager.Certificate))))
}
