package store

import (
	"context"
	"database/sql"
	"fmt"
)

// TokenKey is an agent's public key that has enrolled with a limited-use token. It is a row of fairlead_token_use.
//
// A restore can reopen a token, and more keys than the token has uses then hold certificates. Only the keys that
// enrolled first may use the token, so every list of keys is in that order.
type TokenKey struct {
	TokenID string
	// Hash is the SHA-256 of the SubjectPublicKeyInfo.
	Hash []byte
	// Agent is the name that the agent reported, or empty if it is not known yet.
	Agent string
	// EnrolledAt is in Unix milliseconds by the database's clock.
	EnrolledAt int64
	// IsUnverified is true if the key may have enrolled in a restored database before that restore was detected. The
	// restore may have lost an earlier key of the token.
	IsUnverified bool
}

// ChangedTokenKeys returns the keys of the changed tokens. The query uses the primary key.
func (s *Store) ChangedTokenKeys(ctx context.Context, changes Changes) ([]TokenKey, error) {
	return queryChanged(changes, "token", func(condition string, args []any) ([]TokenKey, error) {
		return queryTokenKeys(ctx, s.db, condition, args...)
	})
}

// KeysOfToken returns the keys of one token. The query uses the primary key.
func (s *Store) KeysOfToken(ctx context.Context, id string) ([]TokenKey, error) {
	return queryTokenKeys(ctx, s.db, `token = ?`, id)
}

// RestoreTokenKey records an enrollment that a certificate proves, even if the token has expired or has no uses left.
// If the key is already recorded, it only adds a missing agent name.
func (s *Store) RestoreTokenKey(ctx context.Context, key TokenKey) error {
	err := s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		entry.add(TokenChanges, key.TokenID)
		// Wait for a concurrent RedeemToken, which counts the keys.
		tokens, err := collectStrings(tx.QueryContext(ctx, `SELECT id FROM fairlead_token WHERE id = ? FOR UPDATE`,
			key.TokenID))
		if err != nil || len(tokens) == 0 {
			return err
		}
		stored := s.existingRow("fairlead_token_use") + "agent"
		_, err = tx.ExecContext(ctx, `INSERT INTO fairlead_token_use (token, public_key, agent, first_used) VALUES (?, ?, ?, ?)
 ON DUPLICATE KEY UPDATE agent = IF(`+stored+` = '', VALUES(agent), `+stored+`)`,
			key.TokenID, key.Hash, key.Agent, key.EnrolledAt)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot bind token %s to an agent's key: %w", key.TokenID, err)
	}
	return nil
}

type sqlQuerier interface {
	QueryContext(ctx context.Context, query string, args ...any) (*sql.Rows, error)
}

func queryTokenKeys(ctx context.Context, db sqlQuerier, condition string, args ...any) ([]TokenKey, error) {
	rows, err := db.QueryContext(ctx, `SELECT token, public_key, agent, first_used,
 EXISTS (SELECT 1 FROM fairlead_continuity c, fairlead_token t
  WHERE t.id = u.token AND c.restored > 0 AND t.created <= c.mark AND c.mark < u.first_used)
 FROM fairlead_token_use u WHERE `+condition+` ORDER BY first_used, public_key`, args...)
	if err != nil {
		return nil, fmt.Errorf("cannot list the keys of tokens: %w", err)
	}
	return scanList(rows, func(k *TokenKey) []any {
		return []any{&k.TokenID, &k.Hash, &k.Agent, &k.EnrolledAt, &k.IsUnverified}
	})
}
