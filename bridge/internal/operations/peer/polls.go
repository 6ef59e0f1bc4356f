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

// Polls returns the poll reports of the other bridges. It omits bridges that do not respond.
func (c *Client) Polls(ctx context.Context) (reports []*peerv1.PollsResponse) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, b := range c.opts.Directory.OtherBridges() {
		if b.Address == "" {
			continue
		}
		wg.Go(func() {
			report, err := c.queryPolls(ctx, endpoint{b.Name, b.Address})
			if err != nil {
				c.opts.Log.Debug("failed to get the polls of a peer bridge", "bridge", b.Name, "address", b.Address,
					"error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			reports = append(reports, report)
		})
	}
	wg.Wait()
	return reports
}

func (c *Client) queryPolls(ctx context.Context, p endpoint) (*peerv1.PollsResponse, error) {
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	return peerv1.NewPeerServiceClient(connection).Polls(ctx, &peerv1.PollsRequest{})
}
