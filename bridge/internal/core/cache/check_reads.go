package cache

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/backoff"
	"github.com/fairlead/fairlead/proto/cats"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file has the reads of package cachecheck. Their results only select the row groups to compare.

// checkedTable is a row table or a link table.
type checkedTable struct {
	name        string
	isLinkTable bool
}

// maxGroupsPerStatement and maxTablesPerStatement limit the tables that share a statement.
const (
	maxGroupsPerStatement = 1000
	maxTablesPerStatement = 100
)

// GroupDigests returns the digests of the given row groups by account, based on the stored hashes. Accounts and tables
// share statements. It does not wait for submitted writes.
//
// It must list the tables, so it also returns those of the types that have a row table but no link table.
func (w *Writer) GroupDigests(ctx context.Context, groups map[string][]*linkv1.Group, types []cats.Type) (
	digests map[string][]*linkv1.Digest, withoutLinkTable []cats.Type, err error) {
	exists, err := w.lowercaseTableNames(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, t := range types {
		if exists[strings.ToLower(w.rowTable(t))] && !exists[strings.ToLower(w.linkTable(t))] {
			withoutLinkTable = append(withoutLinkTable, t)
		}
	}

	byAccount := make(map[string][]*linkv1.Digest, len(groups))
	byTable := digestsByTable{}
	for account, accountGroups := range groups {
		for _, g := range accountGroups {
			digest := &linkv1.Digest{Group: g}
			byAccount[account] = append(byAccount[account], digest)
			table, cachingAgent := w.locateGroup(account, g)
			if !exists[strings.ToLower(table.name)] {
				continue
			}
			if byTable[table] == nil {
				byTable[table] = map[string]*linkv1.Digest{}
			}
			byTable[table][cachingAgent] = digest
		}
	}

	for _, queries := range byTable.planStatements() {
		if err := w.fillDigests(ctx, queries, byTable); err != nil {
			return nil, nil, err
		}
	}
	return byAccount, withoutLinkTable, nil
}

// CreateLinkTable creates the link table of a type, unless it exists.
func (w *Writer) CreateLinkTable(ctx context.Context, t cats.Type) error {
	return w.opts.Store.EnsureTables(ctx, w.linkTable(t))
}

// lowercaseTableNames returns the set of cache tables. A server may list them in lowercase (lower_case_table_names).
func (w *Writer) lowercaseTableNames(ctx context.Context) (map[string]bool, error) {
	rows, links, err := w.opts.Store.CacheTables(ctx)
	if err != nil {
		return nil, err
	}
	names := map[string]bool{}
	for _, name := range slices.Concat(rows, links) {
		names[strings.ToLower(name)] = true
	}
	return names, nil
}

// locateGroup returns the table of a row group, and the value of its agent or rel_agent column.
func (w *Writer) locateGroup(account string, g *linkv1.Group) (table checkedTable, cachingAgent string) {
	t := cats.Type(g.GetType())
	if g.GetRelType() == "" {
		return checkedTable{name: w.rowTable(t)}, w.agentName(account, t)
	}
	return checkedTable{name: w.linkTable(t), isLinkTable: true}, w.relAgentName(account, cats.Type(g.GetRelType()))
}

// digestsByTable holds the digests to read, by table and caching agent.
type digestsByTable map[checkedTable]map[string]*linkv1.Digest

// planStatements returns the queries of each statement. It sorts the tables, so that they are locked in one order.
func (d digestsByTable) planStatements() (statements [][]store.DigestQuery) {
	tables := slices.SortedFunc(maps.Keys(d), func(a, b checkedTable) int { return strings.Compare(a.name, b.name) })
	var queries []store.DigestQuery
	groupCount := 0
	for _, table := range tables {
		for agents := range slices.Chunk(slices.Sorted(maps.Keys(d[table])), maxAgentsPerDigestQuery) {
			if groupCount+len(agents) > maxGroupsPerStatement || len(queries) == maxTablesPerStatement {
				statements = append(statements, queries)
				queries = nil
				groupCount = 0
			}
			queries = append(queries,
				store.DigestQuery{Table: table.name, IsLinkTable: table.isLinkTable, CachingAgents: agents})
			groupCount += len(agents)
		}
	}
	if len(queries) > 0 {
		statements = append(statements, queries)
	}
	return statements
}

func (w *Writer) fillDigests(ctx context.Context, queries []store.DigestQuery, byTable digestsByTable) error {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	found, err := w.opts.Store.TableDigests(ctx, queries)
	if err != nil {
		return err
	}

	for i, q := range queries {
		digests := byTable[checkedTable{name: q.Table, isLinkTable: q.IsLinkTable}]
		for _, agent := range q.CachingAgents {
			digests[agent].Count = found[i][agent].Count
			digests[agent].Xor = found[i][agent].XOR
		}
	}
	return nil
}

// PopulatedGroups returns the row groups in which any account has rows. It omits the links from a type without rows.
// Its cost depends only on the number of tables.
func (w *Writer) PopulatedGroups(ctx context.Context) (map[cats.Group]bool, error) {
	rowTables, _, err := w.opts.Store.CacheTables(ctx)
	if err != nil {
		return nil, err
	}

	populated := map[cats.Group]bool{}
	for _, table := range rowTables {
		t, err := w.tableType(ctx, table)
		if err != nil {
			return nil, err
		}
		if t == "" {
			continue
		}
		populated[cats.Group{Type: t}] = true

		targets, err := w.opts.Store.LinkTargetTypes(ctx, w.linkTable(t))
		if err != nil {
			return nil, err
		}
		for _, target := range targets {
			populated[cats.Group{Type: t, RelType: cats.Type(target)}] = true
		}
	}
	return populated, nil
}

// minEntriesPerQuery is the least that a row group counts toward the rate, which also limits the rate of queries.
const minEntriesPerQuery = 20

// FindEditedGroups returns the account's row groups in which a row contradicts its stored hash, or a link its ID. It
// reads every row and link, and pauses to stay within Options.VerifyEntriesPerSecond.
func (w *Writer) FindEditedGroups(ctx context.Context, account string) (edited []*linkv1.Group, err error) {
	if w.opts.VerifyEntriesPerSecond == 0 {
		return nil, nil
	}
	listCtx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	groups, err := w.StoredGroups(listCtx, account)
	if err != nil {
		return nil, err
	}

	bridges := time.Duration(max(w.opts.BridgeCount(), 1))
	delayPerEntry := bridges * time.Second / time.Duration(w.opts.VerifyEntriesPerSecond)
	for _, g := range groups {
		count, isEdited, err := w.verifyGroup(ctx, account, g)
		if err != nil {
			return nil, err
		}
		if isEdited {
			edited = append(edited, g)
		}
		if err := backoff.Sleep(ctx, time.Duration(max(count, minEntriesPerQuery))*delayPerEntry); err != nil {
			return nil, err
		}
	}
	return edited, nil
}

func (w *Writer) verifyGroup(ctx context.Context, account string, g *linkv1.Group) (count int, isEdited bool,
	err error) {
	ctx, cancel := context.WithTimeout(ctx, digestTimeout)
	defer cancel()
	entries, err := w.readEntries(ctx, account, g)
	if err != nil {
		return 0, false, err
	}
	w.metrics.verifiedEntries.Add(float64(len(entries)))

	var editedHash uint64 // See store.RowEntry.
	if g.GetRelType() != "" {
		editedHash = inconsistentLinkHash
	}
	return len(entries), slices.ContainsFunc(entries, func(e storedEntry) bool { return e.hash == editedHash }), nil
}
