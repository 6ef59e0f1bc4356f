package inventory

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func lastAccounts(n int) (names []string) {
	for i := 200 - n; i < 200; i++ {
		names = append(names, fmt.Sprintf("account-%03d", i))
	}
	return names
}

func TestIndex_CompletesRepeatedRequestBeforeOtherAccounts(t *testing.T) {
	names := lastAccounts(3 * accountsPerBatch)
	for name, s := range map[string]Selection{
		"by name":       {Accounts: names},
		"by permission": {Allows: func(account string) bool { return slices.Contains(names, account) }},
	} {
		synctest.Test(t, func(t *testing.T) {
			x := startIndex(t, newSlowCache(t, 0), 0)
			if view := x.View(t.Context(), s); len(view.Accounts) == 0 {
				t.Errorf("%s: the first view is empty", name)
			}
			for !x.View(t.Context(), s).IsComplete() {
			}
			if got := len(x.snapshot(Selection{}).Accounts); got != len(names) {
				t.Errorf("%s: %d accounts were loaded, want only the %d requested ones", name, got, len(names))
			}
		})
	}
}

func TestIndex_RefreshesOldestRequestedAccountsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := newSlowCache(t, 0)
		x, s := startIndex(t, cache, 0), Selection{Accounts: lastAccounts(2 * accountsPerBatch)}
		for !x.View(t.Context(), Selection{}).IsComplete() {
		}
		synctest.Wait()
		x.update(func() {
			for _, name := range s.Accounts[accountsPerBatch:] {
				x.findEntry(name).CheckedAt = time.Now().Add(-time.Hour)
			}
		})
		// Each request would otherwise restart the refresh at the same accounts.
		var next []string
		cache.put(t, s.Accounts[accountsPerBatch], web("2", 1, 0)...)
		cache.with(func() {
			cache.beforeScan = func() { x.update(func() { next = slices.Clone(x.priority) }) }
		})
		x.View(t.Context(), s)
		synctest.Wait()
		if !slices.Equal(next, s.Accounts[:accountsPerBatch]) {
			t.Errorf("while the oldest accounts are refreshed, the queue is %q", next)
		}
	})
}

func TestIndex_LoadsSmallAccountsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cache := &fakeCache{bodyDelay: 10 * time.Millisecond}
		cache.put(t, "large", web("1", 1000, 0)...)
		cache.put(t, "small", web("1", 1, 0)...)
		x := startIndex(t, cache, 0)
		if view := x.View(t.Context(), Selection{}); len(view.Accounts) != 1 || view.Pending != 1 {
			t.Errorf("the first view has %d accounts and %d pending", len(view.Accounts), view.Pending)
		}
	})
}

func TestIndex_LoadsLikelyAccountsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startIndex(t, newSlowCache(t, 0), 0)
		view := x.View(t.Context(), Selection{Likely: lastAccounts(1)})
		if len(view.Accounts) != 1 || view.Accounts[0].Name != "account-199" || view.Pending != 199 {
			t.Errorf("the first view has %d accounts and %d pending", len(view.Accounts), view.Pending)
		}
	})
}
