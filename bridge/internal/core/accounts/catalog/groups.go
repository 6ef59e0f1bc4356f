package catalog

import (
	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/group"
)

// RegistryWithGroups lists accounts as Spinnaker sees them: the registry's accounts plus the groups.
type RegistryWithGroups struct {
	*accounts.Registry

	Groups *group.Groups
}

// List returns the accounts of the registry, followed by one account for each group.
func (w RegistryWithGroups) List() (all []accounts.Account, revision string, complete bool) {
	all, revision, complete = w.Registry.List()
	for _, g := range w.Groups.Directory.GroupAccounts() {
		all = append(all, accounts.Account{Declaration: g.Declaration})
	}
	return all, revision, complete
}
