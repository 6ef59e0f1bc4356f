package inventory

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
)

// This file decides which accounts are loaded or refreshed ahead of their turn.

const (
	// maxPriorityAccounts limits the accounts that are refreshed ahead of their turn.
	maxPriorityAccounts = 1000
	// maxWantedSelections limits the selections that are loaded ahead of their turn.
	maxWantedSelections = 32
)

// request records a use of the index, and wakes Run. The accounts of the newest request come first.
func (x *Index) request(s Selection, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.usedAt = now
	if s.Accounts != nil || s.Allows != nil {
		x.wanted = append(x.wanted, s)
	}
	if len(s.Likely) > 0 {
		x.wanted = append(x.wanted, Selection{Accounts: s.Likely, Allows: s.Allows})
	}
	x.wanted = x.wanted[max(0, len(x.wanted)-maxWantedSelections):]
	if len(s.Accounts) <= maxPriorityAccounts {
		older := slices.DeleteFunc(x.priority, func(account string) bool {
			_, found := slices.BinarySearch(s.Accounts, account)
			return found
		})
		x.priority = slices.Concat(x.loadedOldestFirst(s.Accounts),
			older[:min(len(older), maxPriorityAccounts-len(s.Accounts))])
	}
	wake.Notify(x.wake)
}

// loadedOldestFirst returns the loaded accounts, the oldest first. In any fixed order, a page that repeats its request
// would keep the last accounts from being refreshed. The caller must hold x.mu.
func (x *Index) loadedOldestFirst(accounts []string) (names []string) {
	var entries []*entry
	for _, name := range accounts {
		// A single account is always queued, because a load that is in progress can be too old for the request.
		if e := x.findEntry(name); e != nil && (!e.CheckedAt.IsZero() || len(accounts) == 1) {
			entries = append(entries, e)
		}
	}
	slices.SortStableFunc(entries, func(a, b *entry) int { return a.CheckedAt.Compare(b.CheckedAt) })
	for _, e := range entries {
		names = append(names, e.Name)
	}
	return names
}

// IsLoading reports whether any account is not loaded yet.
func (x *Index) IsLoading() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.listedAt.IsZero() || slices.ContainsFunc(x.entries, func(e *entry) bool { return e.CheckedAt.IsZero() })
}

// loadWanted loads one batch of the requested accounts that are not loaded yet, and reports whether it loaded any.
func (x *Index) loadWanted(ctx context.Context) bool {
	batch := x.nextWanted()
	if !x.check(ctx, x.refresh(ctx, batch)) {
		x.update(func() { x.wanted = nil }) // An account that always fails must not block the others.
		return false
	}
	return len(batch) > 0
}

// nextWanted returns a batch of the newest selection that is not loaded completely. It drops the newer selections.
func (x *Index) nextWanted() (batch []*entry) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for ; len(x.wanted) > 0; x.wanted = x.wanted[:len(x.wanted)-1] {
		for _, e := range x.entries {
			if len(batch) < accountsPerBatch && e.CheckedAt.IsZero() && x.wanted[len(x.wanted)-1].includes(e.Name) {
				batch = append(batch, e)
			}
		}
		if len(batch) > 0 {
			break
		}
	}
	return batch
}

// refreshPriority refreshes one batch of priority accounts, and reports whether there were any.
func (x *Index) refreshPriority(ctx context.Context) bool {
	x.mu.Lock()
	n := min(len(x.priority), accountsPerBatch)
	names := slices.Clone(x.priority[:n])
	x.priority = x.priority[n:]
	x.mu.Unlock()
	var batch []*entry
	for _, name := range names {
		if e := x.findEntry(name); e != nil {
			batch = append(batch, e)
		}
	}
	x.check(ctx, x.refresh(ctx, batch))
	return n > 0
}
