package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"time"
)

// This file writes the change log. The package comment explains the design.

// ChangeKind is a kind of state that bridges keep in memory. The values are stored.
type ChangeKind string

const (
	// AccountChanges has the names of rows in fairlead_account.
	AccountChanges ChangeKind = "account"
	// FenceChanges has the accounts whose epoch or holder has changed.
	FenceChanges ChangeKind = "fence"
	// SessionChanges has the session IDs of rows in fairlead_agent and fairlead_session.
	SessionChanges ChangeKind = "session"
	// TokenChanges has the token IDs of rows in fairlead_token and fairlead_token_use. It omits the time of last use.
	TokenChanges ChangeKind = "token"
)

const (
	// allKeys stands for every key of a kind. It replaces more than maxChangedKeys keys.
	allKeys        = "*"
	maxChangedKeys = 5000
	// changeRetention is how long the log keeps an entry.
	changeRetention  = 10 * time.Minute
	maxPrunedChanges = 50_000
)

const (
	appendChangeSQL = `INSERT INTO fairlead_change (nonce, created, changed) VALUES (?, ` + nowExpression + `, ?)`
	// newestExpiredChangeQuery reads one entry of the index created_idx.
	newestExpiredChangeQuery = `SELECT COALESCE((SELECT id FROM fairlead_change FORCE INDEX (created_idx)
 WHERE created < ` + nowExpression + ` - ? ORDER BY created DESC, id DESC LIMIT 1), 0)`
	// pruneChangesSQL uses the index created_idx or the primary key.
	pruneChangesSQL = `DELETE FROM fairlead_change WHERE created < ` + nowExpression + ` - ? AND id < ? LIMIT ?`
)

// changeEntry holds the keys that one transaction has changed.
type changeEntry map[ChangeKind][]string

func (e changeEntry) add(kind ChangeKind, keys ...string) {
	if len(keys) == 0 {
		return
	}
	e[kind] = append(e[kind], keys...)
	if len(e[kind]) > maxChangedKeys {
		e[kind] = []string{allKeys}
	}
}

func (s *Store) appendChange(ctx context.Context, tx *sql.Tx, entry changeEntry) error {
	text, err := json.Marshal(entry)
	if err != nil {
		return err
	}
	_, err = s.insertInOrder(ctx, tx, "fairlead_change", appendChangeSQL, rand.Int64(), string(text))
	return err
}

// runLoggedTransaction is like runTransactionWithRetry, and logs the keys that f adds to its entry. The entry is the
// transaction's last statement, so no wait for a lock separates its ID from its commit.
func (s *Store) runLoggedTransaction(ctx context.Context, f func(*sql.Tx, changeEntry) error) error {
	isLogMissing := false
	err := s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
		entry := changeEntry{}
		if err := f(tx, entry); err != nil || len(entry) == 0 {
			return err
		}
		err := s.appendChange(ctx, tx, entry)
		isLogMissing = IsNoTable(err)
		return err
	})
	if !isLogMissing {
		return err
	}

	// A command is using the schema of an older release, or a restore has dropped the table. No reader relies on the
	// log in either case.
	return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error { return f(tx, changeEntry{}) })
}

// execLogged runs one statement, and returns the number of affected rows. It logs keys unless that number is 0.
func (s *Store) execLogged(ctx context.Context, kind ChangeKind, keys []string, text string,
	args ...any) (affected int, err error) {
	err = s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) (err error) {
		affected, err = execRowsAffected(ctx, tx, text, args...)
		if affected > 0 {
			entry.add(kind, keys...)
		}
		return err
	})
	return affected, err
}

// PruneChanges deletes old entries of the change log. It must run about once a minute, because it also appends an empty
// entry, which moves the cursors of an idle installation away from the entries that expire next.
func (s *Store) PruneChanges(ctx context.Context) error {
	err := s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error { return s.appendChange(ctx, tx, changeEntry{}) })
	if err != nil {
		return fmt.Errorf("cannot write the change log: %w", err)
	}

	// Keep the newest expired entry. After a period without bridges, readers start from that entry.
	retention := changeRetention.Milliseconds()
	var keptID int64
	if err := s.db.QueryRowContext(ctx, newestExpiredChangeQuery, retention).Scan(&keptID); err != nil {
		return fmt.Errorf("cannot read the change log: %w", err)
	}
	if _, err := s.db.ExecContext(ctx, pruneChangesSQL, retention, keptID, maxPrunedChanges); err != nil {
		return fmt.Errorf("cannot prune the change log: %w", err)
	}
	return nil
}
