package bridge

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts/catalog"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/proto/link"
)

// buildGroups creates the circuit breaker, the group definitions and the group runner.
func (b *Bridge) buildGroups() {
	b.circuitBreaker = registry.NewCircuitBreaker(b.store, b.circuitBreakerPercent, b.metricsRegistry, b.log)
	b.groupRegistry = registry.New(b.store, b.policies.Groups, config.ParseGroup, func() {
		b.accountRegistry.NotifyChanged()
		b.sessionService.ReevaluateRejectedAccounts() // A deleted group frees its name.
	}, b.log)
	b.groupRegistry.CheckBuiltInName = b.accountRegistry.BuiltIn().CheckGroup
	b.groups = b.newGroups()
}

// circuitBreakerPercent disables the circuit breaker, and so its periodic query, while there is no group to block.
func (b *Bridge) circuitBreakerPercent() int {
	if len(b.groupRegistry.Specs()) == 0 {
		return 0
	}
	return b.policies.CircuitBreakerPercent()
}

// cachedGroups calls the registry of groups, which may be created after its callers.
func (b *Bridge) cachedGroups() []groupspec.Spec { return b.groupRegistry.Specs() }

// loadGroups returns the definitions of all groups, including those that another bridge has just stored.
func (b *Bridge) loadGroups(ctx context.Context) ([]groupspec.Spec, error) {
	if err := b.groupRegistry.Refresh(ctx); err != nil {
		return nil, err
	}
	return b.groupRegistry.Specs(), nil
}

// newGroups creates the component that presents groups to Clouddriver as accounts and runs their rollouts.
func (b *Bridge) newGroups() *group.Groups {
	return group.New(group.Options{
		Directory: &registry.Directory{
			Accounts: catalog.New(b.accountRegistry, b.policies.CachePolicy, b.dynamicAccounts),
			Specs:    b.groupRegistry.Specs,
			IsBuiltInName: func(name string) bool {
				return b.accountRegistry.BuiltIn().IsContested(store.ReservationKey{Name: name, IsGroup: true})
			},
		},
		Members: member.PoolOptions{
			Runner: b.countingRunner,
			AgentProcessIDs: func(account string) (processes []string) {
				for _, s := range slices.Concat(b.directory.LocalSessions(account),
					b.directory.RemoteSessions(account)) {
					processes = append(processes, s.InstanceID)
				}
				slices.Sort(processes)
				return slices.Compact(processes)
			},
			AgentCapabilities: func(account string) (levels []link.Capability) {
				for _, s := range slices.Concat(b.directory.LocalSessions(account),
					b.directory.RemoteSessions(account)) {
					levels = append(levels, link.Capability(s.Capability))
				}
				return levels
			},
			MaxOperations: b.maxOperations,
		},
		Breaker: b.circuitBreaker,
		Cache: groupCache{Writer: b.cache, registry: b.accountRegistry, polling: b.cfg.Cache.IsPolling(),
			kindStatus: func(account string) (synced, pending []string) {
				return b.sessionService.KindStatus(account)
			}},
		Journal:        b.store,
		TaskLeases:     b.store,
		History:        b.store,
		Audit:          b.store,
		DesiredState:   b.store,
		DescribeFreeze: b.freezes.DescribeFreeze,
		Encrypter:      b.keyring,
		Prefetcher:     b.prefetcher,
		HealthPolicy:   b.policies.Health,
		BridgeName:     b.cfg.Name,
		Metrics:        b.metricsRegistry,
		Log:            b.log,
	})
}
