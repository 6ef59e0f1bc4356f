package config_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/internal/glob"
)

const policiesSection = `
cache:
  policies:
  - accounts: ["prod-*", other]
    kinds: [deployment, CronTab.stable.example.com]
    omitKinds: [job]
    onlySpinnakerManaged: true
    customResources: [{kubernetesKind: CronTab.stable.example.com, spinnakerKind: serverGroups, deployPriority: "7", versioned: true, namespaced: false}, {kubernetesKind: A.example.com}]
    cachingPolicies: [{kubernetesKind: pod, maxEntriesPerAgent: 5000}]
  - {accounts: ["*-eu"], all: true}
`

func TestCachePolicies_FirstMatchApplies(t *testing.T) {
	c, err := parseWithEnv(minimalConfig+policiesSection, nil)
	if err != nil {
		t.Fatal(err)
	}
	want := config.CachePolicy{Accounts: []string{"prod-*", "other"},
		Kinds: []string{"deployment", "CronTab.stable.example.com"}, OmitKinds: []string{"job"},
		OnlySpinnakerManaged: true,
		CustomResources: []config.CustomResource{{KubernetesKind: "CronTab.stable.example.com",
			SpinnakerKind: "serverGroups", DeployPriority: "7", Versioned: true},
			{KubernetesKind: "A.example.com", Namespaced: true}},
		CachingPolicies: []config.CachingPolicy{{KubernetesKind: "pod", MaxEntriesPerAgent: 5000}}}
	for _, account := range []string{"prod-eu", "prod-us", "other"} {
		if got := c.Cache.Policy(account, glob.Match); got == nil || !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: %+v", account, got)
		}
	}
	if got := c.Cache.Policy("test-eu", glob.Match); got == nil || !got.All || len(got.Kinds) > 0 {
		t.Errorf("%+v", got)
	}
	if got := c.Cache.Policy("test", glob.Match); got != nil {
		t.Errorf("%+v", got)
	}
	c, err = parseWithEnv(minimalConfig+policiesSection,
		map[string]string{"FAIRLEAD_CACHE_POLICIES": `[{"accounts": ["*"], "omitKinds": ["pod"]}]`})
	if err != nil || len(c.Cache.Policies) != 1 || c.Cache.Policies[0].OmitKinds[0] != "pod" {
		t.Errorf("%+v, %v", c, err)
	}
}

func TestCachePolicies_RejectsInvalidSettings(t *testing.T) {
	for content, want := range map[string]string{
		"x":                              "fairlead-bridge.yml:2: cache.policies: expected a list",
		"[x]":                            "fairlead-bridge.yml:2: cache.policies[0]: expected a mapping",
		"[{}]":                           `cache.policies[0].accounts: at least one pattern is required; use "*" to match all accounts`,
		"[{accounts: [a/b]}]":            `cache.policies[0].accounts: pattern "a/b" must not contain`,
		"[{accounts: [a], kind: [pod]}]": "cache.policies[0].kind: unknown setting (valid settings: accounts, all, cachingPolicies, customResources, kinds, omitKinds, onlySpinnakerManaged",
		"[{accounts: [a], all: maybe}]":  "cache.policies[0].all: expected true or false",
		"[{accounts: [a], all: true, kinds: [pod]}]":                                                      `"all: true" and "kinds" are mutually exclusive; remove one of them`,
		"[{accounts: [a], kinds: ['a b']}]":                                                               `cache.policies[0].kinds: invalid kind "a b"`,
		"[{accounts: [a], customResources: [{kubernetesKind: CronTab}]}]":                                 `cache.policies[0].customResources[0].kubernetesKind: invalid value "CronTab": must include the API group`,
		"[{accounts: [a], cachingPolicies: [{kubernetesKind: pod}]}]":                                     "cache.policies[0].cachingPolicies[0].maxEntriesPerAgent: required setting is missing",
		"[{accounts: [a], cachingPolicies: [{kubernetesKind: pod, maxEntriesPerAgent: -1}]}]":             "maxEntriesPerAgent: expected a positive integer",
		"[{accounts: [a], accounts: [b]}]":                                                                "cache.policies[0].accounts: duplicate setting",
		"[{accounts: [a], cachingPolicies: [{kubernetesKind: pod, maxEntriesPerAgent: 1, nonsense: 2}]}]": "cachingPolicies[0].nonsense: unknown setting",
	} {
		_, err := parseWithEnv("cache:\n  policies: "+content+"\n"+minimalConfig, nil)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v\nwant %s", content, err, want)
		}
		if _, err := parseWithEnv(minimalConfig, map[string]string{"FAIRLEAD_CACHE_POLICIES": content}); err == nil ||
			!strings.Contains(err.Error(), "FAIRLEAD_CACHE_POLICIES") {
			t.Errorf("environment %s: %v", content, err)
		}
	}
}
