package cache

import (
	"slices"
	"sync"

	"github.com/fairlead/fairlead/proto/cats"
)

// declared are the custom resources that accounts' declarations name: their rows carry another agent's name.
type customResourceIndex struct {
	mu        sync.RWMutex
	byAccount map[string][]string
}

// Declared tells which custom resources an account's declaration names; none: also of an account that is gone.
func (w *Writer) SetCustomResources(account string, customResources []string) {
	w.customResources.mu.Lock()
	defer w.customResources.mu.Unlock()
	if len(customResources) == 0 {
		delete(w.customResources.byAccount, account)
		return
	}
	if w.customResources.byAccount == nil {
		w.customResources.byAccount = map[string][]string{}
	}
	w.customResources.byAccount[account] = customResources
}

// names tells whether an account's declaration names a type.
func (d *customResourceIndex) contains(account string, t cats.Type) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	return slices.Contains(d.byAccount[account], string(t))
}
