package bridge

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/accounts/catalog"
	"github.com/fairlead/fairlead/bridge/internal/operations/group"
)

// newGroups puts the configured groups between Clouddriver and the accounts.
func (b *Bridge) newGroups() *group.Groups {
	return group.New(group.Options{
		Accounts:     catalog.New(b.registry, b.policies.Account, b.dynamic),
		Runner:       b.runner,
		Rules:        b.groupRules.All,
		Brake:        b.brake,
		Journal:      b.store,
		DesiredState: b.store,
		Frozen:       b.freezes.Describe,
		Sealer:       b.key,
		Processes: func(account string) (processes []string) {
			for _, s := range slices.Concat(b.directory.Here(account), b.directory.Elsewhere(account)) {
				processes = append(processes, s.Instance)
			}
			slices.Sort(processes)
			return slices.Compact(processes)
		},
		Bridge:  b.cfg.Name,
		Metrics: b.metrics,
		Log:     b.log,
	})
}
