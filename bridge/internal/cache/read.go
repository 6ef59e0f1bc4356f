package cache

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/time/rate"

	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// strangePrefix begins the entry key of a row whose id is not one of this account and type. No path begins so: a scope
// holds no colon before its slash.
const foreignIDPrefix = "id:"

// Look is how closely a digest looks at the tables.
type VerifyMode uint8

const (
	// AtHashes takes hashes from an index.
	VerifyNever VerifyMode = iota
	// AtSomeRows compares them with what the rows hold, as often as Options.VerifyRate allows.
	VerifyRateLimited
	// AtRows always does.
	VerifyAlways
)

// Digest returns the count and the XOR of the hashes of a group (linkv1.Digest). It comes after every write of the
// account that was submitted before.
func (w *Writer) Digest(ctx context.Context, account string, g *linkv1.Group, mode VerifyMode) (count, xor uint64,
	err error) {
	if err := w.waitForWrites(ctx, account); err != nil {
		return 0, 0, err
	}
	t, rel := cats.Type(g.GetType()), cats.Type(g.GetRelType())
	var d store.Digest
	if rel == "" {
		d, err = w.digests.fetch(ctx, w.rowTable(t), false, w.agentName(account, t))
	} else {
		d, err = w.digests.fetch(ctx, w.linkTable(t), true, w.relAgentName(account, rel))
	}
	w.verifyLimiter.SetLimit(rate.Limit(w.opts.VerifyRate / max(w.opts.BridgeCount(), 1)))
	if err != nil || d.Count == 0 || mode == VerifyNever || mode == VerifyRateLimited &&
		!w.verifyLimiter.AllowN(time.Now(), int(min(d.Count, math.MaxInt32))) {
		return d.Count, d.XOR, err
	}
	w.metrics.verified.Add(float64(d.Count))
	return w.verifiedDigest(ctx, account, g)
}

// Digests returns the digests of the rows that accounts have of a type, by the hashes beside them. Writes that were
// submitted may not be in it yet.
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

// trueDigest is the digest of what the rows hold, whatever the hashes beside it say.
func (w *Writer) verifiedDigest(ctx context.Context, account string, g *linkv1.Group) (count, xor uint64, err error) {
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

// Entries lists a group in byte order of the keys. It comes after every write of the account that was submitted before.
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

// entry is one item of a group as the tables hold it.
type entry struct {
	key  string
	hash uint64
}

// edited is the hash of a link whose columns do not fit its id; that of others is 0.
const editedLinkHash = 1

// entryReaders read whole groups at once. After an upgrade of all agents most groups differ by a row, and heartbeats
// need connections, too.
const maxEntryReaders = 4

func (w *Writer) readEntries(ctx context.Context, account string, g *linkv1.Group) ([]entry, error) {
	select {
	case w.readerSlots <- struct{}{}:
		defer func() { <-w.readerSlots }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	t, rel := cats.Type(g.GetType()), cats.Type(g.GetRelType())
	if rel == "" {
		found, err := w.opts.Store.RowEntries(ctx, w.rowTable(t), w.agentName(account, t))
		entries := make([]entry, len(found))
		for i, e := range found {
			entries[i] = entry{key: entryKey(account, t, e.ID), hash: e.Hash}
		}
		return entries, err
	}
	found, err := w.opts.Store.LinkEntries(ctx, w.linkTable(t), w.relAgentName(account, rel))
	entries := make([]entry, len(found))
	for i, l := range found {
		entries[i].key = l.UUID
		if l.RelType != string(rel) || cats.LinkID(account, l.ID, l.RelID) != l.UUID {
			entries[i].hash = editedLinkHash
		}
	}
	return entries, err
}

// entryKey is how a snapshot spells the row of an id. What does not belong there keeps its id, so that it can be swept.
func entryKey(account string, t cats.Type, id string) string {
	owner, key, err := cats.ParseID(id)
	if err != nil || key.Type != t || t != cats.Applications && owner != account {
		return foreignIDPrefix + id
	}
	return key.Path()
}

// entryID is the inverse of entryKey.
func entryID(account string, t cats.Type, entry string) (string, error) {
	if id, foreign := strings.CutPrefix(entry, foreignIDPrefix); foreign {
		return id, nil
	}
	key, err := cats.PathKey(t, entry)
	if err != nil {
		return "", err
	}
	return key.ID(account)
}

// settle waits until what the account has submitted so far has ended.
func (w *Writer) waitForWrites(ctx context.Context, account string) error {
	if w.queue.isIdle(account) {
		return nil
	}
	_, err := w.submitAndWait(ctx, &task{account: account, barrier: true})
	return err
}

// Types lists the groups in which the account has rows or links: what a former configuration left is among them.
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

// held finds the tables that hold something of the account, with the type that each is of.
func (w *Writer) findAccountTables(ctx context.Context, account string) (map[store.Probe]cats.Type, error) {
	probes, err := w.loadProbes(ctx)
	if err != nil {
		return nil, err
	}
	tables := map[store.Probe]cats.Type{}
	// A statement of a few hundred SELECTs is still read quickly.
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
			// Another table namespace's tables, or not the Kubernetes provider's. A server may list tables in lower
			// case (lower_case_table_names).
			if err != nil || !strings.EqualFold(cats.TableName(w.opts.TableNamespace, key.Type, probe.RelType != ""),
				probe.Table) {
				continue
			}
			tables[probe] = key.Type
		}
	}
	return tables, nil
}
