package core

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"

	"github.com/fairlead/fairlead/bridge/internal/base/protolimit"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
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

// serveAgents serves agents until ctx ends, then drains.
func (c *Core) serveAgents(ctx context.Context, drainPlugin func()) error {
	// Disable TCP keepalive, which would probe every idle connection between two heartbeats.
	listener, err := (&net.ListenConfig{KeepAlive: -1}).Listen(ctx, "tcp", c.Config.Agents.Address)
	if err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return fmt.Errorf("agents.address: %w", err)
	}
	server := grpc.NewServer(c.agentServerOptions()...)
	c.Sessions.Register(server)
	if c.Config.Agents.Plaintext {
		c.Log.Warn("agents.plaintext is set: tokens and manifests cross the network unencrypted unless a proxy encrypts them", "address", listener.Addr().String())
	} else {
		c.Log.Info("listening for agents", "address", listener.Addr().String(), "pin", c.Trust.Pin())
	}
	serveErr := make(chan error, 1)
	go func() { serveErr <- server.Serve(c.Sessions.WrapListener(listener)) }()
	select {
	case err := <-serveErr:
		return fmt.Errorf("agents endpoint: %w", err)
	case <-ctx.Done():
	}
	c.Log.Info("draining: redirecting agents and waiting for running operations", "within", drainTimeout)
	drainCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), drainTimeout)
	defer cancel()
	c.Runner.Router.StartDrain(len(c.Directory.OtherBridges()) > 0)
	var pluginDrained sync.WaitGroup
	pluginDrained.Go(drainPlugin)
	c.RestoreDetector.Advance(drainCtx) // Agents keep this mark while no bridge runs.
	c.Sessions.Drain(drainCtx, "the bridge is shutting down")
	pluginDrained.Wait()
	server.Stop()
	if err := <-serveErr; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	c.Sessions.Close()
	return nil
}

// agentWindowBytes is the HTTP/2 flow control window for agent connections. It matches the window of the link protocol
// (link.BridgeConfig).
const agentWindowBytes = 8 << 20

func (c *Core) agentServerOptions() []grpc.ServerOption {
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
	if c.Config.Agents.Plaintext {
		return append(options, grpc.Creds(c.Sessions.TransportCredentials(nil)))
	}
	return append(options,
		grpc.Creds(c.Sessions.TransportCredentials(identity.AgentTLSConfig(c.Trust.Certificate))))
}
