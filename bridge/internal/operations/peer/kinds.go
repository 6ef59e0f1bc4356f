package peer

import (
	"context"
	"slices"
	"sync"

	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// kindsAtOnce is how many accounts one call asks for: with hundreds of kinds each, the answer fits a frame.
const kindsAtOnce = 100

// Kinds tells which kinds of an account agree with its cluster at this bridge, and which do not yet.
type Kinds func(account string) (live, pending []string)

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
func (c *Client) Kinds(ctx context.Context, accounts []string, found func(account string, live, pending []string)) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	others := c.o.Directory.Others()
	answers := make([][]*peerv1.AccountKinds, len(others))
	var all sync.WaitGroup
	for i, b := range others {
		if b.Address == "" {
			continue
		}
		all.Go(func() {
			var err error
			if answers[i], err = c.kindsAt(ctx, endpoint{b.Name, b.Address}, accounts); err != nil {
				c.o.Log.Debug("failed to get the cache status of a peer bridge", "bridge", b.Name, "address", b.Address,
					"error", err)
			}
		})
	}
	all.Wait()
	for _, a := range slices.Concat(answers...) {
		found(a.GetAccount(), a.GetLive(), a.GetPending())
	}
}

func (c *Client) kindsAt(ctx context.Context, p endpoint, accounts []string) (list []*peerv1.AccountKinds, err error) {
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	for some := range slices.Chunk(accounts, kindsAtOnce) {
		answer, err := peerv1.NewPeerServiceClient(connection).Kinds(ctx, &peerv1.KindsRequest{Accounts: some})
		if err != nil {
			return list, err
		}
		list = append(list, answer.GetAccounts()...)
	}
	return list, nil
}
