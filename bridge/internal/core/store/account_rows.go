package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/proto/cats"
)

// This file maps between accounts and the values of Clouddriver's agent and rel_agent columns. A value normally starts
// with "ACCOUNT/" or "TYPE:ACCOUNT/". Clouddriver shortens a long value, which can cut off the end of the account name.
// The IDs are never shortened, so they then identify the account.

// maxCacheThreads is the highest cacheThreads setting whose application rows are recognized if the account name is cut
// off. The ID of an application has no account, so its rows are found by the exact names of the caching agents.
const maxCacheThreads = 32

// accountSelector selects the rows or links of one account.
type accountSelector struct {
	// pattern is the LIKE pattern for the agent or rel_agent column.
	pattern string
	// rangeArgs are the arguments of the condition that selects a range of that column's index.
	rangeArgs []any
	// condition excludes the other accounts that match pattern. It starts with AND, and is empty if there are none.
	condition string
	args      []any
}

// newAccountSelector returns the selector for an account's links to relType in a table or, if relType is empty, for its
// rows.
func (s *Store) newAccountSelector(table, account, relType string) accountSelector {
	prefix, complete := s.dialect.AgentPrefix(account, cats.Type(relType))
	selector := accountSelector{pattern: likePrefix(prefix), rangeArgs: []any{likePrefix(prefix)}}
	if s.isPostgres() {
		selector.rangeArgs = []any{prefix, prefix}
	}
	if complete {
		return selector
	}
	part := cats.IDPart(account)
	condition := idHasAccountCondition("id")
	selector.args = []any{part}
	switch {
	case relType != "":
		condition += " OR " + idHasAccountCondition("rel_id")
		selector.args = append(selector.args, part)
	case strings.HasSuffix(table, string(cats.Applications)):
		agents := cats.PollingAgentNames(account, maxCacheThreads)
		condition += " OR agent IN (?" + strings.Repeat(",?", len(agents)-1) + ")"
		selector.args = append(selector.args, toArgs(agents)...)
	}
	selector.condition = " AND (" + condition + ")"
	return selector
}

// idAccountExpression returns the SQL expression for the fourth part of an ID, which is its account.
func idAccountExpression(column string) string {
	return "SUBSTRING_INDEX(SUBSTRING_INDEX(" + column + ", ':', 4), ':', -1)"
}

// idHasAccountCondition returns the SQL condition that the account of an ID is exactly the argument.
func idHasAccountCondition(column string) string {
	return "CAST(" + idAccountExpression(column) + " AS BINARY) = CAST(? AS BINARY)"
}

// conflictingShortenedNames implements ConflictingCachedNames for a name that the agent column cuts off. It returns at
// most one account. The query uses the index on that column.
func (s *Store) conflictingShortenedNames(ctx context.Context, clustersTable, name string) (others []string,
	err error) {
	prefix, _ := cats.AgentPrefix(name, "")
	query := "SELECT id FROM " + quoteIdentifier(clustersTable) + " WHERE agent LIKE ? AND " +
		idAccountExpression("id") + " = ? AND NOT (" + idHasAccountCondition("id") + ") LIMIT 1"
	ids, err := collectStrings(s.db.QueryContext(ctx, query, likePrefix(prefix), cats.IDPart(name), cats.IDPart(name)))
	if err != nil && !IsNoTable(err) {
		return nil, fmt.Errorf("cannot find accounts similar to %q in %s: %w", name, clustersTable, err)
	}
	for _, id := range ids {
		if account, _, err := cats.ParseID(id); err == nil {
			others = append(others, account)
		}
	}
	return others, nil
}

// queryAccount runs a statement that ends in "LIMIT ?", restricted by the selector's condition. args are the
// arguments between the index range and the exact comparison.
func (s *Store) queryAccount(ctx context.Context, st statement, table string, selector accountSelector, limit int,
	args ...any) (*sql.Rows, error) {
	text := strings.TrimSuffix(st.in(s.dialect).render(table, "", 0), " LIMIT ?") + selector.condition + " LIMIT ?"
	return s.db.QueryContext(ctx, text,
		slices.Concat(selector.rangeArgs, args, []any{selector.pattern}, selector.args, []any{limit})...)
}

// AccountOfCachingAgent returns the account of a value of the agent column or, if links is true, of the rel_agent
// column. It queries table only if the value was shortened, and returns "" if no ID there names the account. For a row
// of the applications table, pass the clusters table, because the ID of an application has no account.
func (s *Store) AccountOfCachingAgent(ctx context.Context, table, agent string, links bool) (string, error) {
	name, query := agent, "SELECT id, id FROM "+quoteIdentifier(table)+" WHERE agent = ? LIMIT 1"
	if links {
		_, name, _ = strings.Cut(agent, ":")
		query = "SELECT id, rel_id FROM " + quoteIdentifier(table) + " WHERE rel_agent = ? LIMIT 1"
	}
	if account, _, found := strings.Cut(name, "/"); found {
		return account, nil
	}
	if !s.dialect.MayBeShortened(agent) {
		return "", nil
	}
	var id, relID sql.NullString
	err := s.db.QueryRowContext(ctx, query, agent).Scan(&id, &relID)
	if err != nil && !errors.Is(err, sql.ErrNoRows) && !IsNoTable(err) {
		return "", fmt.Errorf("cannot find the account of caching agent %q in %s: %w", agent, table, err)
	}
	for _, candidate := range []string{id.String, relID.String} {
		if account, _, err := cats.ParseID(candidate); err == nil && account != "" {
			return account, nil
		}
	}
	return "", nil
}
