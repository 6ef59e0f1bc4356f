package cache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// sweepChunk is how many rows one transaction of a sweep deletes.
const sweepBatchSize = 500

// Sweep deletes what a completed snapshot of a group does not hold, by entry keys as Entries gave them. It is fenced
// like a write, and comes after every write of the account that was submitted before.
func (w *Writer) Sweep(ctx context.Context, fence store.Fence, g *linkv1.Group, keys []string) (deleted int,
	err error) {
	account := fence.Account
	items := make([]item, 0, len(keys))
	for _, key := range keys {
		it, err := w.newSweepItem(account, g, key)
		if err != nil {
			return 0, fmt.Errorf("cannot sweep %s of account %q: %w", g.GetType(), account, err)
		}
		items = append(items, it)
	}
	return w.deleteItems(ctx, fence, items)
}

func (w *Writer) newSweepItem(account string, g *linkv1.Group, key string) (item, error) {
	t := cats.Type(g.GetType())
	it := item{typ: t, relType: g.GetRelType(), entryKey: key}
	if it.relType != "" {
		it.link = &store.Link{UUID: key}
		return it, nil
	}
	id, err := entryID(account, t, key)
	it.row = store.Row{ID: id, Agent: w.agentName(account, t)}
	return it, err
}

// delete writes deletions in chunks and waits for them.
func (w *Writer) deleteItems(ctx context.Context, fence store.Fence, items []item) (deleted int, err error) {
	for part := range slices.Chunk(items, sweepBatchSize) {
		t := &task{account: fence.Account, holder: fence.Holder, epoch: fence.Epoch, items: part}
		for i := range part {
			t.bytes += part[i].size()
		}
		o, err := w.submitAndWait(ctx, t)
		deleted += o.deleted
		if err != nil {
			return deleted, err
		}
	}
	return deleted, nil
}

// SweepLeftovers deletes rows and links of a group that other agent names of the same account hold: of polling with
// several cache threads before the account had an agent, or from before a kind came to the account's customResources.
// Clouddriver would merge them with ours for ever. Call it once the group has been found equal: what the leftovers
// showed is there by then.
func (w *Writer) SweepLeftovers(ctx context.Context, fence store.Fence, g *linkv1.Group) (deleted int, err error) {
	account := fence.Account
	t, rel := cats.Type(g.GetType()), cats.Type(g.GetRelType())
	return w.deleteUntilEmpty(ctx, fence, func() ([]item, error) {
		if rel == "" {
			rows, err := w.opts.Store.RowsOfOtherAgents(ctx, w.rowTable(t), account, w.agentName(account, t),
				sweepBatchSize)
			return rowItems(t, rows), err
		}
		links, err := w.opts.Store.LinksOfOtherAgents(ctx, w.linkTable(t), string(rel), account, w.relAgentName(account,
			rel),
			sweepBatchSize)
		return linkItems(t, g.GetRelType(), links), err
	})
}

// drain deletes what find finds, until it finds nothing. How many rows a transaction deleted does not tell that: other
// accounts' writes share it.
func (w *Writer) deleteUntilEmpty(ctx context.Context, fence store.Fence, find func() ([]item, error)) (deleted int,
	err error) {
	for first := ""; ; {
		items, err := find()
		if err != nil || len(items) == 0 {
			return deleted, err
		}
		// What is there again at once is somebody else's, who would keep us busy for ever.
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

// Leftovers finds the groups of accounts in which other agent names of the account than ours have rows or links. It
// asks each table for the names alone, which does not cost more where there are more rows.
func (w *Writer) FindLeftovers(ctx context.Context, include func(account string) bool) (map[string][]*linkv1.Group,
	error) {
	rows, links, err := w.opts.Store.CacheTables(ctx)
	if err != nil {
		return nil, err
	}
	found := map[string]map[string]*linkv1.Group{}
	for _, table := range slices.Concat(rows, links) {
		rowTable, isLinks := strings.CutSuffix(table, linkTableSuffix)
		isLinks = isLinks && slices.Contains(links, table)
		agents, err := w.opts.Store.CachingAgents(ctx, table, isLinks)
		if err != nil {
			return nil, err
		}
		t, typeLoaded := cats.Type(""), false
		for _, agent := range agents {
			rel, name := "", agent
			if isLinks {
				rel, name, _ = strings.Cut(agent, ":")
			}
			account, _, _ := strings.Cut(name, "/")
			if !include(account) {
				continue
			}
			if !typeLoaded {
				typeLoaded = true
				if t, err = w.tableType(ctx, rowTable); err != nil {
					return nil, err
				}
			}
			if t == "" || !isLinks && agent == w.agentName(account, t) || isLinks &&
				agent == w.relAgentName(account, cats.Type(rel)) {
				continue
			}
			if found[account] == nil {
				found[account] = map[string]*linkv1.Group{}
			}
			found[account][table+" "+rel] = &linkv1.Group{Type: string(t), RelType: rel}
		}
	}
	groups := make(map[string][]*linkv1.Group, len(found))
	for account, byTable := range found {
		for _, key := range slices.Sorted(maps.Keys(byTable)) {
			groups[account] = append(groups[account], byTable[key])
		}
	}
	return groups, nil
}

const linkTableSuffix = "_rel"

// typeOf is the type whose rows a table of ours holds, "" if it holds none or is not ours. A table's name does not
// tell: other characters than letters and digits have become underscores.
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

// Remove deletes everything that Clouddriver's tables hold of an account, whoever wrote it. It takes the account's
// fence from whoever has it. When somebody attaches the account in the meantime, Remove stops without an error: what it
// left is that session's, which compares all of it. When nobody has attached it since the last removal, what is there
// now is of Clouddriver's own polling, and stays.
func (w *Writer) Remove(ctx context.Context, account string) (deleted int, err error) {
	epoch, _, err := w.opts.Store.Attach(ctx, account, "", 0)
	if err != nil || w.removals.isRepeat(account, epoch) {
		return 0, err
	}
	w.invalidateLayout()
	tables, err := w.findAccountTables(ctx, account)
	if err != nil {
		return 0, err
	}
	for probe, t := range tables {
		n, err := w.removeFromTable(ctx, store.Fence{Account: account, Epoch: epoch}, probe, t)
		deleted += n
		if errors.Is(err, ErrFenced) {
			return deleted, w.checkReattached(ctx, account)
		}
		if err != nil {
			return deleted, fmt.Errorf("cannot remove account %q: %w", account, err)
		}
	}
	w.removals.record(account, epoch)
	return deleted, nil
}

// maximumRemovals bounds what is remembered of accounts that are gone.
const maxTrackedRemovals = 10_000

// removals are the epochs at which everything of an account was removed.
type removalHistory struct {
	mu     sync.Mutex
	epochs map[string]uint64
}

func (r *removalHistory) record(account string, epoch uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.epochs) >= maxTrackedRemovals {
		clear(r.epochs) // whoever removes such an account again looks at its rows once more
	}
	r.epochs[account] = epoch
}

// again tells whether an epoch follows a removal: each attach between them would have had one.
func (r *removalHistory) isRepeat(account string, epoch uint64) bool {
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

// cameBack tells whether somebody attached an account that was being removed. Otherwise another removal took its fence,
// which may not come to its end: then this one did not either, and has to be tried again.
func (w *Writer) checkReattached(ctx context.Context, account string) error {
	fences, err := w.opts.Store.Fences(ctx)
	if err != nil {
		return err
	}
	if fences[account].Holder == "" {
		return fmt.Errorf("cannot remove account %q: another removal is in progress; will retry", account)
	}
	w.opts.Log.Info("account was declared again while it was being removed", "account", account)
	return nil
}

func (w *Writer) removeFromTable(ctx context.Context, fence store.Fence, probe store.Probe, t cats.Type) (deleted int,
	err error) {
	return w.deleteUntilEmpty(ctx, fence, func() ([]item, error) {
		if probe.RelType == "" {
			rows, err := w.opts.Store.RowsOfAccount(ctx, probe.Table, fence.Account, sweepBatchSize)
			return rowItems(t, rows), err
		}
		links, err := w.opts.Store.LinksOfAccount(ctx, probe.Table, probe.RelType, fence.Account, sweepBatchSize)
		return linkItems(t, probe.RelType, links), err
	})
}

func rowItems(t cats.Type, rows []store.Row) []item {
	items := make([]item, len(rows))
	for i, r := range rows {
		items[i] = item{typ: t, row: r, entryKey: r.ID}
	}
	return items
}

func linkItems(t cats.Type, rel string, links []store.Link) []item {
	items := make([]item, len(links))
	for i := range links {
		items[i] = item{typ: t, relType: rel, link: &links[i], entryKey: links[i].UUID}
	}
	return items
}
