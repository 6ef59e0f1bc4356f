package core

import (
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/healthcheck"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
)

// buildOperations creates the components that route operations to sessions on this bridge and on other bridges.
func (c *Core) buildOperations() error {
	c.History = operations.NewHistory(c.Store, c.Config.Name, c.Config.Operations.Retention, c.Log)
	c.History.OnOutcome = c.Registry.ObserveOutcome
	c.Modes = operations.NewModes(c.Store, c.Config.Operations.Mode)
	c.Freezes = operations.NewFreezes(c.Store)
	router, err := operations.New(operations.Config{
		AgentWaitTimeout: c.Config.Operations.AgentWaitTimeout,
		Accounts:         c.Registry,
		History:          c.History,
		IsDistributed:    c.Modes.IsDistributed,
		CheckFreeze:      c.Freezes.Check,
		Metrics:          c.Metrics,
		Log:              c.Log,
	})
	if err != nil {
		return err
	}
	c.Runner = &operations.CountingRunner{Router: router}
	c.Peers = peer.NewClient(peer.Options{
		Router:     router,
		Directory:  c.Directory,
		TLSConfig:  c.Trust.PeerClientTLS,
		PeerName:   identity.PeerName,
		BridgeName: c.Config.Name,
		Log:        c.Log,
	})
	c.prefetcher = prefetch.New(prefetch.Options{
		Runner:        c.Runner,
		History:       c.Store,
		WriteVersion:  c.Peers.WriteVersion,
		MaxOperations: c.MaxOperations,
	})
	c.HealthChecker = healthcheck.New(healthcheck.Options{
		Runner:        c.Runner,
		Policy:        c.Policies.Health,
		MaxOperations: c.MaxOperations,
		Prefetcher:    c.prefetcher,
		Metrics:       c.Metrics,
	})
	return nil
}

// MaxOperations returns an account's limit of concurrent operations, or 0 for the agent's default.
func (c *Core) MaxOperations(account string) uint32 {
	return c.Policies.ForAccount(account).Settings.GetOperationsAtOnce()
}
