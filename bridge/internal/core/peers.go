package core

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// listenPeers opens the endpoint for other bridges and advertises its address. It returns nil if the endpoint is
// disabled.
func (c *Core) listenPeers(ctx context.Context) (net.Listener, error) {
	if c.Config.Peers.Address == "" {
		return nil, nil
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", c.Config.Peers.Address)
	if err != nil {
		return nil, fmt.Errorf("peers.address: %w", err)
	}
	address := c.Config.Peers.Advertise
	if address == "" {
		if address, err = peer.AdvertiseAddress(ctx, listener.Addr().String(), c.Store.Host()); err != nil {
			c.Log.Warn("cannot determine this bridge's peer address, so other bridges cannot reach its agents; set peers.advertise",
				"error", err)
		}
	}
	c.Log.Info("listening for other bridges", "address", listener.Addr().String(), "advertised", address)
	c.Directory.SetPeerAddress(address)
	return listener, nil
}

// servePeers serves other bridges until ctx ends.
func (c *Core) servePeers(ctx context.Context, listener net.Listener) error {
	server := grpc.NewServer(
		grpc.Creds(credentials.NewTLS(c.Trust.PeerServerTLS())),
		grpc.MaxRecvMsgSize(link.MaxFrameBytes),
		grpc.ConnectionTimeout(15*time.Second),
		grpc.WaitForHandlers(true),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: 10 * time.Second, Timeout: 10 * time.Second}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second,
			PermitWithoutStream: true}),
	)
	relays := peer.NewServer(c.Runner.Router, c.Directory, c.Sessions.KindStatus,
		c.Sessions.Resyncs.ResyncIfAttached, c.Polls.Report, c.monitor.PeerReport)
	peerv1.RegisterPeerServiceServer(server, relays)
	c.migrations.RegisterPeer(server)
	c.Sessions.RegisterPeer(server)
	serveErr := make(chan error, 1)
	go func() { serveErr <- server.Serve(listener) }()
	select {
	case err := <-serveErr:
		return fmt.Errorf("peers endpoint: %w", err)
	case <-ctx.Done():
	}
	server.Stop()
	relays.Close()
	if err := <-serveErr; err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}
