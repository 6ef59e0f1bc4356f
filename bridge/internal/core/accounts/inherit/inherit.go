// Package inherit converts and compares the settings that an account keeps when its owner changes. It does no I/O.
//
// Two accounts behave alike if their results of Settings are equal. Settings therefore omits the defaults, and sorts
// the lists whose order Clouddriver ignores.
package inherit

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/permission"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// The settings that other packages treat specially.
const (
	DefaultNamespace = "defaultNamespace"
	Permissions      = "permissions"
)

// Clouddriver's defaults.
const (
	DefaultNamingStrategy = "kubernetesAnnotations"
	DefaultSpinnakerKind  = "unclassified"
	DefaultDeployPriority = "100"
)

// Names returns the sorted names of all settings.
func Names() []string { return slices.Sorted(maps.Keys(allSettings(nil))) }

// Apply returns a declaration whose unset settings have the values of source. Agents apply the same rules; see
// inheritance.Apply.
func Apply(declared, source *linkv1.Account) *linkv1.Account {
	return inheritance.Apply(declared, source)
}

// Settings returns the settings of an account that differ from the defaults, in the format of the agent configuration.
func Settings(a *linkv1.Account) map[string]any {
	settings := allSettings(a)
	maps.DeleteFunc(settings, func(_ string, value any) bool { return encode(value) == "" })
	return settings
}

func allSettings(a *linkv1.Account) map[string]any {
	return map[string]any{
		DefaultNamespace:                   a.GetDefaultNamespace(),
		Permissions:                        roles(a),
		"environment":                      omitDefault(a.GetEnvironment(), a.GetName()),
		"accountType":                      omitDefault(a.GetAccountType(), a.GetName()),
		"namingStrategy":                   omitDefault(a.GetNamingStrategy(), DefaultNamingStrategy),
		"namespaces":                       sorted(a.GetNamespaces()),
		"omitNamespaces":                   sorted(a.GetOmitNamespaces()),
		"kinds":                            sorted(a.GetKinds()),
		"omitKinds":                        sorted(a.GetOmitKinds()),
		"customResources":                  customResources(a),
		"cachingPolicies":                  cachingPolicies(a),
		"rawResourcesEndpointConfig":       rawResources(a),
		"onlySpinnakerManaged":             a.GetOnlySpinnakerManaged(),
		"cacheAllApplicationRelationships": a.GetCacheAllApplicationRelationships(),
		"metrics":                          a.GetMetrics(),
		"debug":                            a.GetDebug(),
	}
}

// Value returns one setting of an account in the format of Change.
func Value(a *linkv1.Account, name string) string { return encode(allSettings(a)[name]) }

// Change is a setting that differs between two accounts. The values are JSON, or empty for the default.
type Change struct{ Setting, From, To string }

// AffectsPipelines reports whether the change can alter the result of a stage.
func (c Change) AffectsPipelines() bool { return c.Setting != "metrics" && c.Setting != "debug" }

// Changes returns the settings that differ, sorted by name. It compares the default namespaces only if both are known.
func Changes(from, to *linkv1.Account) []Change {
	before := allSettings(from)
	after := allSettings(to)

	var changes []Change
	for _, name := range Names() {
		c := Change{Setting: name, From: encode(before[name]), To: encode(after[name])}
		if c.isDifferent() {
			changes = append(changes, c)
		}
	}
	return changes
}

func (c Change) isDifferent() bool {
	switch c.Setting {
	case DefaultNamespace:
		return c.From != "" && c.To != "" && c.From != c.To
	case "kinds", "omitKinds":
		return !strings.EqualFold(c.From, c.To) // Clouddriver ignores the case of kinds.
	}
	return c.From != c.To
}

// encode returns a value as JSON, or "" if the value is empty.
func encode(value any) string {
	text, _ := json.Marshal(value) // Settings consist of strings, numbers and booleans.
	switch string(text) {
	case "null", "false", `""`, "[]", "{}":
		return ""
	}
	return string(text)
}

func omitDefault(value, defaultValue string) string {
	if value == defaultValue {
		return ""
	}
	return value
}

func sorted(list []string) []string {
	return slices.Compact(slices.SortedFunc(slices.Values(list), compareIgnoringCase))
}

func compareIgnoringCase(a, b string) int {
	return strings.Compare(strings.ToLower(a), strings.ToLower(b))
}

// roles returns the effective permissions, which include requiredGroupMembership.
func roles(a *linkv1.Account) map[string][]string {
	result := map[string][]string{}
	for authorization, list := range permission.FromAccount(a).Roles {
		result[authorization] = sorted(list)
	}
	return result
}

type customResource struct {
	KubernetesKind string `json:"kubernetesKind"`
	SpinnakerKind  string `json:"spinnakerKind"`
	DeployPriority string `json:"deployPriority"`
	Versioned      bool   `json:"versioned"`
	Namespaced     bool   `json:"namespaced"`
}

func customResources(a *linkv1.Account) []customResource {
	var list []customResource
	for _, r := range a.GetCustomResources() {
		list = append(list, customResource{
			KubernetesKind: r.GetKubernetesKind(),
			SpinnakerKind:  cmp.Or(r.GetSpinnakerKind(), DefaultSpinnakerKind),
			DeployPriority: cmp.Or(r.GetDeployPriority(), DefaultDeployPriority),
			Versioned:      r.GetVersioned(),
			Namespaced:     r.GetNamespaced(),
		})
	}
	slices.SortFunc(list, func(a, b customResource) int {
		return compareIgnoringCase(a.KubernetesKind, b.KubernetesKind)
	})
	return list
}

type cachingPolicy struct {
	KubernetesKind     string `json:"kubernetesKind"`
	MaxEntriesPerAgent uint32 `json:"maxEntriesPerAgent"`
}

func cachingPolicies(a *linkv1.Account) []cachingPolicy {
	var list []cachingPolicy
	for _, p := range a.GetCachingPolicies() {
		list = append(list, cachingPolicy{p.GetKubernetesKind(), p.GetMaxEntriesPerAgent()})
	}
	slices.SortFunc(list, func(a, b cachingPolicy) int {
		return compareIgnoringCase(a.KubernetesKind, b.KubernetesKind)
	})
	return list
}

type rawResourcesConfig struct {
	KindExpressions     []string `json:"kindExpressions,omitempty"`
	OmitKindExpressions []string `json:"omitKindExpressions,omitempty"`
}

func rawResources(a *linkv1.Account) rawResourcesConfig {
	raw := a.GetRawResources()
	return rawResourcesConfig{sorted(raw.GetKindExpressions()), sorted(raw.GetOmitKindExpressions())}
}
