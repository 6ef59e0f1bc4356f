package accounts

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/decision"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// maxAccountsPerLoad bounds the rows that are in memory as JSON at one time.
const maxAccountsPerLoad = 200

// accountDiff is the difference between the registry and the changed rows.
type accountDiff struct {
	// outdated has the accounts whose rows are new or newer.
	outdated       []string
	hasNewAccounts bool
	// removing has the accounts whose rows are being removed, and missing has the accounts without a row.
	removing, missing []string
}

func (d accountDiff) isEmpty() bool { return len(d.outdated)+len(d.removing)+len(d.missing) == 0 }

// reload updates the changed accounts from the database, and lists the returned accounts. before and
// writesBefore are the suspensions and r.writeSeq when the poll started. The caller must hold r.pollMu.
func (r *Registry) reload(ctx context.Context, changes store.Changes, before store.AccountSuspensions,
	writesBefore uint64) (map[string]int64, error) {
	requestedAt := time.Now()
	headers, err := r.opts.Store.ChangedAccounts(ctx, changes)
	if err != nil {
		return nil, err
	}
	diff := r.applyHeaders(changes, headers, requestedAt)
	if diff.isEmpty() && r.IsComplete() {
		return before.ReturnedAt, nil
	}

	// Read the returned accounts after the accounts, so that a returned account is not mistaken for a removed account.
	returned, err := r.opts.Store.ReturnedAccounts(ctx)
	if err != nil {
		return nil, err
	}

	if diff.hasNewAccounts || !r.IsComplete() { // Load the sessions first, or a new account would appear disconnected.
		if err := r.opts.Directory.Refresh(ctx); err != nil {
			return nil, err
		}
	}
	for _, name := range diff.removing {
		// Agents continue to declare an account that was released, or that they wait for.
		_, isReturned := returned[name]
		isStillDeclared := isReturned || before.Returns[name].LeavesAgentsWaiting()
		if !isStillDeclared && r.hasEntryFrom(name, writesBefore) {
			r.notifyRemovalListener(name)
		}
	}
	r.dropEntries(slices.Concat(diff.removing, diff.missing), writesBefore)

	for names := range slices.Chunk(diff.outdated, maxAccountsPerLoad) {
		rows, err := r.opts.Store.Accounts(ctx, names)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			r.applyRow(row)
		}
	}
	return returned, nil
}

// applyHeaders updates the last-seen times and r.removingRows, and returns the remaining differences.
// An entry that was cached after requestedAt can be newer than its header without a restore.
func (r *Registry) applyHeaders(changes store.Changes, headers []store.AccountHeader,
	requestedAt time.Time) (diff accountDiff) {
	r.mu.Lock()
	defer r.mu.Unlock()
	missing := sets.New(changes.Keys...)
	if changes.All {
		missing = sets.KeySet(r.accounts)
		clear(r.removingRows)
	}
	for _, name := range changes.Keys {
		delete(r.removingRows, name)
	}

	for _, header := range headers {
		name := header.Name
		missing.Delete(name)
		switch existing := r.accounts[name]; {
		case header.RemovalInProgress:
			r.removingRows[name] = true
			diff.removing = append(diff.removing, name)
		case existing == nil:
			diff.hasNewAccounts = true
			diff.outdated = append(diff.outdated, name)
		case existing.revision < header.Revision:
			diff.outdated = append(diff.outdated, name)
		case existing.revision > header.Revision && existing.cachedAt.Before(requestedAt):
			r.markRestored(existing, header)
		case header.LastSeenAt > max(0, existing.LastSeen.UnixMilli()):
			existing.LastSeen = time.UnixMilli(header.LastSeenAt)
		}
	}
	diff.missing = missing.UnsortedList()
	return diff
}

// hasEntryFrom reports whether an account is in memory, and this bridge has not written it after writeSeq.
func (r *Registry) hasEntryFrom(name string, writeSeq uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	existing := r.accounts[name]
	return existing != nil && existing.lastWriteSeq <= writeSeq
}

// dropEntries removes accounts from memory, except those that this bridge wrote after the poll had started.
func (r *Registry) dropEntries(names []string, writesBefore uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		existing := r.accounts[name]
		if existing == nil {
			continue
		}
		if existing.lastWriteSeq > writesBefore {
			r.unconfirmed.Add(name)
			continue
		}
		r.deleteEntry(name)
	}
}

// applyRow stores a row in memory, unless the registry has the same or a later revision.
func (r *Registry) applyRow(row store.Account) {
	if row.RemovalInProgress {
		return
	}
	entry, err := decodeRow(row)
	if err != nil {
		r.opts.Log.Error("failed to decode an account from the database", "account", row.Name, "error", err)
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if existing := r.accounts[row.Name]; existing == nil || existing.revision < row.Revision {
		r.putEntry(row.Name, entry)
		r.unconfirmed.Remove(row.Name)
	}
}

// loadMissingAccounts queries the database for the declared accounts that are not in memory. Another bridge may have
// just bound one of their names to a cluster. If the query fails, loadMissingAccounts returns the names that it could
// not verify.
func (r *Registry) loadMissingAccounts(ctx context.Context, declared []*linkv1.Account) (unverified map[string]bool,
	err error) {
	var unknown []string
	r.mu.Lock()
	for _, d := range declared {
		name := d.GetName()
		if r.accounts[name] == nil && !r.removalsInProgress[name] && decision.CheckName(name) == "" {
			unknown = append(unknown, name)
		}
	}
	r.mu.Unlock()
	rows, err := r.opts.Store.Accounts(ctx, unknown)
	if err != nil {
		unverified = make(map[string]bool, len(unknown))
		for _, name := range unknown {
			unverified[name] = true
		}
		return unverified, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, row := range rows {
		if row.RemovalInProgress || r.accounts[row.Name] != nil || r.removalsInProgress[row.Name] {
			continue
		}
		a, err := decodeRow(row)
		if err != nil {
			continue // Skip the row. The next call to r.poll logs the error.
		}
		r.writeSeq++ // Count this as a write, so that a concurrent poll that missed the row does not drop it.
		a.lastWriteSeq = r.writeSeq
		r.putEntry(row.Name, a)
	}
	return unverified, nil
}
