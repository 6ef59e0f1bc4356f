package peer

import (
	"context"
	"sync"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// PollReportFunc returns the report of Clouddriver's polls through this bridge.
type PollReportFunc func() *peerv1.PollsResponse

// Polls implements peerv1.PeerServiceServer.
func (s *Server) Polls(context.Context, *peerv1.PollsRequest) (*peerv1.PollsResponse, error) {
	return s.pollReport(), nil
}

// Polls returns the poll reports of the other bridges, and the sorted names of the bridges that did not respond.
func (c *Client) Polls(ctx context.Context) (reports []*peerv1.PollsResponse, unreachable []string) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	others := c.opts.Directory.OtherBridges()
	responses := make([]*peerv1.PollsResponse, len(others))
	var wg sync.WaitGroup
	for i, b := range others {
		if b.Address == "" {
			continue
		}
		wg.Go(func() {
			var err error
			if responses[i], err = c.queryPolls(ctx, endpoint{b.Name, b.Address}); err != nil {
				c.opts.Log.Debug("failed to get the polls of a peer bridge", "bridge", b.Name, "address", b.Address,
					"error", err)
			}
		})
	}
	wg.Wait()
	for i, response := range responses {
		if response == nil {
			unreachable = append(unreachable, others[i].Name)
		} else {
			reports = append(reports, response)
		}
	}
	return reports, unreachable
}

func (c *Client) queryPolls(ctx context.Context, p endpoint) (*peerv1.PollsResponse, error) {
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	return peerv1.NewPeerServiceClient(connection).Polls(ctx, &peerv1.PollsRequest{})
}
