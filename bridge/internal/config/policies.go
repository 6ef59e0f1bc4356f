package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/spelling"
	"github.com/fairlead/fairlead/internal/yamltree"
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
func (r *reader) policies(n *yaml.Node) (list []CachePolicy) {
	const path = "cache.policies"
	for i, item := range r.items(n, path) {
		var p CachePolicy
		at := fmt.Sprintf("%s[%d]", path, i)
		r.members(item, at, map[string]func(string, *yaml.Node){
			"accounts": func(at string, n *yaml.Node) {
				r.decode(n, at, "a list of patterns",
					&p.Accounts)
			},
			"kinds":     func(at string, n *yaml.Node) { r.decode(n, at, "a list of kinds", &p.Kinds) },
			"omitKinds": func(at string, n *yaml.Node) { r.decode(n, at, "a list of kinds", &p.OmitKinds) },
			"all":       func(at string, n *yaml.Node) { r.decode(n, at, "true or false", &p.All) },
			"onlySpinnakerManaged": func(at string, n *yaml.Node) {
				r.decode(n, at, "true or false",
					&p.OnlySpinnakerManaged)
			},
			"customResources": func(at string, n *yaml.Node) {
				for i, item := range r.items(n, at) {
					p.CustomResources = append(p.CustomResources, r.customResource(item, fmt.Sprintf("%s[%d]", at, i)))
				}
			},
			"cachingPolicies": func(at string, n *yaml.Node) {
				for i, item := range r.items(n, at) {
					p.CachingPolicies = append(p.CachingPolicies, r.cachingPolicy(item, fmt.Sprintf("%s[%d]", at, i)))
				}
			},
		})
		r.checkPolicy(item, at, &p)
		list = append(list, p)
	}
	return list
}

func (r *reader) customResource(n *yaml.Node, path string) CustomResource {
	c := CustomResource{Namespaced: true} // as Clouddriver's class has it
	r.members(n, path, map[string]func(string, *yaml.Node){
		"kubernetesKind": func(at string, n *yaml.Node) { r.decode(n, at, "a kind", &c.KubernetesKind) },
		"spinnakerKind":  func(at string, n *yaml.Node) { r.decode(n, at, "a Spinnaker kind", &c.SpinnakerKind) },
		"deployPriority": func(at string, n *yaml.Node) { r.decode(n, at, "a number", &c.DeployPriority) },
		"versioned":      func(at string, n *yaml.Node) { r.decode(n, at, "true or false", &c.Versioned) },
		"namespaced":     func(at string, n *yaml.Node) { r.decode(n, at, "true or false", &c.Namespaced) },
	})
	if !kindForm.MatchString(c.KubernetesKind) || !strings.Contains(c.KubernetesKind, ".") {
		r.problem(n, `%s.kubernetesKind: invalid value %q: must include the API group, as in "CronTab.stable.example.com"`, path,
			c.KubernetesKind)
	}
	return c
}

func (r *reader) cachingPolicy(n *yaml.Node, path string) (c CachingPolicy) {
	r.members(n, path, map[string]func(string, *yaml.Node){
		"kubernetesKind": func(at string, n *yaml.Node) { r.decode(n, at, "a kind", &c.KubernetesKind) },
		"maxEntriesPerAgent": func(at string, n *yaml.Node) {
			r.decode(n, at, "a positive integer",
				&c.MaxEntriesPerAgent)
		},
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

// items are the members of a list; none, with a complaint, if it is no list.
func (r *reader) items(n *yaml.Node, path string) []*yaml.Node {
	if yamltree.IsNull(n) {
		return nil
	}
	if n.Kind != yaml.SequenceNode {
		r.problem(n, "%s: expected a list", path)
		return nil
	}
	items := make([]*yaml.Node, len(n.Content))
	for i, item := range n.Content {
		items[i] = yamltree.Value(item)
	}
	return items
}

// members hands each member of a section to who knows it.
func (r *reader) members(n *yaml.Node, path string, known map[string]func(path string, value *yaml.Node)) {
	all := slices.Sorted(maps.Keys(known))
	spelt := func(full string) string {
		for _, key := range all {
			if strings.EqualFold(path+"."+key, full) {
				return path + "." + key
			}
		}
		return full
	}
	r.keys(n, path, spelt, func(name, value *yaml.Node, full string) {
		key := strings.TrimPrefix(full, path+".")
		if read, ok := known[key]; ok {
			read(full, value)
			return
		}
		r.problem(name, "%s: unknown setting (valid settings: %s)%s", full, strings.Join(all, ", "), alike(key, all))
	})
}

// alike suggests which of a section's keys was meant.
func alike(name string, all []string) string {
	if best := spelling.Nearest(name, all, len(name)/3+2); best != "" {
		return fmt.Sprintf("; did you mean %s?", best)
	}
	return ""
}

func (r *reader) decode(n *yaml.Node, path, want string, into any) {
	if yamltree.IsNull(n) {
		return
	}
	if err := decodeInto(into, n); err != nil {
		r.problem(n, "%s: expected %s", path, want)
	}
}

// decodeInto takes numbers and booleans that are written as texts, too.
func decodeInto(into any, n *yaml.Node) error {
	if n.Kind != yaml.ScalarNode {
		return n.Decode(into)
	}
	switch to := into.(type) {
	case *bool:
		return set(to, n.Value)
	case *uint32:
		number, err := strconv.ParseUint(strings.TrimSpace(n.Value), 10, 32)
		*to = uint32(number)
		return err
	}
	return n.Decode(into)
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
