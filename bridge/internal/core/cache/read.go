package cache

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// foreignIDPrefix starts the snapshot key (linkv1.Entry) of a stored row whose ID names a different account or type.
// Such a key cannot clash with a normal key (cats.Key.Path), which has no colon before its first slash.
const foreignIDPrefix = "id:"

// VerifyMode controls whether Digest verifies the stored hashes against the content of the rows.
type VerifyMode uint8

const (
	// VerifyNever trusts the stored hashes, which can be read from an index without reading the rows.
	VerifyNever VerifyMode = iota
	// VerifyAlways always verifies the rows.
	VerifyAlways
)

// Digest returns the number of entries in a row group and the XOR of their hashes (linkv1.Digest). It first waits for
// the account's submitted writes.
func (w *Writer) Digest(ctx context.Context, account string, g *linkv1.Group, mode VerifyMode) (count, xor uint64,
	err error) {
	if err := w.waitForWrites(ctx, account); err != nil {
		return 0, 0, err
	}
	t, rel := cats.Type(g.GetType()), cats.Type(g.GetRelType())
	var d store.Digest
	if rel == "" {
		d, err = w.digestBatcher.fetch(ctx, w.rowTable(t), false, w.agentName(account, t))
	} else {
		d, err = w.digestBatcher.fetch(ctx, w.linkTable(t), true, w.relAgentName(account, rel))
	}
	if err != nil || d.Count == 0 || mode == VerifyNever {
		return d.Count, d.XOR, err
	}
	w.metrics.verifiedEntries.Add(float64(d.Count))
	return w.recomputeDigest(ctx, account, g)
}

// Digests returns the digest of each account's rows of a type, based on the stored hashes. It does not wait for
// submitted writes.
func (w *Writer) Digests(ctx context.Context, accounts []string, t cats.Type) (map[string]store.Digest, error) {
	all := make(map[string]store.Digest, len(accounts))
	for part := range slices.Chunk(accounts, maxAgentsPerDigestQuery) {
		agents := make([]string, len(part))
		for i, account := range part {
			agents[i] = w.agentName(account, t)
		}
		found, err := w.opts.Store.RowDigests(ctx, w.rowTable(t), agents)
		if err != nil {
			return nil, err
		}
		for i, account := range part {
			all[account] = found[agents[i]]
		}
	}
	return all, nil
}

// recomputeDigest computes a row group's digest from the content of its rows, instead of trusting the stored hashes.
func (w *Writer) recomputeDigest(ctx context.Context, account string, g *linkv1.Group) (count, xor uint64, err error) {
	entries, err := w.readEntries(ctx, account, g)
	for _, e := range entries {
		count++
		switch id, _ := strconv.ParseUint(e.key[max(len(e.key)-12, 0):], 32, 64); {
		case g.GetRelType() == "":
			xor ^= e.hash
		case e.hash == 0:
			xor ^= id
		}
	}
	return count, xor, err
}

// Entries lists the keys and hashes of a row group, sorted by key in byte order. It first waits for the account's
// submitted writes.
func (w *Writer) Entries(ctx context.Context, account string, g *linkv1.Group) ([]*linkv1.Entry, error) {
	if err := w.waitForWrites(ctx, account); err != nil {
		return nil, err
	}
	found, err := w.readEntries(ctx, account, g)
	if err != nil {
		return nil, err
	}
	entries := make([]*linkv1.Entry, len(found))
	for i, e := range found {
		entries[i] = &linkv1.Entry{Key: e.key, Hash: e.hash}
	}
	slices.SortFunc(entries, func(a, b *linkv1.Entry) int { return cmp.Compare(a.GetKey(), b.GetKey()) })
	return entries, nil
}

// storedEntry is the key and hash of one stored row or link.
type storedEntry struct {
	key  string
	hash uint64
}

// inconsistentLinkHash is the hash of a stored link whose columns do not match its ID, so that a comparison finds the
// link. All other links have hash 0.
const inconsistentLinkHash = 1

// maxConcurrentEntryReads limits how many row groups are read in full at the same time. When all agents restart for an
// upgrade, most row groups are slightly out of sync and must be read. The limit keeps database connections available
// for the bridge's heartbeats.
const maxConcurrentEntryReads = 4

func (w *Writer) readEntries(ctx context.Context, account string, g *linkv1.Group) ([]storedEntry, error) {
	select {
	case w.entryReadSlots <- struct{}{}:
		defer func() { <-w.entryReadSlots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	t, rel := cats.Type(g.GetType()), cats.Type(g.GetRelType())
	if rel == "" {
		found, err := w.opts.Store.RowEntries(ctx, w.rowTable(t), w.agentName(account, t))
		entries := make([]storedEntry, len(found))
		for i, e := range found {
			entries[i] = storedEntry{key: entryKeyFromRowID(account, t, e.ID), hash: e.Hash}
		}
		return entries, err
	}
	found, err := w.opts.Store.LinkEntries(ctx, w.linkTable(t), w.relAgentName(account, rel))
	entries := make([]storedEntry, len(found))
	for i, l := range found {
		entries[i].key = l.UUID
		if l.RelType != string(rel) || cats.LinkID(account, l.ID, l.RelID) != l.UUID {
			entries[i].hash = inconsistentLinkHash
		}
	}
	return entries, err
}

// entryKeyFromRowID returns the key under which a row appears in a snapshot. If the ID names a different account or
// type, the key contains the whole ID, so that Sweep can delete the row.
func entryKeyFromRowID(account string, t cats.Type, id string) string {
	owner, key, err := cats.ParseID(id)
	if err != nil || key.Type != t || t != cats.Applications && owner != account {
		return foreignIDPrefix + id
	}
	return key.Path()
}

// rowIDFromEntryKey is the inverse of entryKeyFromRowID.
func (w *Writer) rowIDFromEntryKey(account string, t cats.Type, entry string) (string, error) {
	if id, foreign := strings.CutPrefix(entry, foreignIDPrefix); foreign {
		return id, nil
	}
	key, err := cats.PathKey(t, entry)
	if err != nil {
		return "", err
	}
	return w.dialect.ID(key, account)
}

// waitForWrites waits until the writes that the account has submitted so far have finished.
func (w *Writer) waitForWrites(ctx context.Context, account string) error {
	if w.queue.isIdle(account) {
		return nil
	}
	_, err := w.submitAndWait(ctx, &writeTask{account: account, isBarrier: true})
	return err
}

// StoredGroups lists the row groups in which the account has rows or links, including row groups left by a previous
// configuration.
func (w *Writer) StoredGroups(ctx context.Context, account string) ([]*linkv1.Group, error) {
	if err := w.waitForWrites(ctx, account); err != nil {
		return nil, err
	}
	tables, err := w.findAccountTables(ctx, account)
	if err != nil {
		return nil, err
	}
	groups := make([]*linkv1.Group, 0, len(tables))
	for probe, t := range tables {
		groups = append(groups, &linkv1.Group{Type: string(t), RelType: probe.RelType})
	}
	slices.SortFunc(groups, func(a, b *linkv1.Group) int {
		return cmp.Or(cmp.Compare(a.GetType(), b.GetType()), cmp.Compare(a.GetRelType(), b.GetRelType()))
	})
	return groups, nil
}

// findAccountTables returns the tables that contain rows or links of the account, with the type of each table.
func (w *Writer) findAccountTables(ctx context.Context, account string) (map[store.TableProbe]cats.Type, error) {
	probes, err := w.loadTableLayout(ctx)
	if err != nil {
		return nil, err
	}
	tables := map[store.TableProbe]cats.Type{}
	// Probe 200 tables with each query. A UNION of that many SELECTs is still fast.
	for part := range slices.Chunk(probes, 200) {
		found, err := w.opts.Store.ProbeAccount(ctx, account, part)
		if store.IsNoTable(err) {
			w.invalidateLayout()
		}
		if err != nil {
			return nil, err
		}
		for probe, id := range found {
			_, key, err := cats.ParseID(id)
			// Skip tables of another table namespace or provider. The comparison ignores case, because a server may
			// list tables in lowercase (lower_case_table_names).
			if err != nil || !strings.EqualFold(probe.Table,
				w.dialect.TableName(w.opts.TableNamespace, key.Type, probe.RelType != "")) {
				continue
			}
			tables[probe] = key.Type
		}
	}
	return tables, nil
}
