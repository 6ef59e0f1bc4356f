package bridge

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/admin/api/deckapi"
	"github.com/fairlead/fairlead/bridge/internal/core"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/pluginapi"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
)

// groupPart holds the components that serve groups.
type groupPart struct {
	*group.Groups

	definitions *registry.Registry
}

// groupDefinitions implements core.GroupDefinitions.
type groupDefinitions struct {
	*registry.Registry

	names registry.NameIndex
}

func (d groupDefinitions) FindName(ctx context.Context, name string) (string, error) {
	return d.names.FindGroupName(ctx, name)
}

// attachGroups creates the components that serve groups, and attaches them to the core.
func attachGroups(c *core.Core) groupPart {
	definitions := registry.New(c.Store, c.Policies.Groups, config.ParseGroup, func() {
		c.Sessions.RecheckVerdicts()
		c.Registry.NotifyChanged()
	}, c.Log)
	definitions.CheckBuiltInName = c.Registry.BuiltIn().CheckGroup
	names := registry.NameIndex{Store: c.Store, ConfiguredSpecs: c.Policies.Groups}
	breaker := newCircuitBreaker(c, definitions)
	groups := newGroups(c, definitions, breaker)

	c.AttachGroups(groupDefinitions{definitions, names}, groups, &pluginapi.Handler{
		Server:     c.Plugin,
		Rollouts:   groups,
		TaskLeases: groups.Supervisor.TaskLeases,
		DeckViews:  newDeckViews(c, groups),
	})
	c.AddTasks(core.UntilStopped, c.RefreshTask("groups", definitions.Refresh), breaker.Run,
		groups.Supervisor.RunCleanup, groups.Reverter.Run, groups.Syncer.Jobs.Run)
	c.AddTasks(core.UntilDrain, groups.AutoSyncer.Run)
	return groupPart{Groups: groups, definitions: definitions}
}

// newCircuitBreaker creates the circuit breaker. It is disabled, and so is its periodic query, while there is no group
// to block.
func newCircuitBreaker(c *core.Core, definitions *registry.Registry) *registry.CircuitBreaker {
	percent := func() int {
		if len(definitions.Specs()) == 0 {
			return 0
		}
		return c.Policies.CircuitBreakerPercent()
	}
	return registry.NewCircuitBreaker(c.Store, percent, c.Metrics, c.Log)
}

// newDeckViews creates the views that the Deck plugin shows.
func newDeckViews(c *core.Core, groups *group.Groups) *deckapi.Views {
	behind := &deckapi.BehindIndex{Monitor: groups.Monitor, DesiredState: groups.Desired}
	return &deckapi.Views{
		Groups:     groups.Directory,
		Rollouts:   groups.Statuses,
		Accounts:   c.Registry,
		FindFreeze: c.Freezes.Lookup,
		RolloutURL: c.Config.Admin.RolloutURL,
		ListMissed: behind.List,
	}
}

// newGroups creates the component that presents groups to Clouddriver as accounts and runs their rollouts.
func newGroups(c *core.Core, definitions *registry.Registry, breaker *registry.CircuitBreaker) *group.Groups {
	sessionsOf := func(account string) []*store.Agent {
		return slices.Concat(c.Directory.LocalSessions(account), c.Directory.RemoteSessions(account))
	}
	return group.New(group.Options{
		Directory: &registry.Directory{
			Accounts: c.Dispatcher.Accounts,
			Specs:    definitions.Specs,
			Owners:   c.Trust.AgentAuthenticator(),
			IsBuiltInName: func(name string) bool {
				return c.Registry.BuiltIn().IsContested(store.ReservationKey{Name: name, IsGroup: true})
			},
		},
		Members: member.PoolOptions{
			Runner: c.Runner,
			AgentProcessIDs: func(account string) (processes []string) {
				for _, s := range sessionsOf(account) {
					processes = append(processes, s.InstanceID)
				}
				slices.Sort(processes)
				return slices.Compact(processes)
			},
			MaxOperations: c.MaxOperations,
		},
		Breaker: breaker,
		Cache: groupCache{Writer: c.Cache, registry: c.Registry, polling: c.Config.Cache.IsPolling(),
			kindStatus: c.Sessions.KindStatus},
		Journal:        c.Store,
		TaskLeases:     c.Store,
		History:        c.Store,
		Audit:          c.Store,
		DesiredState:   c.Store,
		DescribeFreeze: c.Freezes.DescribeFreeze,
		Encrypter:      c.Keyring,
		Checker:        c.HealthChecker,
		RolloutURL:     c.Config.Admin.RolloutURL,
		HealthPolicy:   c.Policies.Health,
		BridgeName:     c.Config.Name,
		Metrics:        c.Metrics,
		Log:            c.Log,
	})
}
