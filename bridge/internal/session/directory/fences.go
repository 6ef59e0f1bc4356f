package directory

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// Fence returns an account's fence as of the last refresh, or the zero value.
func (d *Directory) Fence(account string) store.Fence {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fences[account]
}

// Fences returns the fences of all accounts as of the last refresh.
func (d *Directory) Fences() map[string]store.Fence {
	d.mu.Lock()
	defer d.mu.Unlock()
	return maps.Clone(d.fences)
}

func (d *Directory) reloadFences(ctx context.Context, changes store.Changes) error {
	stored, err := d.opts.Store.ChangedFences(ctx, changes)
	if err != nil {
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
