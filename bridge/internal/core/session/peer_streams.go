package session

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// acceptedMetadataKey is the response header with which the session's bridge confirms the secret of a relayed stream.
const acceptedMetadataKey = "fairlead-accepted"

// RegisterPeer registers the services that accept relayed streams and handover checks. The server must admit only other
// bridges.
func (s *Service) RegisterPeer(server grpc.ServiceRegistrar) {
	peerv1.RegisterStreamServiceServer(server, peerStreamServer{service: s})
	s.HandoverChecks.Register(server)
}

// peerStreamServer implements fairlead.peer.v1.StreamService, which accepts the streams that other bridges relay. It
// never relays a stream further, so streams cannot loop. It does not count or log rejections. The relaying bridge does
// that, because only that bridge has the agent's address.
type peerStreamServer struct {
	peerv1.UnimplementedStreamServiceServer

	service *Service
}

// Inventory implements peerv1.StreamServiceServer.
func (p peerStreamServer) Inventory(stream peerv1.StreamService_InventoryServer) error {
	return serveRelayed(p.service, stream, inventoryStream())
}

// Operations implements peerv1.StreamServiceServer.
func (p peerStreamServer) Operations(stream peerv1.StreamService_OperationsServer) error {
	return serveRelayed(p.service, stream, operationsStream())
}

// Drain implements peerv1.StreamServiceServer.
func (p peerStreamServer) Drain(ctx context.Context, _ *peerv1.DrainRequest) (*peerv1.DrainResponse, error) {
	secret := metadataValue(ctx, secretMetadataKey)
	p.service.mu.Lock()
	sess := p.service.sessionsBySecret[secret]
	p.service.mu.Unlock()
	if sess == nil {
		return nil, errNoSession
	}
	sess.Drain(nil, "a bridge that relays the agent's streams is shutting down")
	return &peerv1.DrainResponse{}, nil
}

func serveRelayed[Up, Down any](s *Service, stream grpc.BidiStreamingServer[Up, Down],
	kind streamKind[Up, Down]) error {
	sess, err := s.bindStream(metadataValue(stream.Context(), secretMetadataKey), kind.openFlag)
	if err != nil {
		return err
	}
	defer s.streamWG.Done()
	if err := stream.SendHeader(metadata.Pairs(acceptedMetadataKey, "true")); err != nil {
		sess.cancel() // End the session, because the agent cannot open this stream again.
		return err
	}
	return runStream(func() (streamLoop, error) { return kind.open(sess, stream), nil })
}
