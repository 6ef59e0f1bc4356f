package accounts

import (
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Policy is the part of the bridge configuration that applies to one account.
type Policy = decision.Policy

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

// CachePolicy returns the caching policy of an account, and reports whether Clouddriver polls the account instead.
func (r *Registry) CachePolicy(account string) (policy *linkv1.CachePolicy, isPolled bool) {
	return r.policyFor(account).Cache, r.opts.Polling
}

// ApplyPolicy returns a declaration with the settings that the stored account has inherited, and those that the bridge
// configuration adds to it.
func (r *Registry) ApplyPolicy(d *linkv1.Account) *linkv1.Account {
	return decision.Complete(d, r.Declaration(d.GetName()).GetInherited(), r.policyFor(d.GetName()))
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
