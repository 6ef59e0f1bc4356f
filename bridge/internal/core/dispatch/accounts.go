package dispatch

import (
	"context"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
)

// Find implements call.Accounts. It also finds groups.
func (d *Dispatcher) Find(ctx context.Context, name string) (call.Account, bool) {
	if d.Groups != nil {
		if group, found := d.Groups.FindGroup(name); found {
			return group, true
		}
	}
	return d.Accounts.Find(ctx, name)
}

// List implements call.Accounts. It also lists groups.
func (d *Dispatcher) List() (all []call.Account, complete bool) {
	all, complete = d.Accounts.List()
	visible, _ := d.groupsBeside(all)
	if len(visible) == 0 {
		return all, complete
	}

	all = slices.Concat(all, visible)
	slices.SortFunc(all, func(a, b call.Account) int {
		return strings.Compare(a.Declaration.GetName(), b.Declaration.GetName())
	})
	return all, complete
}

// ListChanges implements call.Accounts. The result has every group, because any account can affect a group.
func (d *Dispatcher) ListChanges(revision uint64) call.AccountChanges {
	changes := d.Accounts.ListChanges(revision)
	visible, hidden := d.groupsBeside(changes.Accounts)
	if len(visible) > 0 {
		changes.Accounts = slices.Concat(changes.Accounts, visible)
	}
	changes.Removed = append(changes.Removed, hidden...)
	return changes
}

// groupsBeside returns the result of ListGroups without the names of accounts. Groups reads the accounts later than
// the caller did, so it may have missed one of them.
func (d *Dispatcher) groupsBeside(accounts []call.Account) (visible []call.Account, hidden []string) {
	if d.Groups == nil {
		return nil, nil
	}
	isAccount := func(name string) bool {
		return slices.ContainsFunc(accounts, func(a call.Account) bool { return a.Declaration.GetName() == name })
	}

	visible, hidden = d.Groups.ListGroups()
	visible = slices.DeleteFunc(visible, func(g call.Account) bool { return isAccount(g.Declaration.GetName()) })
	hidden = slices.DeleteFunc(hidden, isAccount)
	return visible, hidden
}
