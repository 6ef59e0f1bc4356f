package config

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/fairlead/fairlead/internal/inheritance"
	"github.com/fairlead/fairlead/internal/yamltree"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// findUnsetSettings returns the inheritable settings that an account's entry does not set. An empty value counts as
// set.
func findUnsetSettings(account *yaml.Node) []string {
	isSet := func(key string) bool { return yamltree.Lookup(account, key) != nil }
	return slices.DeleteFunc(inheritance.Names(), func(name string) bool {
		return slices.ContainsFunc(inheritance.Keys(name), isSet)
	})
}

// Inherit returns the account with the values of source for its unset settings, or an error if one of those values is
// invalid. It returns the account unchanged if source is nil.
func (a Account) Inherit(source *linkv1.Account) (Account, error) {
	if source == nil || len(a.UnsetSettings) == 0 {
		return a, nil
	}

	d := inheritance.Apply(a.Link(), source)
	a.Inherited = d.GetInherited()
	a.AccountType = d.GetAccountType()
	a.CacheAllApplicationRelationships = d.GetCacheAllApplicationRelationships()
	a.CachingPolicies = d.GetCachingPolicies()
	a.CustomResources = d.GetCustomResources()
	a.Debug = d.GetDebug()
	a.DefaultNamespace = d.GetDefaultNamespace()
	a.Environment = d.GetEnvironment()
	a.Kinds = d.GetKinds()
	a.Metrics = d.GetMetrics()
	a.Namespaces = d.GetNamespaces()
	a.NamingStrategy = d.GetNamingStrategy()
	a.OmitKinds = d.GetOmitKinds()
	a.OmitNamespaces = d.GetOmitNamespaces()
	a.OnlySpinnakerManaged = d.GetOnlySpinnakerManaged()
	a.RawResources = d.GetRawResources()
	a.RequiredGroupMembership = d.GetRequiredGroupMembership()
	a.Permissions = map[string][]string{}
	for authorization, roles := range d.GetPermissions() {
		a.Permissions[authorization] = roles.GetRoles()
	}

	a.removeDuplicateEntries()
	if err := errors.Join(a.validate(), a.validateRoles()); err != nil {
		return Account{}, fmt.Errorf("cannot inherit the settings of the built-in account: %s; "+
			"set a valid value in the agent's account", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return a, nil
}

// validateRoles applies the rules of parsePermissions to roles that were not read from a file.
func (a *Account) validateRoles() error {
	_, err := normalizeRoles(slices.Clone(a.RequiredGroupMembership))
	errs := []error{err}
	for _, authorization := range slices.Sorted(maps.Keys(a.Permissions)) {
		if !slices.Contains(fiatAuthorizations, authorization) {
			errs = append(errs, invalidPermissionError(authorization))
		}
		for _, role := range a.Permissions[authorization] {
			if _, err := normalizeRole(role); err != nil {
				errs = append(errs, fmt.Errorf("permissions.%s: %w", authorization, err))
			}
		}
	}
	return errors.Join(errs...)
}
