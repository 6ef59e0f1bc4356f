package config

import (
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// CachePolicy controls what is cached for the matching accounts. It corresponds to the settings cacheKinds,
// cacheOmitKinds, cacheAll, customResources and cachingPolicies of Clouddriver and the Armory Scale Agent's plugin.
type CachePolicy struct {
	// Accounts are name patterns, with * as a wildcard.
	Accounts []string
	// Kinds, if it is not empty, replaces the default list of kinds to cache. All caches every kind. The kinds in
	// OmitKinds are never cached.
	Kinds, OmitKinds     []string
	All                  bool
	OnlySpinnakerManaged bool
	CustomResources      []CustomResource
	CachingPolicies      []CachingPolicy
}

// CustomResource describes a custom resource kind for Spinnaker. It has the same fields as an entry in the
// customResources setting of a Clouddriver account.
type CustomResource struct {
	KubernetesKind, SpinnakerKind, DeployPriority string
	Versioned, Namespaced                         bool
}

// CachingPolicy limits the number of cached resources of a kind.
type CachingPolicy struct {
	KubernetesKind     string
	MaxEntriesPerAgent uint32
}

// Policy returns the first policy that matches an account, or nil if none does.
func (c *Cache) Policy(account string, matches func(pattern, name string) bool) *CachePolicy {
	for i := range c.Policies {
		if slices.ContainsFunc(c.Policies[i].Accounts, func(pattern string) bool { return matches(pattern, account) }) {
			return &c.Policies[i]
		}
	}
	return nil
}

var (
	kindRegexp = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*(\.[A-Za-z0-9][-A-Za-z0-9.]*)?$`)
)

// decodeCachePolicies decodes the value of cache.policies.
func (r *decoder) decodeCachePolicies(n *yaml.Node) []CachePolicy {
	return decodeList(r, n, "cache.policies", func(item *yaml.Node, fieldPath string) CachePolicy {
		var p CachePolicy
		r.decodeMapping(item, fieldPath, fieldDecoders{
			"accounts":             r.decoderFor("a list of patterns", &p.Accounts),
			"kinds":                r.decoderFor("a list of kinds", &p.Kinds),
			"omitKinds":            r.decoderFor("a list of kinds", &p.OmitKinds),
			"all":                  r.decoderFor("true or false", &p.All),
			"onlySpinnakerManaged": r.decoderFor("true or false", &p.OnlySpinnakerManaged),
			"customResources": func(fieldPath string, n *yaml.Node) {
				p.CustomResources = decodeList(r, n, fieldPath, r.decodeCustomResource)
			},
			"cachingPolicies": func(fieldPath string, n *yaml.Node) {
				p.CachingPolicies = decodeList(r, n, fieldPath, r.decodeCachingPolicy)
			},
		})
		r.validateCachePolicy(item, fieldPath, &p)
		return p
	})
}

func (r *decoder) decodeCustomResource(n *yaml.Node, path string) CustomResource {
	c := CustomResource{Namespaced: true} // Clouddriver treats custom resources as namespaced by default.
	r.decodeMapping(n, path, fieldDecoders{
		"kubernetesKind": r.decoderFor("a kind", &c.KubernetesKind),
		"spinnakerKind":  r.decoderFor("a Spinnaker kind", &c.SpinnakerKind),
		"deployPriority": r.decoderFor("a number", &c.DeployPriority),
		"versioned":      r.decoderFor("true or false", &c.Versioned),
		"namespaced":     r.decoderFor("true or false", &c.Namespaced),
	})
	if !kindRegexp.MatchString(c.KubernetesKind) || !strings.Contains(c.KubernetesKind, ".") {
		r.addProblem(n, path+".kubernetesKind",
			`invalid value %q: must include the API group, as in "CronTab.stable.example.com"`, c.KubernetesKind)
	}
	return c
}

func (r *decoder) decodeCachingPolicy(n *yaml.Node, path string) (c CachingPolicy) {
	r.decodeMapping(n, path, fieldDecoders{
		"kubernetesKind":     r.decoderFor("a kind", &c.KubernetesKind),
		"maxEntriesPerAgent": r.decoderFor("a positive integer", &c.MaxEntriesPerAgent),
	})
	if !kindRegexp.MatchString(c.KubernetesKind) {
		r.addProblem(n, path+".kubernetesKind",
			`invalid kind %q; use a name such as "pod" or "CronTab.stable.example.com"`, c.KubernetesKind)
	}
	if c.MaxEntriesPerAgent == 0 {
		r.addProblem(n, path+".maxEntriesPerAgent",
			"required setting is missing; set the maximum number of resources to cache, or exclude the kind with omitKinds")
	}
	return c
}

func (r *decoder) validateCachePolicy(n *yaml.Node, path string, p *CachePolicy) {
	r.validateAccountPatterns(n, path+".accounts", p.Accounts)
	if p.All && len(p.Kinds) > 0 {
		r.addProblem(n, path, `"all: true" and "kinds" are mutually exclusive; remove one of them`)
	}
	for field, kinds := range map[string][]string{"kinds": p.Kinds, "omitKinds": p.OmitKinds} {
		for _, kind := range kinds {
			if !kindRegexp.MatchString(kind) {
				r.addProblem(n, path+"."+field,
					`invalid kind %q; use a name such as "deployment" or "CronTab.stable.example.com"`, kind)
			}
		}
	}
}
