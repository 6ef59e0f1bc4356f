package directory

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// Fence returns an account's fence as of the last refresh, or the zero value. The fence can be older if no session
// of this bridge serves the account.
func (d *Directory) Fence(account string) store.Fence {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fences[account]
}

// selectFencesToRead returns the changed accounts that are new or served by this bridge. It reports the other accounts
// to the watchers.
func (d *Directory) selectFencesToRead(changed []string) (selected []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, account := range changed {
		if d.fences[account].Epoch == 0 || len(d.localByAccount[account]) > 0 {
			selected = append(selected, account)
			continue
		}
		d.notifyWatchers(account)
	}
	return selected
}

func (d *Directory) reloadFences(ctx context.Context, changes store.Changes) error {
	unread := d.unreadFences.Take()
	changes.Keys = d.selectFencesToRead(changes.With(unread).Keys)
	stored, err := d.opts.Store.ChangedFences(ctx, changes)
	if err != nil {
		d.unreadFences.Add(unread...)
		return err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if changes.All {
		changes.Keys = slices.Collect(maps.Keys(d.fences))
	}
	for _, account := range changes.Keys {
		if _, exists := stored[account]; !exists {
			delete(d.fences, account)
			d.notifyWatchers(account)
		}
	}
	for account, fence := range stored {
		if d.fences[account] != fence {
			d.fences[account] = fence
			d.notifyWatchers(account)
		}
	}
	return nil
}
