package inspect

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// PeerServer gives other bridges access to this bridge's plugin.
type PeerServer struct {
	peerv1.UnimplementedInspectionServiceServer

	Queue *Queue
}

// Run implements peerv1.InspectionServiceServer.
func (s *PeerServer) Run(ctx context.Context, inspection *clouddriverv1.Inspection,
) (*clouddriverv1.InspectionResult, error) {
	result, err := s.Queue.Run(ctx, inspection)
	if errors.Is(err, ErrNoPlugin) {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return result, err
}

// Complete implements peerv1.InspectionServiceServer.
func (s *PeerServer) Complete(_ context.Context, result *clouddriverv1.InspectionResult,
) (*clouddriverv1.ReportInspectionResponse, error) {
	s.Queue.Complete(result)
	return &clouddriverv1.ReportInspectionResponse{}, nil
}

// PeerClient reaches the queues of the other bridges.
type PeerClient struct {
	OtherBridges func() []store.Bridge
	// Connect returns a connection to another bridge. The caller must call release once.
	Connect func(store.Bridge) (connection *grpc.ClientConn, release func(), err error)
	Log     *slog.Logger
}

// RunInspection runs an inspection on the first other bridge that has a plugin.
func (c *PeerClient) RunInspection(ctx context.Context, inspection *clouddriverv1.Inspection,
) (*clouddriverv1.InspectionResult, error) {
	notFound := ErrNoPlugin
	for _, b := range c.OtherBridges() {
		result, err := c.runInspectionOn(ctx, b, inspection)
		message := status.Convert(err).Message()
		switch status.Code(err) {
		case codes.OK:
			return result, nil
		case codes.FailedPrecondition, codes.Unimplemented:
			continue
		case codes.Unavailable:
			notFound = fmt.Errorf("%w, and bridge %s is unreachable: %s", ErrNoPlugin, b.Name, message)
		default:
			return nil, fmt.Errorf("bridge %s: %s", b.Name, message)
		}
	}
	return nil, notFound
}

func (c *PeerClient) runInspectionOn(ctx context.Context, b store.Bridge, inspection *clouddriverv1.Inspection,
) (*clouddriverv1.InspectionResult, error) {
	client, release, err := c.connect(b)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	defer release()
	return client.Run(ctx, inspection)
}

// CompleteInspection offers a result to every other bridge. If that fails, the inspection times out.
func (c *PeerClient) CompleteInspection(ctx context.Context, result *clouddriverv1.InspectionResult) {
	var wg sync.WaitGroup
	for _, b := range c.OtherBridges() {
		wg.Go(func() {
			client, release, err := c.connect(b)
			if err == nil {
				defer release()
				_, err = client.Complete(ctx, result)
			}
			if err != nil {
				c.Log.Debug("failed to forward the result of an inspection", "bridge", b.Name, "error", err)
			}
		})
	}
	wg.Wait()
}

func (c *PeerClient) connect(b store.Bridge) (peerv1.InspectionServiceClient, func(), error) {
	if b.Address == "" {
		return nil, nil, errors.New("it has no address for other bridges")
	}
	connection, release, err := c.Connect(b)
	if err != nil {
		return nil, nil, err
	}
	return peerv1.NewInspectionServiceClient(connection), release, nil
}
