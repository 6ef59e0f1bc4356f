package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
)

// ClouddriverAccount is an account in Clouddriver's `accounts` table (SqlAccountDefinitionRepository). The bridge
// writes to that table only in ReplaceClouddriverAccount.
type ClouddriverAccount struct {
	Name string
	// Body is the account as JSON, with its credentials.
	Body []byte
	// ModifiedAt is the column last_modified_at, in Unix milliseconds.
	ModifiedAt int64
}

// ClouddriverAccount returns a Kubernetes account from Clouddriver's account storage. found is false if the account or
// the table does not exist.
func (s *Store) ClouddriverAccount(ctx context.Context, name string) (a ClouddriverAccount, found bool, err error) {
	// Also compare the ID as BINARY, because the collation of Clouddriver's table is case-insensitive.
	err = s.db.QueryRowContext(ctx,
		`SELECT id, body, last_modified_at FROM accounts WHERE id = ? AND BINARY id = ? AND type = 'kubernetes'`, name,
		name).Scan(&a.Name, &a.Body, &a.ModifiedAt)
	if errors.Is(err, sql.ErrNoRows) || IsNoTable(err) {
		return a, false, nil
	}
	if err != nil {
		return a, false, fmt.Errorf("account %q in Clouddriver's storage: %w", name, err)
	}
	return a, true, nil
}

// KubeconfigPlaceholder returns the placeholder that replaces an account's kubeconfig in Clouddriver's account storage.
func KubeconfigPlaceholder(name string) string { return "fairlead-sealed:" + name }

// FindClouddriverAccountsContaining returns the names of the accounts in Clouddriver's account storage whose body
// contains reference.
func (s *Store) FindClouddriverAccountsContaining(ctx context.Context, reference string) ([]string, error) {
	names, err := collectStrings(s.db.QueryContext(ctx, `SELECT id FROM accounts WHERE type = 'kubernetes' AND `+
		s.pick("LOCATE(?, body)", "strpos(body::text, ?)")+` > 0 ORDER BY id`,
		reference))
	if IsNoTable(err) {
		return nil, nil
	}
	return names, err
}

// PoolStats returns the statistics of the database connection pool.
func (s *Store) PoolStats() map[string]any {
	p := s.db.Stats()
	return map[string]any{"name": "fairlead", "database": s.address, "maximumPoolSize": p.MaxOpenConnections,
		"totalConnections": p.OpenConnections, "activeConnections": p.InUse,
		"idleConnections": p.Idle, "waits": p.WaitCount, "waitedMs": p.WaitDuration.Milliseconds()}
}

// ReplaceClouddriverAccount replaces the body of an account and adds a revision to its history, as a PUT to Clouddriver
// would. It reports false if the account has changed since previous was read. If placeholder is not nil,
// kubeconfigContents is set to placeholder in all earlier revisions.
//
// This is Fairlead's only write to Clouddriver's account storage, and it runs only at a user's request.
func (s *Store) ReplaceClouddriverAccount(ctx context.Context, previous ClouddriverAccount, body []byte, actor string,
	placeholder *string) (replaced bool, err error) {
	err = s.runDecision(ctx, func(tx *sql.Tx, _ changeEntry) error {
		replaced = false // Reset the result, because the transaction may be a retry.
		n, err := execRowsAffected(ctx, tx, `UPDATE accounts SET body = ?, last_modified_at = GREATEST(`+nowExpression+
			`, last_modified_at + 1), last_modified_by = ? WHERE id = ? AND BINARY id = ? AND type = 'kubernetes' AND last_modified_at = ?`,
			string(body), actor, previous.Name, previous.Name, previous.ModifiedAt)
		if err != nil || n == 0 {
			return err
		}
		replaced = true
		if placeholder != nil {
			if err := scrubAccountHistory(ctx, tx, previous.Name, *placeholder); err != nil {
				return err
			}
		}
		_, err = tx.ExecContext(ctx,
			`INSERT INTO accounts_history (id, type, body, last_modified_at, version) SELECT a.id, a.type, a.body, a.last_modified_at, (SELECT COUNT(*) + 1 FROM accounts_history h WHERE h.id = a.id) FROM accounts a WHERE a.id = ?`, previous.Name)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("account %q in Clouddriver's storage: %w", previous.Name, err)
	}
	return replaced, nil
}

// scrubAccountHistory replaces the kubeconfigs in an account's history with placeholder. The queries use the primary
// key.
func scrubAccountHistory(ctx context.Context, tx *sql.Tx, name, placeholder string) error {
	rows, err := tx.QueryContext(ctx, `SELECT version, body FROM accounts_history WHERE id = ? AND body IS NOT NULL`,
		name)
	if err != nil {
		return err
	}
	defer rows.Close()
	changed := map[int][]byte{}
	for rows.Next() {
		var version int
		var content []byte
		if err := rows.Scan(&version, &content); err != nil {
			return err
		}
		var body map[string]json.RawMessage
		var kubeconfig string
		if json.Unmarshal(content, &body) != nil || json.Unmarshal(body["kubeconfigContents"], &kubeconfig) != nil ||
			kubeconfig == "" {
			continue
		}
		if body["kubeconfigContents"], err = json.Marshal(placeholder); err != nil {
			return err
		}
		if changed[version], err = json.Marshal(body); err != nil {
			return err
		}
	}
	if err := errors.Join(rows.Err(), rows.Close()); err != nil {
		return err
	}
	for version, body := range changed {
		if _, err := tx.ExecContext(ctx, `UPDATE accounts_history SET body = ? WHERE id = ? AND version = ?`,
			string(body), name, version); err != nil {
			return err
		}
	}
	return nil
}
