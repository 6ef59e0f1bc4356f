package peer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// ResyncFunc resyncs an account if this bridge caches it. Otherwise it returns a nil response and no error.
type ResyncFunc func(ctx context.Context, account, kind string) (*adminv1.ResyncAccountResponse, error)

// Resync implements peerv1.PeerServiceServer. It never forwards the request to a third bridge.
func (s *Server) Resync(ctx context.Context, request *peerv1.ResyncRequest) (*peerv1.ResyncResponse, error) {
	result, err := s.resync(ctx, request.GetAccount(), request.GetKind())
	if err != nil {
		return nil, status.Error(codes.FailedPrecondition, err.Error())
	}
	return &peerv1.ResyncResponse{Result: result}, nil
}

// Resync resyncs an account on the first of the named bridges that caches it. If none does, it returns a nil response,
// with an error for each bridge that could not be asked.
func (c *Client) Resync(ctx context.Context, bridges []string, account,
	kind string) (*adminv1.ResyncAccountResponse, error) {
	var errs []error
	for _, b := range c.opts.Directory.OtherBridges() {
		if !slices.Contains(bridges, b.Name) {
			continue
		}
		result, err := c.resyncOn(ctx, endpoint{b.Name, b.Address}, account, kind)
		switch message := status.Convert(err).Message(); {
		case result != nil:
			return result, nil
		case err == nil:
		case status.Code(err) == codes.FailedPrecondition:
			return nil, errors.New(message)
		default:
			errs = append(errs, fmt.Errorf("cannot resync through bridge %s: %s; select that bridge with --bridge",
				b.Name, message))
		}
	}
	return nil, errors.Join(errs...)
}

func (c *Client) resyncOn(ctx context.Context, p endpoint, account, kind string) (*adminv1.ResyncAccountResponse,
	error) {
	if p.address == "" {
		return nil, errors.New("it has no address for other bridges")
	}
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	response, err := peerv1.NewPeerServiceClient(connection).Resync(ctx,
		&peerv1.ResyncRequest{Account: account, Kind: kind})
	return response.GetResult(), err
}
