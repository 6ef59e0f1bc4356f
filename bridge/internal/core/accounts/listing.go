package accounts

import (
	"slices"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file lets the readers of Clouddriver's account list visit only the accounts that have changed.

// maxRecentChanges bounds Registry.recentChanges. A reader that is further behind gets all accounts.
const maxRecentChanges = 4096

// ListedAccount is the part of an Account that Clouddriver sees.
type ListedAccount struct {
	Declaration *linkv1.Account
	Facts       *linkv1.Facts
}

// Listing has the accounts that Clouddriver should list. See call.AccountChanges for the fields.
type Listing struct {
	Revision           uint64
	IsFull, IsComplete bool
	Accounts           []ListedAccount
	Removed            []string
}

// ListChanges returns the accounts that may have changed after a revision, sorted by name. Revision 0 selects all
// accounts. An account that is leaving its agent counts as removed.
func (r *Registry) ListChanges(revision uint64) Listing {
	r.mu.Lock()
	defer r.mu.Unlock()
	names, isFull := r.namesChangedSinceLocked(revision)
	listing := Listing{Revision: r.listRevision, IsFull: isFull, IsComplete: r.loaded,
		Accounts: make([]ListedAccount, 0, len(names))}
	for _, name := range names {
		a := r.accounts[name]
		if a == nil || r.isDepartingLocked(name) {
			listing.Removed = append(listing.Removed, name)
			continue
		}
		listing.Accounts = append(listing.Accounts, ListedAccount{Declaration: a.Declaration, Facts: a.Facts})
	}
	return listing
}

// isDepartingLocked reports whether ReturnedOrUnlistedAccounts has an account. The caller must hold r.mu.
func (r *Registry) isDepartingLocked(name string) bool {
	if _, isReturned := r.returnedAt[name]; isReturned {
		return true
	}
	accountReturn, isReturning := r.returns[name]
	return isReturning && accountReturn.IsUnlisted()
}

// namesChangedSinceLocked returns the sorted names that have changed after a revision, or all names if the changes are
// unknown. The caller must hold r.mu, and must not modify the result.
func (r *Registry) namesChangedSinceLocked(revision uint64) (names []string, isFull bool) {
	oldestRevision := r.listRevision - uint64(len(r.recentChanges))
	if revision == 0 || revision < oldestRevision {
		return r.namesLocked(), true
	}
	names = slices.Clone(r.recentChanges[revision-oldestRevision:])
	slices.Sort(names)
	return slices.Compact(names), false
}

// notifyChangedLocked wakes watchers after a change that may affect any account. The caller must hold r.mu.
func (r *Registry) notifyChangedLocked() {
	r.recentChanges = nil
	r.advanceRevisionLocked()
}

// notifyAccountChangedLocked wakes watchers after a change of one account. The caller must hold r.mu.
func (r *Registry) notifyAccountChangedLocked(name string) {
	if len(r.recentChanges) == maxRecentChanges {
		r.recentChanges = r.recentChanges[1:]
	}
	r.recentChanges = append(r.recentChanges, name)
	r.advanceRevisionLocked()
}

func (r *Registry) advanceRevisionLocked() {
	r.listRevision++
	close(r.changed)
	r.changed = make(chan struct{})
}

// notifyBuiltInChanged wakes watchers after the reservations or the built-in accounts have changed.
func (r *Registry) notifyBuiltInChanged() {
	names, isFull := r.builtIn.TakeChangedNames()
	r.mu.Lock()
	defer r.mu.Unlock()
	if isFull {
		r.changedNames.Add(AnyUnacceptedName)
		r.notifyChangedLocked()
		return
	}
	r.changedNames.Add(names...)
	for _, name := range names {
		r.notifyAccountChangedLocked(name)
	}
}
