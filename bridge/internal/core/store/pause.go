package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ErrCachingPaused means that caching is paused for an account.
var ErrCachingPaused = errors.New("caching is paused for the account")

// PauseCaching stops the caching of an account until UnpauseCaching is called. It blocks the current writer and all
// further attaches. The cached rows are kept.
func (s *Store) PauseCaching(ctx context.Context, account string) error {
	if _, err := s.execDecision(ctx, `INSERT INTO fairlead_pause (account, since) VALUES (?, `+nowExpression+
		`) ON DUPLICATE KEY UPDATE why = ''`, account); err != nil {
		return fmt.Errorf("cannot pause account %q: %w", account, err)
	}
	_, _, err := s.Attach(ctx, account, "", 0)
	return err
}

// UnpauseCaching allows an account to be cached again, and reports whether its caching was paused.
func (s *Store) UnpauseCaching(ctx context.Context, account string) (bool, error) {
	n, err := s.execDecision(ctx, `DELETE FROM fairlead_pause WHERE account = ?`, account)
	if err != nil {
		return false, fmt.Errorf("cannot resume account %q: %w", account, err)
	}
	return n > 0, nil
}

// PauseForArmory pauses caching for a new account that the Armory Scale Agent still serves, and reports whether it did.
// It does nothing if the account is already stored or paused. It also does nothing if the account belongs to a
// migration wave, because the wave manages the pause itself.
func (s *Store) PauseForArmory(ctx context.Context, account string) (waiting bool, err error) {
	result, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_pause (account, since, why) SELECT ?, `+nowExpression+
		`, 'armory' FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM fairlead_account WHERE name = ? AND NOT removing)
 AND NOT EXISTS (SELECT 1 FROM fairlead_wave_account WHERE held = ?)
 ON DUPLICATE KEY UPDATE since = fairlead_pause.since`, account, account, account)
	if err != nil {
		return false, fmt.Errorf("cannot mark account %q as waiting for the Armory Scale Agent: %w", account, err)
	}
	n, err := result.RowsAffected()
	return n > 0, err
}

// EndArmoryPauses ends the pauses that PauseForArmory and SuspendCaching started. It keeps pauses that a user
// requested.
func (s *Store) EndArmoryPauses(ctx context.Context, accounts []string) error {
	for part := range slices.Chunk(accounts, maxStatementRows) {
		list := ` IN (` + strings.Repeat(",?", len(part))[1:] + `)`
		for _, statement := range []string{
			`UPDATE fairlead_wave_account SET prepared = FALSE WHERE held` + list +
				` AND EXISTS (SELECT 1 FROM fairlead_pause p WHERE p.account = held AND p.why = 'armory')`,
			`DELETE FROM fairlead_pause WHERE why = 'armory' AND account` + list,
		} {
			if _, err := s.db.ExecContext(ctx, statement, toArgs(part)...); err != nil {
				return fmt.Errorf("cannot resume the accounts that were waiting for the Armory Scale Agent: %w", err)
			}
		}
	}
	return nil
}

// queryAccountTimes runs a query that returns an account and a timestamp in each row.
func (s *Store) queryAccountTimes(ctx context.Context, action, query string) (map[string]int64, error) {
	rows, err := s.db.QueryContext(ctx, query)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", action, err)
	}
	return scanMap[int64](rows)
}
