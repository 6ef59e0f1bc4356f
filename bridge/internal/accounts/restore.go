package accounts

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file repairs the rows that a database restore has made older than the entries in memory.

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
	declaration, err := encodeDeclaration(entry.Declaration, entry.owner)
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
