package peer

import (
	"context"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/store"
	peerv1 "github.com/fairlead/fairlead/proto/gen/fairlead/peer/v1"
)

// This file finds sessions without the directory: agents move while the database is away, and only the bridges that
// have them know.

// ask asks every other bridge which of its sessions serve some accounts. Of one that does not answer, what was known
// last is taken.
func (c *Client) ask(ctx context.Context, accounts []string) (found []store.Agent) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	var mu sync.Mutex
	var all sync.WaitGroup
	answered := map[string]bool{}
	for _, b := range c.o.Directory.Others() {
		if b.Address == "" {
			continue
		}
		all.Go(func() {
			sessions, err := c.askOne(ctx, endpoint{b.Name, b.Address}, accounts)
			if err != nil {
				c.o.Log.Debug("failed to list the agents of a peer bridge", "bridge", b.Name, "address", b.Address,
					"error", err)
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answered[b.Name] = true
			found = append(found, sessions...)
		})
	}
	all.Wait()
	for _, account := range accounts {
		for _, known := range c.o.Directory.Elsewhere(account) {
			if !answered[known.Bridge] {
				s := *known
				s.Accounts = []string{account}
				found = append(found, s)
			}
		}
	}
	return found
}

func (c *Client) askOne(ctx context.Context, p endpoint, accounts []string) ([]store.Agent, error) {
	connection, release, err := c.connect(p)
	if err != nil {
		return nil, err
	}
	defer release()
	answer, err := peerv1.NewPeerServiceClient(connection).Serving(ctx, &peerv1.ServingRequest{Accounts: accounts})
	if err != nil {
		return nil, err
	}
	list := make([]store.Agent, 0, len(answer.GetSessions()))
	for _, s := range answer.GetSessions() {
		list = append(list, store.Agent{
			Session:  s.GetSession(),
			Bridge:   p.bridge,
			Address:  p.address,
			Accounts: []string{s.GetAccount()},
		})
	}
	return list, nil
}
