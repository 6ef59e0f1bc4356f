package peer

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// Server makes this bridge's sessions available to other bridges.
type Server struct {
	peerv1.UnimplementedPeerServiceServer

	router     *operations.Router
	sessions   LocalSessions
	kindStatus KindStatusFunc
	resync     ResyncFunc
	pollReport PollReportFunc
	problems   ProblemsFunc
	readerWG   sync.WaitGroup
}

// LocalSessions lists the sessions on this bridge that serve an account. It is implemented by directory.Directory.
type LocalSessions interface {
	LocalSessions(account string) []*store.Agent
}

// NewServer returns a Server. The Server does not authenticate callers, so the listener's TLS configuration must do
// that.
func NewServer(router *operations.Router, sessions LocalSessions, kinds KindStatusFunc, resync ResyncFunc,
	polls PollReportFunc, problems ProblemsFunc) *Server {
	return &Server{router: router, sessions: sessions, kindStatus: kinds, resync: resync, pollReport: polls,
		problems: problems}
}

// Close waits for the goroutines that Relay has started. The gRPC server must be stopped first.
func (s *Server) Close() { s.readerWG.Wait() }

// Serving implements peerv1.PeerServiceServer. It returns this bridge's sessions that serve the requested accounts.
func (s *Server) Serving(_ context.Context, request *peerv1.ServingRequest) (*peerv1.ServingResponse, error) {
	response := &peerv1.ServingResponse{}
	for _, account := range request.GetAccounts() {
		for _, session := range s.sessions.LocalSessions(account) {
			response.Sessions = append(response.Sessions, &peerv1.ServingSession{Account: account,
				Session: session.SessionID, WriteCount: new(s.router.WriteCount(account))})
		}
	}
	return response, nil
}

// Relay implements peerv1.PeerServiceServer. It forwards frames between a peer bridge and one of this bridge's
// sessions.
func (s *Server) Relay(stream grpc.BidiStreamingServer[peerv1.RelayRequest, peerv1.RelayResponse]) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if first.GetOpen() == nil {
		return status.Error(codes.InvalidArgument, "the first request must open the relay")
	}
	relay, err := s.router.OpenRelay(first.GetOpen().GetSession())
	if err != nil {
		return toStatusError(err)
	}
	defer relay.Close()
	if err := stream.Send(&peerv1.RelayResponse{
		Response: &peerv1.RelayResponse_Opened{Opened: &peerv1.RelayOpened{
			Instance: relay.AgentInstance, Capability: uint32(relay.AgentCapability)}}}); err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(stream.Context())
	defer cancel(nil)
	s.readerWG.Go(func() { cancel(receiveFrames(stream, relay)) })
	for {
		switch err := sendMessages(stream, relay); {
		case errors.Is(err, operations.ErrNoSession):
			return toStatusError(closeRelay(stream, relay, ctx.Done()))
		case err != nil:
			return toStatusError(err)
		}
		select {
		case <-relay.MessageReady:
		case <-ctx.Done():
			return toStatusError(context.Cause(ctx))
		}
	}
}

// sendMessages sends the relay's queued messages. It returns an error if the relay has closed.
func sendMessages(stream peerv1.PeerService_RelayServer, relay *operations.Relay) error {
	for {
		next, err := relay.NextMessage()
		if next == nil {
			return err
		}
		if err := stream.Send(toRelayResponse(next)); err != nil {
			return err
		}
	}
}

// closeRelay ends a relay whose session has ended. It waits until the peer has stopped sending, and then returns the
// operations that were still in transit. The peer can therefore run them on another agent process.
func closeRelay(stream peerv1.PeerService_RelayServer, relay *operations.Relay, peerStopped <-chan struct{}) error {
	closing := &peerv1.RelayResponse{Response: &peerv1.RelayResponse_Closing{Closing: &peerv1.RelayClosing{}}}
	if err := stream.Send(closing); err != nil {
		return err
	}
	select {
	case <-peerStopped:
	case <-time.After(relayCloseTimeout):
	}
	return sendMessages(stream, relay)
}

func toRelayResponse(up *operations.RelayMessage) *peerv1.RelayResponse {
	if up.Frame != nil {
		return &peerv1.RelayResponse{Response: &peerv1.RelayResponse_Frame{Frame: up.Frame}}
	}
	return &peerv1.RelayResponse{Response: &peerv1.RelayResponse_Returned{Returned: up.ReturnedOperationID}}
}

// receiveFrames passes the peer's frames to the relay until the stream ends.
func receiveFrames(stream grpc.BidiStreamingServer[peerv1.RelayRequest, peerv1.RelayResponse],
	relay *operations.Relay) error {
	for {
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		if frame := request.GetFrame(); frame != nil {
			if err := relay.HandleFrame(frame); err != nil {
				return err
			}
		}
	}
}

func toStatusError(err error) error {
	switch {
	case errors.Is(err, operations.ErrNoSession):
		return status.Error(codes.NotFound, err.Error())
	case errors.Is(err, operations.ErrSlowPeer):
		return status.Error(codes.ResourceExhausted, err.Error())
	}
	return err
}
