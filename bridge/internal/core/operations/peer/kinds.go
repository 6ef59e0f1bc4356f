package peer

import (
	"context"
	"slices"
	"sync"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// maxAccountsPerKindsRequest limits the accounts in one Kinds request. The limit keeps the response within one frame,
// even with hundreds of kinds for each account.
const maxAccountsPerKindsRequest = 100

// KindStatusFunc returns the cache status of an account on this bridge. live lists the kinds whose rows match the
// cluster. pending lists the kinds whose rows differ or have not been compared yet.
type KindStatusFunc func(account string) (live, pending []string)

// Kinds implements peerv1.PeerServiceServer. It returns the synced and pending kinds of each requested account that
// this bridge caches.
func (s *Server) Kinds(_ context.Context, request *peerv1.KindsRequest) (*peerv1.KindsResponse, error) {
	response := &peerv1.KindsResponse{}
	for _, account := range request.GetAccounts() {
		if live, pending := s.kindStatus(account); len(live)+len(pending) > 0 {
			response.Accounts = append(response.Accounts,
				&peerv1.AccountKinds{Account: account, Live: live, Pending: pending})
		}
	}
	return response, nil
}

// Kinds queries every other bridge for the cache status of the accounts. It calls yield sequentially for each account
// that another bridge caches. Accounts on a bridge that does not respond are omitted.
func (c *Client) Kinds(ctx context.Context, accounts []string, yield func(account string, live, pending []string)) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	others := c.opts.Directory.OtherBridges()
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
