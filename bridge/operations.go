package bridge

import (
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/peer"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/prefetch"
	"github.com/fairlead/fairlead/bridge/internal/migrate/inspect"
)

// buildOperations creates the components that route operations to sessions on this bridge and on other bridges.
func (b *Bridge) buildOperations() error {
	b.operationHistory = operations.NewHistory(b.store, b.cfg.Name, b.cfg.Operations.Retention, b.log)
	b.operationHistory.OnOutcome = b.accountRegistry.ObserveOutcome
	b.operationModes = operations.NewModes(b.store, b.cfg.Operations.Mode)
	b.freezes = operations.NewFreezes(b.store)
	router, err := operations.New(operations.Config{
		AgentWaitTimeout: b.cfg.Operations.AbsentWait,
		Accounts:         b.accountRegistry,
		History:          b.operationHistory,
		IsDistributed:    b.operationModes.IsDistributed,
		CheckFreeze:      b.freezes.Check,
		Metrics:          b.metricsRegistry,
		Log:              b.log,
	})
	if err != nil {
		return err
	}
	b.countingRunner = &operations.CountingRunner{Router: router}
	b.peerClient = peer.NewClient(peer.Options{
		Router:     router,
		Directory:  b.directory,
		TLSConfig:  b.trustManager.PeerClientTLS,
		PeerName:   identity.PeerName,
		BridgeName: b.cfg.Name,
		Log:        b.log,
	})
	b.prefetcher = prefetch.New(prefetch.Options{
		Runner:        b.countingRunner,
		History:       b.store,
		WriteVersion:  b.peerClient.WriteVersion,
		MaxOperations: b.maxOperations,
	})
	b.inspections = &inspect.Dispatcher{Local: inspect.NewQueue(), Peers: b.peerClient}
	b.inspector = inspect.New(b.inspections)
	return nil
}

// maxOperations returns an account's limit of concurrent operations, or 0 for the agent's default.
func (b *Bridge) maxOperations(account string) uint32 {
	return b.policies.ForAccount(account).Settings.GetOperationsAtOnce()
}
