package registry

import (
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/clusterid"
	"github.com/fairlead/fairlead/internal/english"
)

// This file finds the members of a group that are accounts of one cluster. The result is only a warning, because
// clusters that were cloned from one disk image have the same identifiers.

// The limits for the warnings about shared clusters, and for the names in each warning.
const maxListedClusters, maxListedAccounts = 5, 5

// sharedClusterWarnings names the members that are or may be one cluster, and can change the same namespace.
func sharedClusterWarnings(members []call.Account) []string {
	var warnings []string
	add := func(accounts []call.Account, verb string) {
		if _, disjoint := commonScope(accounts); disjoint != "" {
			return
		}
		warning := fmt.Sprintf("the accounts %s %s the same cluster, so stages such as Run Job fail; "+
			"exclude all but one, unless they are clones or deploy to different default namespaces",
			english.List(AccountNames(accounts), maxListedAccounts), verb)
		if !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}

	for _, accounts := range groupByIdentifier(members, uidOf) {
		add(accounts, "are")
	}
	// Without a UID, only a CA or an address is left to compare, and many clusters can share those.
	allIdentifiers := func(a call.Account) []string { return a.Declaration.GetCluster() }
	lacksUID := func(a call.Account) bool { return uidOf(a) == nil }
	for _, accounts := range groupByIdentifier(members, allIdentifiers) {
		if slices.ContainsFunc(accounts, lacksUID) {
			add(accounts, "may be")
		}
	}
	return rollout.LimitReasons(warnings, maxListedClusters)
}

// uidOf returns the UID of an account's cluster as a list, or nil.
func uidOf(a call.Account) []string {
	if uid := clusterid.UID(a.Declaration.GetCluster()); uid != "" {
		return []string{uid}
	}
	return nil
}

// groupByIdentifier returns each set of two or more accounts that have an identifier in common.
func groupByIdentifier(accounts []call.Account, identifiersOf func(call.Account) []string) (shared [][]call.Account) {
	byIdentifier := map[string][]call.Account{}
	for _, account := range accounts {
		for _, id := range slices.Compact(slices.Sorted(slices.Values(identifiersOf(account)))) {
			byIdentifier[id] = append(byIdentifier[id], account)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(byIdentifier)) {
		if len(byIdentifier[id]) > 1 {
			shared = append(shared, byIdentifier[id])
		}
	}
	return shared
}
