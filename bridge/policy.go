package bridge

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/accounts"
	"github.com/fairlead/fairlead/bridge/internal/config"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/groupspec"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// policies are the parts of the configuration that are followed while the bridge runs.
type policies struct {
	cache    config.Cache
	accounts config.AccountPolicies
	groups   []groupspec.Spec
	// groupBrake is the percentage of accounts that may fail before groups stop.
	groupBrake int
}

func policiesOf(c *config.Config) *policies {
	return &policies{
		cache:      config.Cache{Policies: c.Cache.Policies},
		accounts:   c.Accounts.Policies,
		groups:     slices.Clone(c.Accounts.Groups),
		groupBrake: c.Accounts.GroupBrake,
	}
}

// of is what they say about an account.
func (p *policies) of(account string) accounts.Policy {
	policy := cachePolicyOf(&p.cache, account)
	policy.Settings = &linkv1.AccountSettings{}
	if s := p.accounts.Of(account, glob.Match); s != nil {
		policy.Settings = &linkv1.AccountSettings{
			LogLevel:         s.LogLevel,
			RequestRate:      s.Limits.RequestsPerSecond,
			RequestBurst:     s.Limits.RequestBurst,
			RequestsAtOnce:   s.Limits.RequestsAtOnce,
			OperationsAtOnce: s.Limits.OperationsAtOnce,
			InventoryRate:    s.Limits.InventoryRequestsPerSecond,
			InventoryBurst:   s.Limits.InventoryRequestBurst,
		}
	}
	return policy
}

func cachePolicyOf(c *config.Cache, account string) accounts.Policy {
	policy := accounts.Policy{Cache: &linkv1.CachePolicy{}}
	p := c.Policy(account, glob.Match)
	if p == nil {
		return policy
	}
	policy.Cache.Kinds, policy.Cache.OmitKinds = p.Kinds, p.OmitKinds
	policy.Cache.All, policy.Cache.OnlySpinnakerManaged = p.All, p.OnlySpinnakerManaged
	for _, l := range p.CachingPolicies {
		policy.Cache.CachingPolicies = append(policy.Cache.CachingPolicies,
			&linkv1.CachingPolicy{KubernetesKind: l.KubernetesKind, MaxEntriesPerAgent: l.MaxEntriesPerAgent})
	}
	for _, r := range p.CustomResources {
		policy.CustomResources = append(policy.CustomResources, &linkv1.CustomResource{
			KubernetesKind: r.KubernetesKind,
			SpinnakerKind:  r.SpinnakerKind,
			DeployPriority: r.DeployPriority,
			Versioned:      r.Versioned,
			Namespaced:     r.Namespaced,
		})
	}
	return policy
}
