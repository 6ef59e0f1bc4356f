package store

import (
	"context"
	"database/sql"
	"fmt"
	"math"
	"slices"
	"strings"
)

// retainedHash is the body_hash of a row that an agent has left to Clouddriver's built-in provider. No body has this
// hash, so the next poll rewrites the row even if its body is the same. So does the next attach.
const retainedHash = "0000000000000000000000000000000000000000000000000000000000000000"

var accountRowHashesStmt = statement{
	name: "hashes of an account's rows", indexName: "agent_body_hash_idx", usesCoveringIndex: true,
	text:         `SELECT id, agent, body_hash FROM {table} WHERE agent LIKE ? AND CAST(agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
	postgresText: `SELECT id, agent, body_hash FROM {table} WHERE ` + postgresPrefixCondition("agent") + ` AND agent LIKE ? LIMIT ?`,
}

var accountLinkEndsStmt = statement{
	name: "ends of an account's links", indexName: "rel_agent_idx",
	text:         `SELECT uuid, id, rel_id, rel_agent FROM {table} WHERE rel_agent LIKE ? AND CAST(rel_agent AS BINARY) LIKE CAST(? AS BINARY) LIMIT ?`,
	postgresText: `SELECT uuid, id, rel_id, rel_agent FROM {table} WHERE ` + postgresPrefixCondition("rel_agent") + ` AND rel_agent LIKE ? LIMIT ?`,
}

// IsRetained reports whether nobody has written the row since RetainRows.
func (r Row) IsRetained() bool { return r.BodyHash == retainedHash }

// RowHashesOfAccount lists all rows of an account in a table, without their bodies.
func (s *Store) RowHashesOfAccount(ctx context.Context, table, account string) ([]Row, error) {
	selector := s.newAccountSelector(table, account, "")
	rows, err := s.queryAccount(ctx, accountRowHashesStmt, table, selector, math.MaxInt32)
	if err != nil {
		return nil, fmt.Errorf("cannot read rows of account %q in %s: %w", account, table, err)
	}
	return scanList(rows, func(r *Row) []any { return []any{&r.ID, &r.CachingAgent, &r.BodyHash} })
}

// LinkEndsOfAccount lists all of an account's links to relType in a table. It does not set Link.RelType.
func (s *Store) LinkEndsOfAccount(ctx context.Context, table, relType, account string) ([]Link, error) {
	selector := s.newAccountSelector(table, account, relType)
	rows, err := s.queryAccount(ctx, accountLinkEndsStmt, table, selector, math.MaxInt32)
	if err != nil {
		return nil, fmt.Errorf("cannot read links of account %q in %s: %w", account, table, err)
	}
	return scanList(rows, func(l *Link) []any { return []any{&l.UUID, &l.ID, &l.RelID, &l.RelAgent} })
}

// RetainRows marks rows of an account as retained. It does nothing after PhasePreparing, so that a slow bridge cannot
// mark the rows of a poll. The statement uses the primary key.
func (s *Store) RetainRows(ctx context.Context, table, account string, rows []Row) error {
	pending := slices.DeleteFunc(slices.Clone(rows), Row.IsRetained)
	err := forEachAgentBatch(pending, func(agent string, batch []Row) error {
		args := []any{retainedHash, agent}
		for _, row := range batch {
			args = append(args, row.ID)
		}

		return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
			preparing, err := collectStrings(tx.QueryContext(ctx,
				`SELECT account FROM fairlead_return WHERE account = ? AND phase = 'preparing' FOR UPDATE`, account))
			if err != nil || len(preparing) == 0 {
				return err
			}
			_, err = tx.ExecContext(ctx, `UPDATE `+quoteIdentifier(table)+` FORCE INDEX (PRIMARY) SET body_hash = ?
 WHERE agent = ? AND id IN (`+strings.Repeat(",?", len(batch))[1:]+`)`, args...)
			return err
		})
	})
	if err != nil {
		return fmt.Errorf("cannot retain the rows of account %q in %s: %w", account, table, err)
	}
	return nil
}
