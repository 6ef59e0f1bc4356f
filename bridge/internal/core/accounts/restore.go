package accounts

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// This file repairs the rows that a database restore has made older than the entries in memory.

// errRowRestored means that a write found a reverted row, and changed nothing. A new revision of that row would bring
// its old declaration and permissions back on every bridge.
var errRowRestored = errors.New("a database restore has reverted the account")

// maxRepairAttempts limits how often one write repairs its row.
const maxRepairAttempts = 3

// writeWithRepair calls write, which must pass the stored row to checkNotRestored. If a restore has reverted the row,
// writeWithRepair repairs the row and calls write again.
func (r *Registry) writeWithRepair(ctx context.Context, name string, write func() error) error {
	for range maxRepairAttempts {
		if err := r.repairRow(ctx, name); err != nil {
			return err
		}
		if err := write(); !errors.Is(err, errRowRestored) {
			return err
		}
	}
	return fmt.Errorf("cannot store account %q: %w", name, errRowRestored)
}

// minRevision returns the lowest revision that an account's row can have from now on, unless a restore reverts it.
func (r *Registry) minRevision(name string) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry := r.accounts[name]
	if entry == nil {
		return 0
	}
	if entry.lostRevision != 0 { // The entry has the revision of the reverted row.
		return entry.revision + 1
	}
	return entry.revision
}

// checkNotRestored returns errRowRestored if a row is below minRevision, and then marks its entry for a repair. The
// caller must get minRevision before it reads the row.
func (r *Registry) checkNotRestored(row store.Account, minRevision uint64) error {
	if row.Revision >= minRevision {
		return nil
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if entry := r.accounts[row.Name]; entry != nil && entry.revision <= minRevision { // A later entry is repaired.
		r.markRestored(entry, store.AccountHeader{Name: row.Name, Revision: row.Revision})
	}
	return errRowRestored
}

// markRestored records that an entry's row has an earlier revision. The entry keeps its content but takes that
// revision, so that any later write replaces the entry. The caller must hold r.mu.
func (r *Registry) markRestored(entry *accountEntry, header store.AccountHeader) {
	entry.lostRevision = max(entry.lostRevision, entry.revision)
	entry.revision = header.Revision
	r.changedNames.Add(header.Name)
}

// NeedsRepair reports whether a restore has reverted an account's row. The next declaration repairs the row.
func (r *Registry) NeedsRepair(name string) bool {
	_, isRestored := r.copyRestoredEntry(name)
	return isRestored
}

func (r *Registry) copyRestoredEntry(name string) (accountEntry, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	entry := r.accounts[name]
	if entry == nil || entry.lostRevision == 0 {
		return accountEntry{}, false
	}
	return *entry, true
}

// repairRow stores an entry again if a restore has reverted its row. It writes the declaration and the facts together,
// because every bridge loads the whole row of a new revision.
func (r *Registry) repairRow(ctx context.Context, name string) error {
	entry, isRestored := r.copyRestoredEntry(name)
	if !isRestored {
		return nil
	}
	declaration, err := entry.encodeDeclaration()
	if err != nil {
		return fmt.Errorf("cannot encode account %q: %w", name, err)
	}
	facts, err := protojson.Marshal(entry.Facts)
	if err != nil {
		return fmt.Errorf("cannot encode the cluster information of account %q: %w", name, err)
	}

	repaired := store.Account{Name: name, DeclarationJSON: declaration, ClusterInfoJSON: string(facts),
		Agent: entry.DeclaringAgent, Revision: entry.revision}
	if err := r.opts.Store.RepairAccount(ctx, repaired, entry.lostRevision); err != nil {
		return err
	}
	rows, err := r.opts.Store.Accounts(ctx, []string{name})
	for _, row := range rows {
		r.applyRow(row)
	}
	return err
}
