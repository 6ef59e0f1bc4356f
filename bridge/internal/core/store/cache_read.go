package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Digest is the count of a set of rows or links and the XOR of their hashes.
type Digest struct {
	Count uint64
	XOR   uint64
}

// RowDigests returns the digest of each caching agent's rows in a table. A caching agent is a value of Clouddriver's
// agent column. If a caching agent has no rows, or the table does not exist, its digest is zero.
func (s *Store) RowDigests(ctx context.Context, table string, agents []string) (map[string]Digest, error) {
	return s.queryDigests(ctx, rowDigestsStmt, table, agents)
}

// LinkDigests is like RowDigests, but for a link table. relAgents are values of the rel_agent column, in the form
// "TYPE:AGENT".
func (s *Store) LinkDigests(ctx context.Context, table string, relAgents []string) (map[string]Digest, error) {
	return s.queryDigests(ctx, linkDigestsStmt, table, relAgents)
}

func (s *Store) queryDigests(ctx context.Context, st statement, table string, agents []string) (map[string]Digest,
	error) {
	found := make(map[string]Digest, len(agents))
	rows, err := s.db.QueryContext(ctx, st.in(s.dialect).render(table, "?", len(agents)), toArgs(agents)...)
	if IsNoTable(err) {
		return found, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot compute the digest of %s: %w", table, err)
	}
	defer rows.Close()
	for rows.Next() {
		var agent string
		var d Digest
		if err := rows.Scan(&agent, &d.Count, &d.XOR); err != nil {
			return nil, err
		}
		found[agent] = d
	}
	return found, rows.Err()
}

// RowEntry is a row's ID and the first 64 bits of its body's hash. Hash is 0 if the stored hash does not match the
// body.
type RowEntry struct {
	ID   string
	Hash uint64
}

// RowEntries lists the IDs and hashes of a caching agent's rows in a table, in no particular order. The database server
// reads each body to verify the stored hash.
func (s *Store) RowEntries(ctx context.Context, table, agent string) ([]RowEntry, error) {
	rows, err := s.db.QueryContext(ctx, rowEntriesStmt.in(s.dialect).render(table, "", 0), agent, agent)
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read entries of %s: %w", table, err)
	}
	defer rows.Close()
	var list []RowEntry
	for rows.Next() {
		var e RowEntry
		var hash string
		if err := rows.Scan(&e.ID, &hash); err != nil {
			return nil, err
		}
		// A row that another program created or edited may have an invalid hash. Parsing then yields 0, which makes the
		// row differ from the agent's version.
		e.Hash, _ = strconv.ParseUint(hash, 16, 64)
		list = append(list, e)
	}
	return list, rows.Err()
}

// LinkEntries lists the links in a table whose rel_agent column equals relAgent, in no particular order. It does not
// set RelAgent.
func (s *Store) LinkEntries(ctx context.Context, table, relAgent string) ([]Link, error) {
	rows, err := s.db.QueryContext(ctx, linkEntriesStmt.render(table, "", 0), relAgent, relAgent)
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read entries of %s: %w", table, err)
	}
	defer rows.Close()
	var list []Link
	for rows.Next() {
		var l Link
		var id, relID, relType sql.NullString
		if err := rows.Scan(&l.UUID, &id, &relID, &relType); err != nil {
			return nil, err
		}
		l.ID, l.RelID, l.RelType = id.String, relID.String, relType.String
		list = append(list, l)
	}
	return list, rows.Err()
}

// ExistingRows returns the set of IDs of the given rows that exist in a table. It uses only each row's ID and
// CachingAgent. A
// missing table counts as empty.
func (s *Store) ExistingRows(ctx context.Context, table string, rows []Row) (map[string]bool, error) {
	byAgent := map[string][]string{}
	for _, r := range rows {
		byAgent[r.CachingAgent] = append(byAgent[r.CachingAgent], r.ID)
	}
	existing := map[string]bool{}
	for agent, ids := range byAgent {
		for part := range slices.Chunk(ids, maxStatementRows) {
			if err := s.collectExistingIDs(ctx, existing, existingRowsStmt.render(table, "?", len(part)),
				append([]any{agent, agent}, toArgs(part)...)); err != nil {
				return nil, err
			}
		}
	}
	return existing, nil
}

// ExistingLinks returns the set of the given link UUIDs that exist in a table. A missing table counts as empty.
func (s *Store) ExistingLinks(ctx context.Context, table string, uuids []string) (map[string]bool, error) {
	existing := map[string]bool{}
	for part := range slices.Chunk(uuids, maxStatementRows) {
		if err := s.collectExistingIDs(ctx, existing, existingLinksStmt.render(table, "?", len(part)),
			toArgs(part)); err != nil {
			return nil, err
		}
	}
	return existing, nil
}

func (s *Store) collectExistingIDs(ctx context.Context, into map[string]bool, text string, args []any) error {
	ids, err := collectStrings(s.db.QueryContext(ctx, text, args...))
	if err != nil && !IsNoTable(err) {
		return fmt.Errorf("cannot check for existing rows: %w", err)
	}
	for _, id := range ids {
		into[id] = true
	}
	return nil
}

// SampleRowID returns the ID of an arbitrary row of the Kubernetes provider in a table, or "" if there is none. It
// filters by provider because all of Clouddriver's providers share the tables of applications and clusters.
func (s *Store) SampleRowID(ctx context.Context, table string) (id string, err error) {
	err = s.db.QueryRowContext(ctx, "SELECT id FROM "+quoteIdentifier(table)+" WHERE id LIKE 'kubernetes.v2:%' LIMIT 1").Scan(&id)
	if errors.Is(err, sql.ErrNoRows) || IsNoTable(err) {
		return "", nil
	}
	return id, err
}

// CachingAgents lists the caching agents that have rows in a table. If links is true, it lists the distinct values of a
// link table's rel_agent column instead.
func (s *Store) CachingAgents(ctx context.Context, table string, links bool) ([]string, error) {
	st := listAgentsStmt
	if links {
		st = listRelAgentsStmt
	}
	list, err := collectStrings(s.db.QueryContext(ctx, st.in(s.dialect).render(table, "", 0)))
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list caching agents in %s: %w", table, err)
	}
	return list, nil
}

// CacheTables lists the row tables and the link tables of Clouddriver's cache. It omits the two template tables from
// which the others are created, the markers' tables, and tables that only have such a name.
func (s *Store) CacheTables(ctx context.Context) (rows, links []string, err error) {
	names, err := collectStrings(s.db.QueryContext(ctx,
		`SELECT table_name FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name LIKE 'cats\_v1\_%'
 AND column_name = CASE WHEN table_name LIKE '%\_rel' THEN 'rel_agent' ELSE 'agent' END ORDER BY table_name`))
	if err != nil {
		return nil, nil, fmt.Errorf("cannot list cache tables: %w", err)
	}
	for _, name := range names {
		switch {
		case name == rowTemplateTable || name == linkTemplateTable || isMarkerTable(name):
		case strings.HasSuffix(name, "_rel"):
			links = append(links, name)
		default:
			rows = append(rows, name)
		}
	}
	return rows, links, nil
}

// RowsOfAccount lists up to limit rows of the account in a table, under any caching agent name. It sets only Row.ID and
// Row.CachingAgent.
func (s *Store) RowsOfAccount(ctx context.Context, table, account string, limit int) ([]Row, error) {
	selector := s.newAccountSelector(table, account, "")
	rows, err := s.queryAccount(ctx, accountRowsStmt, table, selector, limit)
	return collectRows(table, account, rows, err)
}

// RowsOfOtherCachingAgents is like RowsOfAccount, but excludes the rows whose agent column equals agent.
func (s *Store) RowsOfOtherCachingAgents(ctx context.Context, table, account, agent string, limit int) ([]Row, error) {
	selector := s.newAccountSelector(table, account, "")
	rows, err := s.queryAccount(ctx, otherAgentRowsStmt, table, selector, limit, agent)
	return collectRows(table, account, rows, err)
}

func collectRows(table, account string, rows *sql.Rows, err error) ([]Row, error) {
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read rows of account %q in %s: %w", account, table, err)
	}
	return scanList(rows, func(r *Row) []any {
		return []any{&r.ID, &r.CachingAgent}
	})
}

// LinksOfAccount lists up to limit of the account's links to relType in a table, under any caching agent name. It sets
// only Link.UUID and Link.ID.
func (s *Store) LinksOfAccount(ctx context.Context, table, relType, account string, limit int) ([]Link, error) {
	selector := s.newAccountSelector(table, account, relType)
	rows, err := s.queryAccount(ctx, accountLinksStmt, table, selector, limit)
	return collectLinks(table, account, rows, err)
}

// LinksOfOtherCachingAgents is like LinksOfAccount, but excludes the links whose rel_agent column equals relAgent.
func (s *Store) LinksOfOtherCachingAgents(ctx context.Context, table, relType, account, relAgent string,
	limit int) ([]Link, error) {
	selector := s.newAccountSelector(table, account, relType)
	rows, err := s.queryAccount(ctx, otherAgentLinksStmt, table, selector, limit, relAgent)
	return collectLinks(table, account, rows, err)
}

func collectLinks(table, account string, rows *sql.Rows, err error) ([]Link, error) {
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read links of account %q in %s: %w", account, table, err)
	}
	defer rows.Close()
	var list []Link
	for rows.Next() {
		var l Link
		var id sql.NullString
		if err := rows.Scan(&l.UUID, &id); err != nil {
			return nil, err
		}
		l.ID = id.String
		list = append(list, l)
	}
	return list, rows.Err()
}

// LinkTargetTypes lists the target types of the links in a table.
func (s *Store) LinkTargetTypes(ctx context.Context, table string) ([]string, error) {
	list, err := s.queryLinkTargetTypes(ctx, table)
	if IsNoTable(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("cannot list types linked from %s: %w", table, err)
	}
	return list, nil
}

func (s *Store) queryLinkTargetTypes(ctx context.Context, table string) (list []string, err error) {
	query := linkTypesStmt.in(s.dialect).render(table, "", 0)
	if s.isPostgres() {
		return collectStrings(s.db.QueryContext(ctx, query))
	}
	for previous := ""; ; {
		next, err := collectStrings(s.db.QueryContext(ctx, query, previous))
		if err != nil || len(next) == 0 {
			return list, err
		}
		previous = next[0]
		list = append(list, previous)
	}
}

// TableProbe identifies a table, or one link type within a table, that ProbeAccount searches for an account's data.
type TableProbe struct {
	Table string
	// RelType is the target type of the links. It is empty for a row table.
	RelType string
}

// ProbeAccount finds the tables that contain data of an account. For each probe with a match, it returns the ID of one
// matching row or link. The tables must exist.
func (s *Store) ProbeAccount(ctx context.Context, account string, probes []TableProbe) (map[TableProbe]string, error) {
	found := map[TableProbe]string{}
	if len(probes) == 0 {
		return found, nil
	}
	var text strings.Builder
	args := make([]any, 0, 2*len(probes))
	for i, p := range probes {
		if i > 0 {
			text.WriteString(" UNION ALL ")
		}
		column, selector := "agent", s.newAccountSelector(p.Table, account, p.RelType)
		if p.RelType != "" {
			column = "rel_agent"
		}
		fmt.Fprintf(&text, "(SELECT %d, id FROM %s WHERE %s AND CAST(%s AS BINARY) LIKE CAST(? AS BINARY)%s LIMIT 1)",
			i, quoteIdentifier(p.Table), s.pick(column+" LIKE ?", postgresPrefixCondition(column)), column,
			selector.condition)
		args = append(append(append(args, selector.rangeArgs...), selector.pattern), selector.args...)
	}
	rows, err := s.db.QueryContext(ctx, text.String(), args...)
	if err != nil {
		return nil, fmt.Errorf("cannot find tables that contain account %q: %w", account, err)
	}
	defer rows.Close()
	for rows.Next() {
		var i int
		var id sql.NullString
		if err := rows.Scan(&i, &id); err != nil {
			return nil, err
		}
		found[probes[i]] = id.String
	}
	return found, rows.Err()
}
