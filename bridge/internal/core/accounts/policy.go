package accounts

import (
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Policy is the part of the bridge configuration that applies to one account.
type Policy struct {
	// Settings are sent to the agent and control how it serves the account.
	Settings *linkv1.AccountSettings
	// Cache is sent to the agent and controls what it caches.
	Cache *linkv1.CachePolicy
	// CustomResources are added to those that the agent declares. The agent's entry takes precedence for the same kind.
	CustomResources []*linkv1.CustomResource
	// ReplaceAfter binds the account to its agent's key, until the account has been disconnected for this long. Zero
	// leaves only the cluster binding.
	ReplaceAfter time.Duration
	// RemoveAfter overrides Options.DisconnectedRetention, unless it is nil.
	RemoveAfter *time.Duration
}

func (r *Registry) policyFor(account string) Policy {
	if r.opts.PolicyFor == nil {
		return Policy{}
	}
	return r.opts.PolicyFor(account)
}

// CoversReplaceableAccounts reports whether one of an identity's patterns falls under a policy with ReplaceAfter. The
// agents of different clusters share such an identity. A wider pattern, such as "*", does not count.
func (r *Registry) CoversReplaceableAccounts(patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool { return r.policyFor(pattern).ReplaceAfter > 0 })
}

// CoversOnlyReplaceableAccounts is like CoversReplaceableAccounts, but every pattern must fall under such a policy.
func (r *Registry) CoversOnlyReplaceableAccounts(patterns []string) bool {
	isUnbound := func(pattern string) bool { return r.policyFor(pattern).ReplaceAfter == 0 }
	return len(patterns) > 0 && !slices.ContainsFunc(patterns, isUnbound)
}

// ApplyPolicy returns a declaration with the settings that the bridge configuration adds to it.
func (r *Registry) ApplyPolicy(d *linkv1.Account) *linkv1.Account {
	return r.policyFor(d.GetName()).applyTo(d)
}

// applyTo returns d merged with the policy, so that Clouddriver and all other readers of the registry see the same
// account. The agent's own settings take precedence.
func (p Policy) applyTo(d *linkv1.Account) *linkv1.Account {
	if len(p.CustomResources) == 0 && !p.Cache.GetOnlySpinnakerManaged() && len(p.Cache.GetCachingPolicies()) == 0 {
		return d
	}
	d = proto.CloneOf(d)
	d.OnlySpinnakerManaged = d.GetOnlySpinnakerManaged() || p.Cache.GetOnlySpinnakerManaged()
	for _, c := range p.CustomResources {
		if !slices.ContainsFunc(d.GetCustomResources(), func(declared *linkv1.CustomResource) bool {
			return strings.EqualFold(declared.GetKubernetesKind(), c.GetKubernetesKind())
		}) {
			d.CustomResources = append(d.CustomResources, c)
		}
	}
	for _, c := range p.Cache.GetCachingPolicies() {
		if !slices.ContainsFunc(d.GetCachingPolicies(), func(declared *linkv1.CachingPolicy) bool {
			return strings.EqualFold(declared.GetKubernetesKind(), c.GetKubernetesKind())
		}) {
			d.CachingPolicies = append(d.CachingPolicies, c)
		}
	}
	return d
}

// agentCachePolicy returns the cache policy that agents receive. It tells them which IDs the database can store. In
// polling mode, it omits the only kind that it selects, because an empty policy selects the default kinds. Agents of
// all releases then watch nothing.
func (r *Registry) agentCachePolicy(policy *linkv1.CachePolicy) *linkv1.CachePolicy {
	if r.opts.Polling {
		return &linkv1.CachePolicy{Kinds: []string{"pod"}, OmitKinds: []string{"pod"}}
	}
	if r.opts.Store == nil || r.opts.Store.Dialect() != cats.PostgreSQL {
		return policy
	}
	result := &linkv1.CachePolicy{Postgresql: true}
	proto.Merge(result, policy)
	return result
}
