package peer

import (
	"context"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// This file finds sessions by querying the other bridges directly. If an agent moves to another bridge while the
// database is unavailable, only that bridge has the new session.

// queryPeers queries every other bridge for its sessions that serve the accounts. For a bridge that does not respond,
// it uses the last known sessions.
func (c *Client) queryPeers(ctx context.Context, accounts []string) (found []store.Agent) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	responded := map[string]bool{}
	for _, b := range c.opts.Directory.OtherBridges() {
		if b.Address == "" {
			continue
		}
		wg.Go(func() {
			sessions, err := c.queryPeer(ctx, endpoint{b.Name, b.Address}, accounts)
			if err != nil {
				c.opts.Log.Debug("failed to list the agents of a peer bridge", "bridge", b.Name, "address", b.Address,
					"error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			responded[b.Name] = true
			found = append(found, sessions...)
		})
	}
	wg.Wait()
	for _, account := range accounts {
		for _, cached := range c.opts.Directory.RemoteSessions(account) {
			if !responded[cached.BridgeName] {
				s := *cached
				s.Accounts = []string{account}
				found = append(found, s)
			}
		}
	}
	return found
}

func (c *Client) queryPeer(ctx context.Context, p endpoint, accounts []string) ([]store.Agent, error) {
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	resp, err := peerv1.NewPeerServiceClient(connection).Serving(ctx, &peerv1.ServingRequest{Accounts: accounts})
	if err != nil {
		return nil, err
	}
	list := make([]store.Agent, 0, len(resp.GetSessions()))
	for _, s := range resp.GetSessions() {
		list = append(list, store.Agent{
			SessionID:     s.GetSession(),
			BridgeName:    p.bridgeName,
			BridgeAddress: p.address,
			Accounts:      []string{s.GetAccount()},
		})
	}
	return list, nil
}
