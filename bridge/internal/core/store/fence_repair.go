package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"time"
)

// Each fence has the last loss of writes (see LastLoss) after which the account's cache was repaired. No backup has
// the value of its own restore, so every account needs a repair, in whichever order the tables are loaded.
// After a loss of cached rows, the fence has the negated time of that loss instead, which is lower than all others.

// CompleteRepair records that an account's cache was repaired after a restore. It does nothing if the fence has
// changed, because the next attach then repeats the repair.
func (s *Store) CompleteRepair(ctx context.Context, fence Fence, restore int64) error {
	if _, err := s.db.ExecContext(ctx,
		`UPDATE fairlead_fence SET repaired = ? WHERE account = ? AND epoch = ? AND holder = ?`,
		restore, fence.Account, fence.Epoch, fence.HolderInstance); err != nil {
		return fmt.Errorf("cannot record the repair of account %q: %w", fence.Account, err)
	}
	return nil
}

// RepairedAccounts returns the fences of the accounts that need no repair after a restore. It scans the table.
func (s *Store) RepairedAccounts(ctx context.Context, restore int64) (map[string]Fence, error) {
	rows, err := s.db.QueryContext(ctx,
		`SELECT account, epoch, holder FROM fairlead_fence WHERE repaired >= ? OR polling`, restore)
	if err != nil {
		return nil, fmt.Errorf("cannot read the repaired accounts: %w", err)
	}
	return collectFences(rows)
}

// MarkRowsLost records that an account needs a repair, and reports whether that is new. It does nothing if the fence
// has changed, because a removal deletes rows on purpose. It uses the primary key.
func (s *Store) MarkRowsLost(ctx context.Context, fence Fence) (bool, error) {
	marked, err := execRowsAffected(ctx, s.db,
		`UPDATE fairlead_fence SET repaired = ? WHERE account = ? AND epoch = ? AND holder = ? AND repaired >= 0`,
		-time.Now().UnixMilli(), fence.Account, fence.Epoch, fence.HolderInstance)
	if err != nil {
		return false, fmt.Errorf("cannot record the lost rows of account %q: %w", fence.Account, err)
	}
	return marked > 0, nil
}

// markRowsLostStmt locks the fences in the same order as lockFences.
var markRowsLostStmt = statement{
	name: "mark rows lost", indexName: "PRIMARY",
	text: `UPDATE {table} FORCE INDEX (PRIMARY) SET repaired = ? WHERE account IN ({list})`,
	postgresText: `UPDATE {table} SET repaired = ?
 WHERE account IN (SELECT account FROM {table} WHERE account IN ({list}) ORDER BY account FOR UPDATE)`,
}

// MarkAllRowsLost records that every account needs a repair, except for those without a holder, whose next attach
// compares all rows anyway. It scans the table, and locks only a few fences at a time.
func (s *Store) MarkAllRowsLost(ctx context.Context) error {
	accounts, err := collectStrings(s.db.QueryContext(ctx,
		`SELECT account FROM fairlead_fence WHERE repaired >= 0 AND holder <> '' AND NOT polling ORDER BY account`))
	if err != nil {
		return fmt.Errorf("cannot read account fences: %w", err)
	}

	for part := range slices.Chunk(accounts, maxStatementRows) {
		text := markRowsLostStmt.in(s.dialect).render("fairlead_fence", "?", len(part))
		args := append([]any{-time.Now().UnixMilli()}, toArgs(part)...)
		if _, err := s.db.ExecContext(ctx, text, args...); err != nil {
			return fmt.Errorf("cannot record the loss of cached rows: %w", err)
		}
	}
	return nil
}

// lostRowsQuery uses the index repaired_idx.
const lostRowsQuery = `SELECT account, repaired FROM fairlead_fence WHERE repaired < 0`

// AccountsWithLostRows returns the time of the loss for each account that is not yet repaired.
func (s *Store) AccountsWithLostRows(ctx context.Context) (map[string]time.Time, error) {
	lostAt := map[string]time.Time{}
	err := s.eachRow(ctx, lostRowsQuery, nil, func(rows *sql.Rows) error {
		var account string
		var repaired int64
		err := rows.Scan(&account, &repaired)
		lostAt[account] = time.UnixMilli(-repaired)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the accounts with lost rows: %w", err)
	}
	return lostAt, nil
}
