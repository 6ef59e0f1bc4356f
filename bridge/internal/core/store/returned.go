package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// The table fairlead_release and the stored values "release" and "released" keep the earlier word for a return.

// ErrAccountReturned means that an account was returned to Clouddriver's built-in provider.
var ErrAccountReturned = errors.New("the account was released to the built-in Kubernetes provider")

const markReturnedSQL = `INSERT INTO fairlead_release (account, since) VALUES (?, ` + nowExpression +
	`) ON DUPLICATE KEY UPDATE since = since`

// MarkReturned blocks further attaches and declarations of an account. The agent that currently caches the account
// can keep writing until the account's fence is revoked.
func (s *Store) MarkReturned(ctx context.Context, account string) error {
	if _, err := s.execDecision(ctx, markReturnedSQL, account); err != nil {
		return fmt.Errorf("cannot release account %q: %w", account, err)
	}
	return nil
}

// checkNotReturned returns ErrAccountReturned if the account is returned.
func checkNotReturned(ctx context.Context, tx *sql.Tx, account string) error {
	var isReturned bool
	err := tx.QueryRowContext(ctx, `SELECT COUNT(*) > 0 FROM fairlead_release WHERE account = ?`, account).Scan(&isReturned)
	if isReturned {
		return ErrAccountReturned
	}
	return err
}

// ResumeAccount undoes MarkReturned, so that agents can attach the account again. It reports whether the account had
// been returned to Clouddriver's built-in provider.
func (s *Store) ResumeAccount(ctx context.Context, account string) (bool, error) {
	n, err := s.execDecision(ctx, `DELETE FROM fairlead_release WHERE account = ?`, account)
	if err != nil {
		return false, fmt.Errorf("cannot resume account %q: %w", account, err)
	}
	return n > 0, nil
}

// ReturnedAccounts returns the accounts that were returned to Clouddriver's built-in provider, with the time of each
// return in Unix milliseconds.
func (s *Store) ReturnedAccounts(ctx context.Context) (map[string]int64, error) {
	return s.queryAccountTimes(ctx, "list released accounts", `SELECT account, since FROM fairlead_release`)
}
