package config

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// CachePolicy is what to cache of some accounts: what the Armory Scale Agent's plugin and Clouddriver itself call
// cacheKinds, cacheOmitKinds, cacheAll, customResources and cachingPolicies.
type CachePolicy struct {
	// Accounts are patterns of names, * for any characters.
	Accounts []string
	// Kinds, if there are any, stand for the default ones; All for every kind. OmitKinds are left out of either.
	Kinds, OmitKinds     []string
	All                  bool
	OnlySpinnakerManaged bool
	CustomResources      []CustomResource
	CachingPolicies      []CachingPolicy
}

// CustomResource mirrors KubernetesAccountProperties.ManagedAccount's customResources.
type CustomResource struct {
	KubernetesKind, SpinnakerKind, DeployPriority string
	Versioned, Namespaced                         bool
}

// CachingPolicy bounds how many objects of a kind are cached.
type CachingPolicy struct {
	KubernetesKind     string
	MaxEntriesPerAgent uint32
}

// Policy is the first of the policies that covers an account; nil if none does.
func (c *Cache) Policy(account string, matches func(pattern, name string) bool) *CachePolicy {
	for i := range c.Policies {
		if slices.ContainsFunc(c.Policies[i].Accounts, func(pattern string) bool { return matches(pattern, account) }) {
			return &c.Policies[i]
		}
	}
	return nil
}

var (
	accountPattern = regexp.MustCompile(`^[A-Za-z0-9._*-]+$`)
	kindForm       = regexp.MustCompile(`^[A-Za-z][A-Za-z0-9]*(\.[A-Za-z0-9][-A-Za-z0-9.]*)?$`)
)

// policies reads the value of cache.policies.
func (r *reader) policies(n *yaml.Node) []CachePolicy {
	return decodeList(r, n, "cache.policies", func(item *yaml.Node, at string) CachePolicy {
		var p CachePolicy
		r.members(item, at, fieldDecoders{
			"accounts":             r.field("a list of patterns", &p.Accounts),
			"kinds":                r.field("a list of kinds", &p.Kinds),
			"omitKinds":            r.field("a list of kinds", &p.OmitKinds),
			"all":                  r.field("true or false", &p.All),
			"onlySpinnakerManaged": r.field("true or false", &p.OnlySpinnakerManaged),
			"customResources": func(at string, n *yaml.Node) {
				p.CustomResources = decodeList(r, n, at, r.customResource)
			},
			"cachingPolicies": func(at string, n *yaml.Node) {
				p.CachingPolicies = decodeList(r, n, at, r.cachingPolicy)
			},
		})
		r.checkPolicy(item, at, &p)
		return p
	})
}

func (r *reader) customResource(n *yaml.Node, path string) CustomResource {
	c := CustomResource{Namespaced: true} // as Clouddriver's class has it
	r.members(n, path, fieldDecoders{
		"kubernetesKind": r.field("a kind", &c.KubernetesKind),
		"spinnakerKind":  r.field("a Spinnaker kind", &c.SpinnakerKind),
		"deployPriority": r.field("a number", &c.DeployPriority),
		"versioned":      r.field("true or false", &c.Versioned),
		"namespaced":     r.field("true or false", &c.Namespaced),
	})
	if !kindForm.MatchString(c.KubernetesKind) || !strings.Contains(c.KubernetesKind, ".") {
		r.problem(n, `%s.kubernetesKind: invalid value %q: must include the API group, as in "CronTab.stable.example.com"`, path,
			c.KubernetesKind)
	}
	return c
}

func (r *reader) cachingPolicy(n *yaml.Node, path string) (c CachingPolicy) {
	r.members(n, path, fieldDecoders{
		"kubernetesKind":     r.field("a kind", &c.KubernetesKind),
		"maxEntriesPerAgent": r.field("a positive integer", &c.MaxEntriesPerAgent),
	})
	if !kindForm.MatchString(c.KubernetesKind) {
		r.problem(n, `%s.kubernetesKind: invalid kind %q; use a name such as "pod" or "CronTab.stable.example.com"`, path,
			c.KubernetesKind)
	}
	if c.MaxEntriesPerAgent == 0 {
		r.problem(n, "%s.maxEntriesPerAgent: required setting is missing; set the maximum number of resources to cache, or exclude the kind with omitKinds", path)
	}
	return c
}

func (r *reader) checkPolicy(n *yaml.Node, path string, p *CachePolicy) {
	r.checkPatterns(n, path, p.Accounts)
	if p.All && len(p.Kinds) > 0 {
		r.problem(n, `%s: "all: true" and "kinds" are mutually exclusive; remove one of them`, path)
	}
	for field, kinds := range map[string][]string{"kinds": p.Kinds, "omitKinds": p.OmitKinds} {
		for _, kind := range kinds {
			if !kindForm.MatchString(kind) {
				r.problem(n, `%s.%s: invalid kind %q; use a name such as "deployment" or "CronTab.stable.example.com"`, path, field,
					kind)
			}
		}
	}
}

// parsePolicies reads cache.policies from one text, YAML or JSON, as the environment holds it.
func parsePolicies(text string) ([]CachePolicy, error) {
	var document yaml.Node
	if err := yaml.Unmarshal([]byte(text), &document); err != nil || len(document.Content) == 0 {
		return nil, fmt.Errorf("%q is not a list of policies in YAML or JSON", text)
	}
	r := &reader{file: "value"}
	list := r.policies(document.Content[0])
	if len(r.problems) > 0 {
		return nil, r.problems[0]
	}
	return list, nil
}
