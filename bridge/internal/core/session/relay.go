package session

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// This file relays a stream to the bridge of its session, for load balancers that route each stream separately.
//
// A relay keeps no protocol state. If either side fails, the stream ends and the session ends with it. The agent then
// reconnects as it does after a network failure, which preserves fencing and at-most-once execution.

const (
	// relayOpenTimeout limits the attempts to reach the bridge that owns a session. It is long enough for two refreshes
	// of the directory, because that bridge may have just started and may not be listed yet.
	relayOpenTimeout = 5 * time.Second
	relayRetryDelay  = 250 * time.Millisecond
	// relaySendTimeout is how long a send to the agent may block before the relay closes the stream. Without it, a
	// relay to an agent that does not read would never exit, because the end of the session is queued behind the unread
	// frames.
	relaySendTimeout = 2 * time.Minute
)

// These errors are sent before the caller is authenticated, so they contain no names or addresses.
var (
	errUnknownBridge = status.Error(codes.Unavailable,
		"cannot relay the stream: the session's bridge is not running, or it uses a different database")
	errPeerUnreachable = status.Error(codes.Unavailable,
		"cannot relay the stream: the session's bridge is unreachable; allow traffic between bridges on peers.address, and check peers.advertise")
	errPeerDisabled = status.Error(codes.FailedPrecondition,
		"cannot relay the stream: the session's bridge has no peer address; set peers.address or peers.advertise on that bridge")
)

var errAgentNotReading = status.Errorf(codes.Unavailable, "the agent did not read the stream for %s", relaySendTimeout)

// PeerConnector provides authenticated connections to other bridges. peer.Client implements it.
type PeerConnector interface {
	// Connect returns the connection to a bridge without blocking. The caller must call release once.
	Connect(bridge store.Bridge) (connection *grpc.ClientConn, release func(), err error)
}

// relayHandle lets Service.Drain end a relayed stream.
type relayHandle struct {
	drainRequested chan struct{}
	ended          chan struct{}
	cancel         context.CancelCauseFunc
}

// upstreamStream is the stream from a relaying bridge to the bridge that owns the session.
type upstreamStream[Up, Down any] struct {
	grpc.BidiStreamingClient[Up, Down]

	bridgeName string
	client     peerv1.StreamServiceClient
	release    func()
}

// relayStream relays an agent's stream until either side ends it.
func relayStream[Up, Down any](s *Service, agent grpc.BidiStreamingServer[Up, Down], kind streamKind[Up, Down],
	secret, route string) error {
	ctx, cancel := context.WithCancelCause(metadata.AppendToOutgoingContext(agent.Context(), secretMetadataKey, secret))
	defer cancel(nil)
	// Track the relay before opening the upstream, so that Drain also sees a stream that is still being opened.
	r := &relayHandle{drainRequested: make(chan struct{}, 1), ended: make(chan struct{}), cancel: cancel}
	s.trackRelay(r)
	defer s.untrackRelay(r)

	peer, err := openUpstream(ctx, cancel, s, kind, route)
	if err != nil {
		return err
	}
	defer peer.release()
	s.unauthenticatedConns.markAuthenticated(ctx)
	s.metrics.relayedStreams.Inc()
	defer s.metrics.relayedStreams.Dec()

	// Do not wait for these goroutines here. Both can be blocked on the agent's stream, which ends only when this
	// handler returns.
	s.streamWG.Go(func() {
		if err := copyFromAgent(agent, peer); err != nil {
			cancel(err)
		}
	})
	s.streamWG.Go(func() { cancel(copyToAgent(agent, peer, cancel)) })
	select {
	case <-ctx.Done():
	case <-r.drainRequested:
		if _, err := peer.client.Drain(ctx, &peerv1.DrainRequest{}); err != nil {
			cancel(errShuttingDown)
		}
		<-ctx.Done()
	}
	return context.Cause(ctx)
}

// trackRelay makes Drain wait for r, unless the drain has already started. A draining bridge still relays new streams
// until it stops. If it rejected them, a round-robin load balancer could keep an agent from connecting to any bridge.
func (s *Service) trackRelay(r *relayHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.draining {
		s.relays[r] = true
	}
}

func (s *Service) untrackRelay(r *relayHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.relays, r)
	close(r.ended)
}

// openUpstream opens the stream to the session's bridge, and retries while that bridge is unknown or unreachable.
// Retrying is safe because no frame has been sent, and a session accepts each stream only once. On failure,
// openUpstream records the rejection and returns the error for the agent.
func openUpstream[Up, Down any](ctx context.Context, cancel context.CancelCauseFunc, s *Service,
	kind streamKind[Up, Down], route string) (*upstreamStream[Up, Down], error) {
	timeout := time.AfterFunc(relayOpenTimeout, func() { cancel(errPeerUnreachable) })
	defer timeout.Stop()
	var bridge store.Bridge
	var peer *upstreamStream[Up, Down]
	var err error
	for {
		others := s.cfg.Directory.OtherBridges()
		if i := slices.IndexFunc(others, func(b store.Bridge) bool { return routeForBridge(b.Name) == route }); i < 0 {
			err = errUnknownBridge
		} else {
			bridge = others[i]
			if peer, err = dialUpstream(ctx, s.cfg.Peers, kind, bridge); err == nil {
				return peer, nil
			}
		}
		if status.Code(err) != codes.Unavailable || backoff.Sleep(ctx, relayRetryDelay) != nil {
			break
		}
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, errPeerUnreachable) {
		return nil, cause // The agent has disconnected, or this bridge is stopping.
	}
	reason := errPeerUnreachable
	switch code := status.Code(err); {
	case code == codes.Unauthenticated, code == codes.AlreadyExists, errors.Is(err, errUnknownBridge),
		errors.Is(err, errPeerDisabled):
		reason = err
	}
	s.rejections.WithLabelValues(rejectedStream).Inc()
	s.cfg.Log.Warn("agent rejected", "what", rejectedStream, "remote", remoteAddr(ctx), "reason", reason.Error(),
		"bridge", bridge.Name, "address", bridge.Address, "error", err.Error())
	return nil, reason
}

// dialUpstream opens the stream to a bridge, and waits until the bridge has accepted the secret in ctx.
func dialUpstream[Up, Down any](ctx context.Context, peers PeerConnector, kind streamKind[Up, Down],
	bridge store.Bridge) (*upstreamStream[Up, Down], error) {
	if bridge.Address == "" {
		return nil, errPeerDisabled
	}
	connection, release, err := peers.Connect(bridge)
	if err != nil {
		return nil, err
	}
	client := peerv1.NewStreamServiceClient(connection)
	stream, err := kind.dial(client, ctx)
	if err == nil {
		err = awaitAccepted(stream)
	}
	if err != nil {
		release()
		return nil, err
	}
	return &upstreamStream[Up, Down]{BidiStreamingClient: stream, bridgeName: bridge.Name, client: client,
			release: release},
		nil
}

func awaitAccepted[Up, Down any](stream grpc.BidiStreamingClient[Up, Down]) error {
	header, err := stream.Header()
	if err != nil || len(header.Get(acceptedMetadataKey)) > 0 {
		return err
	}
	// gRPC reports the status of a rejected stream only through Recv.
	if _, err := stream.Recv(); err != nil {
		return err
	}
	return errors.New("the bridge sent a frame without accepting the stream")
}

// copyFromAgent forwards the agent's frames to the session's bridge. It returns nil if either side has closed the
// stream, because copyToAgent then returns the reason.
func copyFromAgent[Up, Down any](agent grpc.BidiStreamingServer[Up, Down], peer *upstreamStream[Up, Down]) error {
	for {
		frame, err := agent.Recv()
		if errors.Is(err, io.EOF) {
			return peer.CloseSend() // Close gracefully: canceling could discard the last frames.
		}
		if err != nil {
			return err
		}
		switch err := peer.Send(frame); {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
	}
}

// copyToAgent forwards frames from the session's bridge to the agent, and returns why the stream ended.
func copyToAgent[Up, Down any](agent grpc.BidiStreamingServer[Up, Down], peer *upstreamStream[Up, Down],
	cancel context.CancelCauseFunc) error {
	for {
		frame, err := peer.Recv()
		if err != nil {
			return status.Errorf(codes.Unavailable, "the stream relayed to bridge %q was closed: %s", peer.bridgeName,
				status.Convert(err).Message())
		}
		stalled := time.AfterFunc(relaySendTimeout, func() { cancel(errAgentNotReading) })
		err = agent.Send(frame)
		stalled.Stop()
		if err != nil {
			return err
		}
	}
}
