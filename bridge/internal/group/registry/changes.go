package registry

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// ListChanges implements call.Accounts. The result has every group, because any account can affect a group.
func (d *Directory) ListChanges(revision uint64) call.AccountChanges {
	changes := d.Accounts.ListChanges(revision)
	specs := d.Specs()
	if len(specs) == 0 {
		return changes
	}

	all := changes.Accounts
	if !changes.IsFull {
		all, _ = d.Accounts.List()
	}
	var groups []call.Account
	for _, spec := range specs {
		hasSameName := func(a call.Account) bool { return a.Declaration.GetName() == spec.Name }
		if slices.ContainsFunc(all, hasSameName) || slices.ContainsFunc(changes.Accounts, hasSameName) {
			continue // The account hides the group, and must stay listed.
		}
		account, problem := d.visibleAccount(&spec, all)
		if problem.ReasonCode != "" {
			changes.Removed = append(changes.Removed, spec.Name)
			continue
		}
		groups = append(groups, account)
	}
	changes.Accounts = slices.Concat(changes.Accounts, groups)
	return changes
}
