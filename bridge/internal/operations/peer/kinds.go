package peer

import (
	"context"
	"slices"
	"sync"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// kindsAtOnce is how many accounts one call asks for: with hundreds of kinds each, the answer fits a frame.
const maxAccountsPerKindsRequest = 100

// Kinds tells which kinds of an account agree with its cluster at this bridge, and which do not yet.
type KindsFunc func(account string) (live, pending []string)

// Kinds implements the service.
func (s *Server) Kinds(_ context.Context, request *peerv1.KindsRequest) (*peerv1.KindsResponse, error) {
	response := &peerv1.KindsResponse{}
	for _, account := range request.GetAccounts() {
		if live, pending := s.kinds(account); len(live)+len(pending) > 0 {
			response.Accounts = append(response.Accounts,
				&peerv1.AccountKinds{Account: account, Live: live, Pending: pending})
		}
	}
	return response, nil
}

// Kinds asks every other bridge how far the cache of some accounts is, and calls found for each account that one of
// them caches, one call at a time. The accounts of a bridge that does not answer are left out.
func (c *Client) Kinds(ctx context.Context, accounts []string, yield func(account string, live, pending []string)) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	others := c.opts.Directory.Others()
	responses := make([][]*peerv1.AccountKinds, len(others))
	var wg sync.WaitGroup
	for i, b := range others {
		if b.Address == "" {
			continue
		}
		wg.Go(func() {
			var err error
			if responses[i], err = c.queryKinds(ctx, endpoint{b.Name, b.Address}, accounts); err != nil {
				c.opts.Log.Debug("failed to get the cache status of a peer bridge", "bridge", b.Name, "address", b.Address,
					"error", err)
			}
		})
	}
	wg.Wait()
	for _, a := range slices.Concat(responses...) {
		yield(a.GetAccount(), a.GetLive(), a.GetPending())
	}
}

func (c *Client) queryKinds(ctx context.Context, p endpoint, accounts []string) (list []*peerv1.AccountKinds,
	err error) {
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	for batch := range slices.Chunk(accounts, maxAccountsPerKindsRequest) {
		resp, err := peerv1.NewPeerServiceClient(connection).Kinds(ctx, &peerv1.KindsRequest{Accounts: batch})
		if err != nil {
			return list, err
		}
		list = append(list, resp.GetAccounts()...)
	}
	return list, nil
}
