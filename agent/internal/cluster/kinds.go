package cluster

import (
	"slices"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"google.golang.org/protobuf/proto"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// SetCachePolicy sets the bridge's cache policy, which selects the kinds to cache. Changing the policy relists every
// kind.
//
// No kind is watched before the first call. Otherwise, the agent could write rows for a kind that the policy excludes,
// and would have to delete them again.
func (c *Cluster) SetCachePolicy(policy *linkv1.CachePolicy) {
	c.mu.Lock()
	same := c.policy != nil && proto.Equal(c.policy, policy)
	if !same {
		c.policy = policy
	}
	c.mu.Unlock()
	if same {
		return
	}
	wake.Notify(c.configChanged)
}

func (c *Cluster) cachePolicy() *linkv1.CachePolicy {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.policy
}

// filter returns the resource filter for the account and the current policy.
func (c *Cluster) filter() resourceFilter {
	return newResourceFilter(c.account, c.cachePolicy().GetOnlySpinnakerManaged())
}

// maxCachedResources returns how many resources of kind t may be cached, or 0 for no limit. The account's setting takes
// precedence over the bridge's.
func (c *Cluster) maxCachedResources(t cats.Type) int {
	for _, policies := range [][]*linkv1.CachingPolicy{c.account.CachingPolicies,
		c.cachePolicy().GetCachingPolicies()} {
		for _, p := range policies {
			if cats.ParseType(p.GetKubernetesKind()).Equal(t) {
				return int(p.GetMaxEntriesPerAgent())
			}
		}
	}
	return 0
}

// kindCandidate is a kind that the cache policy selects. It is cached if the account includes it and the API server
// serves it.
type kindCandidate struct {
	kindName string
	// requestedByName is set if the configuration names the kind explicitly. If the API server has never served a kind,
	// the kind is reported as dropped only if this field is set.
	requestedByName bool
}

// candidateKinds returns the kinds that the policy selects, before the account's filters apply. ok is false if the
// kinds cannot be determined yet.
func (c *Cluster) candidateKinds(catalog *catalog) (all []kindCandidate, ok bool) {
	policy := c.cachePolicy()
	switch {
	case policy == nil:
		return nil, false
	case policy.GetAll():
		return c.candidatesForCacheAll(catalog)
	case len(policy.GetKinds()) > 0:
		for _, kind := range policy.GetKinds() {
			all = append(all, kindCandidate{kind, true})
		}
	default:
		for _, t := range cats.DefaultTypes() {
			all = append(all, kindCandidate{string(t), true})
		}
	}
	return all, true
}

// candidatesForCacheAll returns the kinds that Clouddriver's cacheAll selects: its built-in kinds and all custom
// resources.
func (c *Cluster) candidatesForCacheAll(catalog *catalog) (all []kindCandidate, ok bool) {
	for _, t := range cats.NativeTypes() {
		all = append(all, kindCandidate{string(t), false})
	}
	if c.account.OnlyNamespaced {
		for _, k := range c.account.CustomKinds {
			all = append(all, kindCandidate{k.Kind, true})
		}
		return all, true
	}
	c.mu.Lock()
	names, loaded, denied := c.crdNames, c.crdsLoaded, c.crdsForbidden
	c.mu.Unlock()
	custom, _ := catalog.customResources(names)
	for _, r := range custom {
		all = append(all, kindCandidate{r.GetKubernetesKind(), false})
	}
	if denied {
		for _, k := range c.account.CustomKinds {
			all = append(all, kindCandidate{k.Kind, true})
		}
	}
	return all, loaded || denied || catalog.isKnownNotServed(crdResource)
}

// isKnownNotServed reports whether the API server definitely does not serve resource. It returns false if discovery
// failed for the group.
func (c *catalog) isKnownNotServed(resource schema.GroupVersionResource) bool {
	_, err := c.mapper.KindFor(resource)
	return err != nil && !c.failedGroups[resource.Group]
}

// kindFilter excludes the kinds in the omitKinds setting of the policy or the account. If the account has a kinds
// setting, kindFilter also excludes all kinds that are not listed there.
type kindFilter struct {
	includedKinds, omittedKinds map[cats.Type]bool
}

func (r *watchManager) kindFilter(catalog *catalog, policy *linkv1.CachePolicy) kindFilter {
	n := kindFilter{includedKinds: map[cats.Type]bool{}, omittedKinds: map[cats.Type]bool{}}
	for _, token := range slices.Concat(r.cluster.account.OmitKinds, policy.GetOmitKinds()) {
		n.omittedKinds[r.resolveCacheType(catalog, token)] = true
	}
	for _, token := range r.cluster.account.Kinds {
		n.includedKinds[r.resolveCacheType(catalog, token)] = true
	}
	return n
}

func (n kindFilter) excludes(t cats.Type) bool {
	return n.omittedKinds[t] || len(n.includedKinds) > 0 && !n.includedKinds[t]
}
