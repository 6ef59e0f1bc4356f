package peer

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// InspectionServer gives other bridges access to this bridge's plugin.
type InspectionServer struct {
	peerv1.UnimplementedInspectionServiceServer

	Queue *inspect.Queue
}

// Run implements peerv1.InspectionServiceServer.
func (s *InspectionServer) Run(ctx context.Context, inspection *clouddriverv1.Inspection,
) (*clouddriverv1.InspectionResult, error) {
	result, err := s.Queue.Run(ctx, inspection)
	if errors.Is(err, inspect.ErrNoPlugin) {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return result, err
}

// Complete implements peerv1.InspectionServiceServer.
func (s *InspectionServer) Complete(_ context.Context, result *clouddriverv1.InspectionResult,
) (*clouddriverv1.ReportInspectionResponse, error) {
	s.Queue.Complete(result)
	return &clouddriverv1.ReportInspectionResponse{}, nil
}

// RunInspection runs an inspection on the first other bridge that has a plugin.
func (c *Client) RunInspection(ctx context.Context, inspection *clouddriverv1.Inspection,
) (*clouddriverv1.InspectionResult, error) {
	notFound := inspect.ErrNoPlugin
	for _, b := range c.opts.Directory.OtherBridges() {
		result, err := c.runInspectionOn(ctx, endpoint{b.Name, b.Address}, inspection)
		message := status.Convert(err).Message()
		switch status.Code(err) {
		case codes.OK:
			return result, nil
		case codes.FailedPrecondition, codes.Unimplemented:
			continue
		case codes.Unavailable:
			notFound = fmt.Errorf("%w, and bridge %s is unreachable: %s", inspect.ErrNoPlugin, b.Name, message)
		default:
			return nil, fmt.Errorf("bridge %s: %s", b.Name, message)
		}
	}
	return nil, notFound
}

func (c *Client) runInspectionOn(ctx context.Context, p endpoint, inspection *clouddriverv1.Inspection,
) (*clouddriverv1.InspectionResult, error) {
	client, release, err := c.connectForInspection(p)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	defer release()
	return client.Run(ctx, inspection)
}

// CompleteInspection offers a result to every other bridge. If that fails, the inspection times out.
func (c *Client) CompleteInspection(ctx context.Context, result *clouddriverv1.InspectionResult) {
	var wg sync.WaitGroup
	for _, b := range c.opts.Directory.OtherBridges() {
		wg.Go(func() {
			client, release, err := c.connectForInspection(endpoint{b.Name, b.Address})
			if err == nil {
				defer release()
				_, err = client.Complete(ctx, result)
			}
			if err != nil {
				c.opts.Log.Debug("failed to forward the result of an inspection", "bridge", b.Name, "error", err)
			}
		})
	}
	wg.Wait()
}

func (c *Client) connectForInspection(p endpoint) (peerv1.InspectionServiceClient, func(), error) {
	if p.address == "" {
		return nil, nil, errors.New("it has no address for other bridges")
	}
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, nil, err
	}
	return peerv1.NewInspectionServiceClient(connection), release, nil
}
