package inventory

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/proto/cats"
)

const (
	accountsPerBatch = 25
	// maxBatchRows limits the rows of the accounts that are loaded together. A larger account is loaded alone.
	maxBatchRows = 1000
	// maxAccountRows limits the rows of one account, because loading needs several times the memory of the result.
	maxAccountRows = 100_000
	// rowsPerStep is the number of bodies that are read between two pauses.
	rowsPerStep = 200
	// minBytesPerResource is the estimate for an account that was never loaded.
	minBytesPerResource = 100
)

func (x *Index) tableName(kind cats.Type) string {
	return x.opts.Dialect.TableName(x.opts.TableNamespace, kind, false)
}

// listAccounts updates the list of accounts. It takes them from the tables instead of the registry, so that it includes
// the accounts that Clouddriver polls itself.
func (x *Index) listAccounts(ctx context.Context) error {
	start := time.Now()
	agentsByAccount, seen := map[string][]string{}, map[string]bool{}
	for _, kind := range kinds {
		if err := x.pacer.run(ctx, func(ctx context.Context) error {
			agents, err := x.opts.Cache.CachingAgents(ctx, x.tableName(kind), false)
			for _, agent := range agents {
				if seen[agent] {
					continue
				}
				account, err := x.opts.Cache.AccountOfCachingAgent(ctx, x.tableName(kind), agent, false)
				if err != nil {
					return err
				}
				if account != "" {
					seen[agent], agentsByAccount[account] = true, append(agentsByAccount[account], agent)
				}
			}
			return err
		}); err != nil {
			return err
		}
	}
	entries, bytes := make([]*entry, 0, len(agentsByAccount)), 0
	for _, name := range slices.Sorted(maps.Keys(agentsByAccount)) {
		e := &entry{Account: Account{Name: name}, bytesPerResource: minBytesPerResource}
		if previous := x.findEntry(name); previous != nil {
			*e = *previous
		}
		e.agents = agentsByAccount[name]
		entries, bytes = append(entries, e), bytes+e.size()
	}
	x.update(func() { x.entries, x.listedAt, x.bytes = entries, start, bytes })
	return nil
}

func (e *entry) size() int {
	if e.table == nil {
		return 0
	}
	return e.table.size()
}

// reload is the next state of an account whose rows have changed.
type reload struct {
	entry *entry
	// digests starts as the cache's digests. For each kind that is read, it becomes the digest of the rows that were
	// actually read, so that the next comparison detects any concurrent change.
	digests   [len(kinds)]store.Digest
	resources []Resource
}

func (r *reload) rowCount() (n int) {
	for _, d := range r.digests {
		n += int(d.Count)
	}
	return n
}

// refresh compares the accounts' digests with the cache, and reloads the accounts that differ. Unlike last_updated, a
// digest also reveals deletions and late commits, and does not depend on clocks.
func (x *Index) refresh(ctx context.Context, batch []*entry) error {
	if len(batch) == 0 {
		return nil
	}
	start := time.Now()
	reloads, err := x.readDigests(ctx, batch)
	if err != nil {
		return err
	}
	var pending []*reload
	var unchanged, omitted []*entry
	for _, r := range reloads {
		switch e, rows := r.entry, r.rowCount(); {
		case e.table != nil && e.digests == r.digests:
			unchanged = append(unchanged, e)
		case rows > maxAccountRows || e.table == nil && x.bytes+rows*e.bytesPerResource > x.opts.MaxBytes:
			omitted = append(omitted, e)
		default:
			pending = append(pending, r)
		}
	}
	x.update(func() {
		for _, e := range unchanged {
			e.CheckedAt = start
		}
		for _, e := range omitted {
			x.setTable(e, nil, start)
		}
	})
	// Load small accounts first, so that a waiting request gets as many accounts as possible.
	slices.SortStableFunc(pending, func(a, b *reload) int { return a.rowCount() - b.rowCount() })
	for len(pending) > 0 {
		n, rows := 1, pending[0].rowCount()
		for ; n < len(pending) && rows+pending[n].rowCount() <= maxBatchRows; n++ {
			rows += pending[n].rowCount()
		}
		if err := x.load(ctx, pending[:n], start); err != nil {
			return err
		}
		pending = pending[n:]
	}
	return nil
}

func (x *Index) readDigests(ctx context.Context, batch []*entry) ([]*reload, error) {
	var agents []string
	reloads := make([]*reload, len(batch))
	for i, e := range batch {
		reloads[i], agents = &reload{entry: e}, append(agents, e.agents...)
	}
	return reloads, x.pacer.run(ctx, func(ctx context.Context) error {
		for k, kind := range kinds {
			digests, err := x.opts.Cache.RowDigests(ctx, x.tableName(kind), agents)
			if err != nil {
				return err
			}
			for _, r := range reloads {
				for _, agent := range r.entry.agents {
					r.digests[k].Count += digests[agent].Count
					r.digests[k].XOR ^= digests[agent].XOR
				}
			}
		}
		return nil
	})
}

// load reads the changed rows of accounts, and replaces their tables.
func (x *Index) load(ctx context.Context, reloads []*reload, checkedAt time.Time) error {
	for k := range kinds {
		if err := x.loadKind(ctx, reloads, k); err != nil {
			return err
		}
	}
	return x.pacer.run(ctx, func(context.Context) error {
		tables := make([]*table, len(reloads))
		for i, r := range reloads {
			tables[i], r.resources = newTable(r.resources), nil
		}
		x.update(func() {
			for i, r := range reloads {
				r.entry.digests = r.digests
				r.entry.bytesPerResource = tables[i].size()/max(r.rowCount(), 1) + 1
				x.setTable(r.entry, tables[i], checkedAt)
			}
		})
		return nil
	})
}

// setTable replaces an account's table, or drops it if t is nil or exceeds the memory limit. The caller must hold x.mu.
func (x *Index) setTable(e *entry, t *table, checkedAt time.Time) {
	x.bytes -= e.size()
	if t != nil && x.bytes+t.size() > x.opts.MaxBytes {
		t = nil
	}
	e.table, e.CheckedAt = t, checkedAt
	x.bytes += e.size()
}

// loadKind adds the resources of one kind to each reload. It reads only the bodies whose hashes are new.
func (x *Index) loadKind(ctx context.Context, reloads []*reload, k int) error {
	byAgent := map[string]*reload{}
	for _, r := range reloads {
		e := r.entry
		switch {
		case r.digests[k].Count == 0:
		case e.table != nil && e.digests[k] == r.digests[k]:
			for i := range e.table.records {
				if int(e.table.records[i].kindIndex) == k {
					r.resources = append(r.resources, e.table.resource(int32(i)))
				}
			}
		default:
			r.digests[k] = store.Digest{}
			for _, agent := range e.agents {
				byAgent[agent] = r
			}
		}
	}
	if len(byAgent) == 0 {
		return nil
	}
	table := x.tableName(kinds[k])
	// changed holds the ID and the caching agent of each row to read.
	changed := map[[2]string]bool{}
	var ids []string
	if err := x.pacer.run(ctx, func(ctx context.Context) error {
		return x.opts.Cache.ScanRowHashes(ctx, table, slices.Collect(maps.Keys(byAgent)), 2*maxAccountRows,
			func(row store.ScannedRow) {
				if r := byAgent[row.CachingAgent]; r != nil && !r.reuse(k, row) {
					changed[[2]string{row.ID, row.CachingAgent}], ids = true, append(ids, row.ID)
				}
			})
	}); err != nil {
		return err
	}
	slices.Sort(ids)
	for part := range slices.Chunk(slices.Compact(ids), rowsPerStep) {
		if err := x.pacer.run(ctx, func(ctx context.Context) error {
			return x.opts.Cache.ScanRows(ctx, table, part, func(row store.ScannedRow) {
				if changed[[2]string{row.ID, row.CachingAgent}] {
					byAgent[row.CachingAgent].decode(k, row)
				}
			})
		}); err != nil {
			return err
		}
	}
	return nil
}

// reuse adds the indexed resource for a row, and reports whether that resource is up to date.
func (r *reload) reuse(k int, row store.ScannedRow) bool {
	t := r.entry.table
	if t == nil || row.Hash == 0 {
		return false
	}
	_, key, _ := cats.ParseID(row.ID) // The key of an invalid ID is not found.
	if key.Type == kindNamespace {
		key.Scope = key.Name
	}
	i := t.find(key)
	if i == none || t.records[i].hash != row.Hash {
		return false
	}
	r.count(k, row)
	r.resources = append(r.resources, t.resource(i))
	return true
}

// decode adds the resource in a row. It skips rows of other providers.
func (r *reload) decode(k int, row store.ScannedRow) {
	r.count(k, row)
	if _, key, err := cats.ParseID(row.ID); err == nil && key.Type == kinds[k] {
		resource, _ := Decode(key, row.RowBody)
		resource.hash = row.Hash
		r.resources = append(r.resources, resource)
	}
}

func (r *reload) count(k int, row store.ScannedRow) {
	r.digests[k].Count++
	r.digests[k].XOR ^= row.Hash
}
