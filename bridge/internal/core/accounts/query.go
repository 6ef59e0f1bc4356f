package accounts

import (
	"maps"
	"slices"
	"strconv"
	"time"
)

// accountWithSessions returns the Account of an entry with its session fields filled in. The caller must hold r.mu.
func (r *Registry) accountWithSessions(a *accountEntry) Account {
	name := a.Declaration.GetName()
	var sessions, bridges []string
	var starts []int64
	for _, s := range r.opts.Directory.LocalSessions(name) {
		sessions, starts = append(sessions, s.SessionID), append(starts, s.ConnectedAt)
	}
	for _, s := range r.opts.Directory.RemoteSessions(name) {
		bridges, starts = append(bridges, s.BridgeName), append(starts, s.ConnectedAt)
	}
	slices.Sort(bridges)
	view := a.Account
	view.IsPolled = r.opts.Polling
	if len(starts) > 0 {
		view.ConnectedSince = time.UnixMilli(slices.Min(starts))
	}
	view.LastSeen, view.LocalSessionIDs, view.OtherBridges = r.lastSeen(a), sessions, slices.Compact(bridges)
	view.IsReconnecting = !view.IsConnected() && r.wasRecentlyServed(name)
	return view
}

// lastSeen returns when an account was last served. It uses the later of the times in the account's row and in the
// directory. The row alone is not enough, because it is updated only when a session ends, and not if the bridge dies.
func (r *Registry) lastSeen(a *accountEntry) time.Time {
	if seen := r.opts.Directory.LastServedAt(a.Declaration.GetName()); seen.After(a.LastSeen) {
		return seen
	}
	return a.LastSeen
}

// List returns all accounts sorted by name. The revision changes with every change that is visible to Clouddriver.
// complete is false until the accounts have been loaded from the database.
func (r *Registry) List() (all []Account, revision string, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all = make([]Account, 0, len(r.accounts))
	for _, name := range r.namesLocked() {
		all = append(all, r.accountWithSessions(r.accounts[name]))
	}
	return all, strconv.FormatUint(r.listRevision, 10), r.loaded
}

// ListWithoutSessions is like List, but several times faster, because it omits the fields about sessions.
func (r *Registry) ListWithoutSessions() (all []Account, complete bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	all = make([]Account, 0, len(r.accounts))
	for _, name := range r.namesLocked() {
		all = append(all, r.accounts[name].Account)
	}
	return all, r.loaded
}

// namesLocked returns the sorted names of all accounts. The caller must hold r.mu, and must not modify the result.
func (r *Registry) namesLocked() []string {
	if r.sortedNames == nil {
		r.sortedNames = slices.Sorted(maps.Keys(r.accounts))
	}
	return r.sortedNames
}

// Get returns the account with the given name.
func (r *Registry) Get(name string) (Account, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	a := r.accounts[name]
	if a == nil {
		return Account{}, false
	}
	return r.accountWithSessions(a), true
}

// Has reports whether an account with the given name exists.
func (r *Registry) Has(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.accounts[name] != nil
}

// Len returns the number of accounts.
func (r *Registry) Len() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.accounts)
}

// IsComplete reports whether the accounts have been loaded from the database.
func (r *Registry) IsComplete() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.loaded
}
