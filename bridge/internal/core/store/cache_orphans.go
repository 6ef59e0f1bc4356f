package store

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/proto/cats"
)

// maxAccountsPerOrphanQuery limits the index ranges of one query.
const maxAccountsPerOrphanQuery = 200

// Each account adds a condition to these statements. It selects the two index ranges around the account's current
// caching agent, which are normally empty.
var (
	otherAgentsStmt = statement{
		name: "other agents with rows", indexName: "agent_body_hash_idx", usesCoveringIndex: true,
		text: `SELECT DISTINCT agent FROM {table} WHERE FALSE`,
	}
	otherRelAgentsStmt = statement{
		name: "other agents with links", indexName: "rel_agent_idx", usesCoveringIndex: true,
		text: `SELECT DISTINCT rel_agent FROM {table} WHERE FALSE`,
	}
)

// OrphanCandidates is like CachingAgents, but may omit the caching agents of other accounts, and those that current
// returns. For a row table, current receives an empty relType. The cost does not depend on the number of current rows.
func (s *Store) OrphanCandidates(ctx context.Context, table string, links bool, accounts []string,
	current func(account, relType string) string) (agents []string, err error) {
	if s.isPostgres() { // PostgreSQL cannot skip a name within an index range.
		return s.CachingAgents(ctx, table, links)
	}
	relTypes := []string{""}
	if links {
		if relTypes, err = s.LinkTargetTypes(ctx, table); err != nil {
			return nil, err
		}
	}

	for _, relType := range relTypes {
		for part := range slices.Chunk(accounts, maxAccountsPerOrphanQuery) {
			var args []any
			for _, account := range part {
				prefix, _ := s.dialect.AgentPrefix(account, cats.Type(relType))
				args = append(args, likePrefix(prefix), current(account, relType))
			}
			found, err := collectStrings(s.db.QueryContext(ctx, renderOtherAgents(table, links, len(part)), args...))
			if err != nil && !IsNoTable(err) {
				return nil, fmt.Errorf("cannot list outdated caching agents in %s: %w", table, err)
			}
			agents = append(agents, found...)
		}
	}
	return agents, nil
}

func renderOtherAgents(table string, links bool, accounts int) string {
	if links {
		return otherRelAgentsStmt.render(table, "", 0) +
			strings.Repeat(" OR (rel_agent LIKE ? AND rel_agent <> ?)", accounts)
	}
	return otherAgentsStmt.render(table, "", 0) + strings.Repeat(" OR (agent LIKE ? AND agent <> ?)", accounts)
}
