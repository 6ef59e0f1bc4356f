// Package inheritance completes an agent's account with the settings of the built-in account that it replaces.
//
// The bridge stores the result and the agent enforces it, so both use this package. It does no I/O.
package inheritance

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Names returns the sorted names of the settings that an account can inherit, as in the agent configuration.
func Names() []string { return slices.Sorted(maps.Keys(setters(nil, nil))) }

// Keys returns the keys of an account in the agent configuration that set the named setting.
func Keys(name string) []string {
	switch name {
	case "permissions":
		return []string{name, "requiredGroupMembership"}
	case "customResources":
		return []string{name, "customResourceDefinitions"}
	}
	return []string{name}
}

// Alternative returns the setting that is mutually exclusive with the named one, or "".
func Alternative(name string) string {
	switch name {
	case "namespaces":
		return "omitNamespaces"
	case "omitNamespaces":
		return "namespaces"
	case "kinds":
		return "omitKinds"
	case "omitKinds":
		return "kinds"
	}
	return ""
}

// IsInheritable reports whether a declaration sets neither a setting nor its alternative.
func IsInheritable(declared *linkv1.Account, name string) bool {
	unset := declared.GetUnsetSettings()
	if !slices.Contains(unset, name) {
		return false
	}
	alternative := Alternative(name)
	return alternative == "" || slices.Contains(unset, alternative)
}

// Apply returns a copy of declared in which every inheritable setting has the value of source, and whose Inherited is
// source. It returns declared itself if source is nil or no setting is unset.
//
// The values of an earlier source are replaced. Only an unknown default namespace keeps the declared one.
func Apply(declared, source *linkv1.Account) *linkv1.Account {
	if source == nil || len(declared.GetUnsetSettings()) == 0 {
		return declared
	}

	result := proto.CloneOf(declared)
	result.Inherited = proto.CloneOf(source)
	for name, set := range setters(result, withoutConflicts(source)) {
		if IsInheritable(declared, name) {
			set()
		}
	}
	return result
}

// withoutConflicts returns a copy of an account that has at most one of two mutually exclusive lists.
func withoutConflicts(account *linkv1.Account) *linkv1.Account {
	a := proto.CloneOf(account)
	if len(a.GetNamespaces()) > 0 {
		a.OmitNamespaces = nil
	}
	if len(a.GetKinds()) > 0 {
		a.OmitKinds = nil
	}
	return a
}

// setters returns, by the name of each setting, a function that copies its value.
func setters(to, from *linkv1.Account) map[string]func() {
	return map[string]func(){
		"accountType":                func() { to.AccountType = from.GetAccountType() },
		"cachingPolicies":            func() { to.CachingPolicies = from.GetCachingPolicies() },
		"customResources":            func() { to.CustomResources = from.GetCustomResources() },
		"debug":                      func() { to.Debug = from.GetDebug() },
		"environment":                func() { to.Environment = from.GetEnvironment() },
		"kinds":                      func() { to.Kinds = from.GetKinds() },
		"metrics":                    func() { to.Metrics = from.GetMetrics() },
		"namespaces":                 func() { to.Namespaces = from.GetNamespaces() },
		"namingStrategy":             func() { to.NamingStrategy = from.GetNamingStrategy() },
		"omitKinds":                  func() { to.OmitKinds = from.GetOmitKinds() },
		"omitNamespaces":             func() { to.OmitNamespaces = from.GetOmitNamespaces() },
		"onlySpinnakerManaged":       func() { to.OnlySpinnakerManaged = from.GetOnlySpinnakerManaged() },
		"rawResourcesEndpointConfig": func() { to.RawResources = from.GetRawResources() },
		"cacheAllApplicationRelationships": func() {
			to.CacheAllApplicationRelationships = from.GetCacheAllApplicationRelationships()
		},
		"defaultNamespace": func() {
			to.DefaultNamespace = cmp.Or(from.GetDefaultNamespace(), to.GetDefaultNamespace())
		},
		"permissions": func() {
			to.Permissions = from.GetPermissions()
			to.RequiredGroupMembership = from.GetRequiredGroupMembership()
		},
	}
}
