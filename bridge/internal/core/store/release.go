package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// ErrAccountReleased means that an account was handed back to Clouddriver's built-in provider.
var ErrAccountReleased = errors.New("the account was released to the built-in Kubernetes provider")

const releaseAccountSQL = `INSERT INTO fairlead_release (account, since) VALUES (?, ` + nowExpression +
	`) ON DUPLICATE KEY UPDATE since = since`

// ReleaseAccount blocks further attaches and declarations of an account. The agent that currently caches the account
// can keep writing until the account's fence is revoked.
func (s *Store) ReleaseAccount(ctx context.Context, account string) error {
	if _, err := s.execDecision(ctx, releaseAccountSQL, account); err != nil {
		return fmt.Errorf("cannot release account %q: %w", account, err)
	}
	return nil
}

// checkNotReleased returns ErrAccountReleased if the account is released.
func checkNotReleased(ctx context.Context, tx *sql.Tx, account string) error {
	var isReleased bool
	err := tx.QueryRowContext(ctx, `SELECT COUNT(*) > 0 FROM fairlead_release WHERE account = ?`, account).Scan(&isReleased)
	if isReleased {
		return ErrAccountReleased
	}
	return err
}

// ResumeAccount undoes ReleaseAccount, so that agents can attach the account again. It reports whether the account had
// been
// handed back to Clouddriver's built-in provider.
func (s *Store) ResumeAccount(ctx context.Context, account string) (bool, error) {
	n, err := s.execDecision(ctx, `DELETE FROM fairlead_release WHERE account = ?`, account)
	if err != nil {
		return false, fmt.Errorf("cannot resume account %q: %w", account, err)
	}
	return n > 0, nil
}

// ReleasedAccounts returns the accounts that were handed back to Clouddriver's built-in provider, with the time of each
// handover in Unix milliseconds.
func (s *Store) ReleasedAccounts(ctx context.Context) (map[string]int64, error) {
	return s.queryAccountTimes(ctx, "list released accounts", `SELECT account, since FROM fairlead_release`)
}
