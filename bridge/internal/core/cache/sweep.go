package cache

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// sweepBatchSize is the maximum number of rows or links that Sweep and the other bulk deletions submit in one task.
const sweepBatchSize = 500

// Sweep deletes the rows or links with the given keys from a row group. The caller passes the keys that Entries
// returned but that are missing from the agent's complete snapshot. Like a write, the deletion runs after the account's
// earlier writes, and fails with ErrFenced if fence is outdated.
func (w *Writer) Sweep(ctx context.Context, fence store.Fence, g *linkv1.Group, keys []string) (deleted int,
	err error) {
	account := fence.Account
	items := make([]writeItem, 0, len(keys))
	for _, key := range keys {
		it, err := w.newSweepItem(account, g, key)
		if err != nil {
			return 0, fmt.Errorf("cannot sweep %s of account %q: %w", g.GetType(), account, err)
		}
		items = append(items, it)
	}
	return w.deleteItems(ctx, fence, items)
}

func (w *Writer) newSweepItem(account string, g *linkv1.Group, key string) (writeItem, error) {
	t := cats.Type(g.GetType())
	it := writeItem{typ: t, relType: g.GetRelType(), entryKey: key}
	if it.relType != "" {
		it.link = &store.Link{UUID: key}
		return it, nil
	}
	id, err := w.rowIDFromEntryKey(account, t, key)
	it.row = store.Row{ID: id, CachingAgent: w.agentName(account, t)}
	return it, err
}

// deleteItems submits deletions in batches and waits for them.
func (w *Writer) deleteItems(ctx context.Context, fence store.Fence, items []writeItem) (deleted int, err error) {
	for part := range slices.Chunk(items, sweepBatchSize) {
		t := &writeTask{account: fence.Account, agentInstance: fence.HolderInstance, epoch: fence.Epoch, items: part}
		for i := range part {
			t.sizeBytes += part[i].size()
		}
		o, err := w.submitAndWait(ctx, t)
		deleted += o.deletedCount
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// DeleteOrphanedRows deletes the rows and links of a row group that are stored under an outdated caching agent name.
// Clouddriver would otherwise merge them with the current rows forever.
//
// Such rows have two causes. Clouddriver polled the account with several cache threads before the account had an agent,
// or a kind was later added to the account's customResources.
//
// Call DeleteOrphanedRows only after the row group is in sync, so that the current rows exist before the outdated rows
// are deleted.
func (w *Writer) DeleteOrphanedRows(ctx context.Context, fence store.Fence, g *linkv1.Group) (deleted int, err error) {
	account := fence.Account
	t, rel := cats.Type(g.GetType()), cats.Type(g.GetRelType())
	return w.deleteUntilEmpty(ctx, fence, func() ([]writeItem, error) {
		if rel == "" {
			rows, err := w.opts.Store.RowsOfOtherCachingAgents(ctx, w.rowTable(t), account, w.agentName(account, t),
				sweepBatchSize)
			return rowItems(t, rows), err
		}
		links, err := w.opts.Store.LinksOfOtherCachingAgents(ctx, w.linkTable(t), string(rel), account,
			w.relAgentName(account,
				rel),
			sweepBatchSize)
		return linkItems(t, g.GetRelType(), links), err
	})
}

// deleteUntilEmpty repeatedly calls find and deletes the returned items, until find returns no items. It counts the
// items itself, because a transaction's count of deleted rows includes the writes of other accounts.
func (w *Writer) deleteUntilEmpty(ctx context.Context, fence store.Fence, find func() ([]writeItem, error)) (
	deleted int, err error) {
	for first := ""; ; {
		items, err := find()
		if err != nil || len(items) == 0 {
			return deleted, err
		}
		// If a deleted item reappears immediately, another writer is recreating it, and this loop would never end.
		if items[0].identity() == first {
			w.opts.Log.Warn("deleted rows reappeared and were left in place; check whether a Clouddriver still polls this account", "account", fence.Account, "first", first, "at_least", len(items))
			return deleted, nil
		}
		first = items[0].identity()
		if _, err := w.deleteItems(ctx, fence, items); err != nil {
			return deleted, err
		}
		deleted += len(items)
	}
}

// FindOrphanedRows returns, for each of the accounts, the row groups that have rows or links under an outdated caching
// agent name. Its cost does not depend on the number of current rows.
func (w *Writer) FindOrphanedRows(ctx context.Context, accounts []string) (map[string][]*linkv1.Group, error) {
	rowTables, _, err := w.opts.Store.CacheTables(ctx)
	if err != nil {
		return nil, err
	}

	accounts = slices.Sorted(slices.Values(accounts))
	found := map[string][]*linkv1.Group{}
	for _, table := range rowTables {
		t, err := w.tableType(ctx, table)
		if err != nil {
			return nil, err
		}
		if t == "" {
			continue
		}
		for _, isLinks := range []bool{false, true} {
			if err := w.findOrphansOfType(ctx, t, isLinks, accounts, found); err != nil {
				return nil, err
			}
		}
	}
	return found, nil
}

// findOrphansOfType adds the row groups of one table to found. The accounts must be sorted.
func (w *Writer) findOrphansOfType(ctx context.Context, t cats.Type, isLinks bool, accounts []string,
	found map[string][]*linkv1.Group) error {
	table := w.dialect.TableName(w.opts.TableNamespace, t, isLinks)
	ownerTable := table
	if t == cats.Applications && !isLinks {
		ownerTable = w.rowTable(cats.Clusters)
	}
	currentAgent := func(account, relType string) string {
		if isLinks {
			return w.relAgentName(account, cats.Type(relType))
		}
		return w.agentName(account, t)
	}
	agents, err := w.opts.Store.OrphanCandidates(ctx, table, isLinks, accounts, currentAgent)
	if err != nil {
		return err
	}

	for _, agent := range agents {
		account, err := w.opts.Store.AccountOfCachingAgent(ctx, ownerTable, agent, isLinks)
		if err != nil {
			return err
		}
		relType := ""
		if isLinks {
			relType, _, _ = strings.Cut(agent, ":")
		}
		_, isSelected := slices.BinarySearch(accounts, account)
		if !isSelected || agent == currentAgent(account, relType) {
			continue
		}

		isListed := slices.ContainsFunc(found[account], func(g *linkv1.Group) bool {
			return g.GetType() == string(t) && g.GetRelType() == relType
		})
		if !isListed {
			found[account] = append(found[account], &linkv1.Group{Type: string(t), RelType: relType})
		}
	}
	return nil
}

const linkTableSuffix = "_rel"

// tableType returns the type of the rows in a table, or "" if the table is empty or belongs to another provider or
// table namespace. The type cannot be derived from the table name, in which all characters except letters and digits
// are replaced by underscores.
func (w *Writer) tableType(ctx context.Context, table string) (cats.Type, error) {
	id, err := w.opts.Store.SampleRowID(ctx, table)
	if err != nil || id == "" {
		return "", err
	}
	_, key, err := cats.ParseID(id)
	if err != nil || !strings.EqualFold(w.rowTable(key.Type), table) {
		return "", nil //nolint:nilerr // another provider's
	}
	return key.Type, nil
}

// RemoveAccount deletes all of an account's data from Clouddriver's tables, no matter who wrote it. It first moves the
// account's fence to a new epoch, which blocks further writes.
//
// If a session attaches the account during the removal, RemoveAccount stops without an error, because that session
// resyncs the remaining rows.
//
// If the account has not been attached since its last removal, RemoveAccount deletes nothing. Any rows then come from
// Clouddriver's own polling.
func (w *Writer) RemoveAccount(ctx context.Context, account string) (deleted int, err error) {
	epoch, _, err := w.opts.Store.Attach(ctx, account, "", 0)
	if err != nil || w.removals.isAlreadyRemoved(account, epoch) {
		return 0, err
	}
	deleted, err = w.deleteAccountRows(ctx, store.Fence{Account: account, Epoch: epoch})
	if errors.Is(err, ErrFenced) {
		return deleted, w.checkReattached(ctx, account)
	}
	if err != nil {
		return deleted, err
	}
	w.removals.record(account, epoch)
	return deleted, nil
}

// DeleteAllRows is like RemoveAccount for an account that is already fenced. Several bridges can call it concurrently.
func (w *Writer) DeleteAllRows(ctx context.Context, fence store.Fence) error {
	_, err := w.deleteAccountRows(ctx, fence)
	return err
}

func (w *Writer) deleteAccountRows(ctx context.Context, fence store.Fence) (deleted int, err error) {
	w.invalidateLayout()
	tables, err := w.findAccountTables(ctx, fence.Account)
	if err != nil {
		return 0, err
	}
	for probe, t := range tables {
		n, err := w.removeFromTable(ctx, fence, probe, t)
		deleted += n
		if err != nil {
			return deleted, fmt.Errorf("cannot remove account %q: %w", fence.Account, err)
		}
	}
	return deleted, w.opts.Store.DeleteRevisions(ctx, fence)
}

// maxTrackedRemovals limits the size of removalHistory.
const maxTrackedRemovals = 10_000

// removalHistory records the epoch at which each account's removal completed.
type removalHistory struct {
	mu     sync.Mutex
	epochs map[string]uint64
}

func (r *removalHistory) record(account string, epoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.epochs) >= maxTrackedRemovals {
		clear(r.epochs) // Forgetting is safe: a repeated removal only scans the account's rows again.
	}
	r.epochs[account] = epoch
}

// isAlreadyRemoved reports whether the account's last removal completed at the previous epoch. In that case no session
// has attached the account since.
func (r *removalHistory) isAlreadyRemoved(account string, epoch uint64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	last, ok := r.epochs[account]
	delete(r.epochs, account)
	if !ok || last+1 != epoch {
		return false
	}
	r.epochs[account] = epoch
	return true
}

// checkReattached finds out why the removal of an account failed with ErrFenced. It returns nil if a session reattached
// the account, which cancels the removal. If another removal is running, it returns an error so that the caller
// retries, because the other removal may fail.
func (w *Writer) checkReattached(ctx context.Context, account string) error {
	fences, err := w.opts.Store.Fences(ctx)
	if err != nil {
		return err
	}
	if fences[account].HolderInstance == "" {
		return fmt.Errorf("cannot remove account %q: another removal is in progress; will retry", account)
	}
	w.opts.Log.Info("account was declared again while it was being removed", "account", account)
	return nil
}

func (w *Writer) removeFromTable(ctx context.Context, fence store.Fence, probe store.TableProbe,
	t cats.Type) (deleted int, err error) {
	return w.deleteUntilEmpty(ctx, fence, func() ([]writeItem, error) {
		if probe.RelType == "" {
			rows, err := w.opts.Store.RowsOfAccount(ctx, probe.Table, fence.Account, sweepBatchSize)
			return rowItems(t, rows), err
		}
		links, err := w.opts.Store.LinksOfAccount(ctx, probe.Table, probe.RelType, fence.Account, sweepBatchSize)
		return linkItems(t, probe.RelType, links), err
	})
}

func rowItems(t cats.Type, rows []store.Row) []writeItem {
	items := make([]writeItem, len(rows))
	for i, r := range rows {
		items[i] = writeItem{typ: t, row: r, entryKey: r.ID}
	}
	return items
}

func linkItems(t cats.Type, rel string, links []store.Link) []writeItem {
	items := make([]writeItem, len(links))
	for i := range links {
		items[i] = writeItem{typ: t, relType: rel, link: &links[i], entryKey: links[i].UUID}
	}
	return items
}
