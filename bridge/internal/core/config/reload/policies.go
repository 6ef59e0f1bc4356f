// Package reload applies changes of the configuration file to a running bridge.
//
// Only Policies and the identity rules of agents change at run time. An invalid file changes nothing. All other
// settings require a restart.
package reload

import (
	"reflect"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/readiness"
	"github.com/fairlead/fairlead/internal/glob"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Policies holds the settings that take effect without a restart. It is safe for concurrent use.
type Policies struct{ current atomic.Pointer[policySet] }

// NewPolicies returns the policies of a configuration.
func NewPolicies(cfg *config.Config) *Policies {
	p := &Policies{}
	p.current.Store(newPolicySet(cfg))
	return p
}

// ForAccount returns the policy for an account.
func (p *Policies) ForAccount(name string) accounts.Policy { return p.current.Load().forAccount(name) }

// CachePolicy returns ForAccount(name).Cache, or nil if no cache policy matches. In that case, it allocates nothing.
func (p *Policies) CachePolicy(name string) *linkv1.CachePolicy {
	settings := &p.current.Load().cache
	if settings.Policy(name, glob.Match) == nil {
		return nil
	}
	return cachePolicyFor(settings, name).Cache
}

// Health returns the current health settings of an account. The method value is a readiness.PolicyFunc.
func (p *Policies) Health(account string) readiness.Policy {
	return p.current.Load().healthPolicy(account)
}

// Groups returns the groups that the configuration defines.
func (p *Policies) Groups() []groupspec.Spec { return p.current.Load().groups }

// CircuitBreakerPercent returns the percentage of accounts that may fail before group deployments stop.
func (p *Policies) CircuitBreakerPercent() int { return p.current.Load().circuitBreakerPercent }

// policySet holds the settings that are reloaded while the bridge runs.
type policySet struct {
	cache    config.Cache
	accounts config.AccountPolicies
	groups   []groupspec.Spec
	// circuitBreakerPercent is the percentage of accounts that may fail before group deployments stop.
	circuitBreakerPercent int
	failAfter             time.Duration
	healthRules           *readiness.Rules
}

func newPolicySet(c *config.Config) *policySet {
	return &policySet{
		cache:                 config.Cache{Policies: c.Cache.Policies},
		accounts:              c.Accounts.Policies,
		groups:                c.Accounts.Groups,
		circuitBreakerPercent: c.Accounts.CircuitBreakerPercent,
		failAfter:             c.Health.FailAfter,
		healthRules:           readiness.NewRules(c.Health.Rules...),
	}
}

// equal reports whether two sets have the same settings.
func (p *policySet) equal(other *policySet) bool {
	// Compiled expressions contain functions, which reflect.DeepEqual never considers equal.
	a, b := *p, *other
	a.healthRules, b.healthRules = nil, nil
	return reflect.DeepEqual(a, b) && p.healthRules.Equal(other.healthRules)
}

// healthPolicy returns the effective health settings of an account.
func (p *policySet) healthPolicy(account string) readiness.Policy {
	policy := readiness.Policy{FailAfter: p.failAfter, Rules: p.healthRules}
	if s := p.accounts.Of(account, glob.Match); s != nil {
		policy.MaxLogLines = s.Health.LogLines
		if s.Health.FailAfter != nil {
			policy.FailAfter, policy.FailAfterSettingName = *s.Health.FailAfter, "accounts.policies[].health.failAfter"
		}
	}
	return policy
}

// forAccount returns the effective policy of an account.
func (p *policySet) forAccount(account string) accounts.Policy {
	policy := cachePolicyFor(&p.cache, account)
	policy.Settings = &linkv1.AccountSettings{}
	policy.ReplaceAfter, policy.RemoveAfter = p.accounts.LifeCycleOf(account)
	if s := p.accounts.Of(account, glob.Match); s != nil {
		policy.Settings = &linkv1.AccountSettings{
			LogLevel:         s.LogLevel,
			RequestRate:      s.Limits.RequestsPerSecond,
			RequestBurst:     s.Limits.RequestBurst,
			RequestsAtOnce:   s.Limits.MaxConcurrentRequests,
			OperationsAtOnce: s.Limits.MaxConcurrentOperations,
			InventoryRate:    s.Limits.InventoryRequestsPerSecond,
			InventoryBurst:   s.Limits.InventoryRequestBurst,
		}
	}
	return policy
}

func cachePolicyFor(c *config.Cache, account string) accounts.Policy {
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
