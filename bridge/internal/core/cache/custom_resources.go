package cache

import (
	"slices"
	"sync"

	"github.com/fairlead/fairlead/proto/cats"
)

// customResourceIndex holds the custom resource kinds that each account declares. The writer needs them because
// Clouddriver stores rows of these kinds under a different value in the agent column.
type customResourceIndex struct {
	mu        sync.RWMutex
	byAccount map[string][]string
	// relocatedTypes holds at most maxTables types for TakeRelocatedTypes.
	relocatedTypes map[cats.Type]bool
}

// SetCustomResources sets the custom resources that an account declares. Pass an empty list for an account that was
// removed.
func (w *Writer) SetCustomResources(account string, customResources []string) {
	w.customResources.mu.Lock()
	defer w.customResources.mu.Unlock()
	if previous := w.customResources.byAccount[account]; !slices.Equal(previous, customResources) {
		w.customResources.markRelocated(slices.Concat(previous, customResources))
	}

	if len(customResources) == 0 {
		delete(w.customResources.byAccount, account)
		return
	}
	if w.customResources.byAccount == nil {
		w.customResources.byAccount = map[string][]string{}
	}
	w.customResources.byAccount[account] = customResources
}

// TakeRelocatedTypes returns the types whose agent column may have changed for some account since the last call. Their
// rows move only in a comparison.
func (w *Writer) TakeRelocatedTypes() map[cats.Type]bool {
	w.customResources.mu.Lock()
	defer w.customResources.mu.Unlock()
	types := w.customResources.relocatedTypes
	w.customResources.relocatedTypes = nil
	return types
}

// markRelocated adds kinds to relocatedTypes. The caller holds d.mu.
func (d *customResourceIndex) markRelocated(kinds []string) {
	if d.relocatedTypes == nil {
		d.relocatedTypes = map[cats.Type]bool{}
	}
	for _, kind := range kinds {
		if len(d.relocatedTypes) < maxTables {
			d.relocatedTypes[cats.Type(kind)] = true
		}
	}
}

// contains reports whether an account declares t as a custom resource.
func (d *customResourceIndex) contains(account string, t cats.Type) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Contains(d.byAccount[account], string(t))
}
