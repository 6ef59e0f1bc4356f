package store

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
)

// Token is a row of fairlead_token. Times are Unix milliseconds by the database's clock, and 0 means never.
type Token struct {
	ID              string
	Hash            [32]byte
	AccountPatterns []string
	// IssuerPatterns are the account patterns of the team that created the token, or nil if no team did.
	IssuerPatterns []string
	// ManagerPatterns are the account patterns of the team-manager or account-manager that created the token.
	ManagerPatterns []string
	Description     string
	// MaxUses is how many distinct agent public keys may enroll with the token; 0 means no limit. UseCount is how many
	// keys have enrolled, and is tracked only if there is a limit.
	MaxUses, UseCount int
	// Role is the role of a user token. It is empty for an agent token.
	Role      string
	CreatedAt int64
	// ExpiresAt of a limited-use token with uses left is at most when the next restore was detected.
	ExpiresAt  int64
	LastUsedAt int64
	RevokedAt  int64
	// LastRejectedAt is when an agent last failed to enroll because the token had expired or had no uses left.
	// RejectedAgent is the name that this agent reported.
	LastRejectedAt int64
	RejectedAgent  string
	// RemainingMillis is the token's remaining lifetime when it was read. It is valid only if ExpiresAt is set.
	RemainingMillis int64
}

// nextRestoreExpression is when the first restore after the creation of token t was detected, or 0. That restore may
// have lost enrollments, so the token's remaining uses are unknown. The expression uses the index restored_idx, but
// MariaDB limits that scan only by a constant.
const nextRestoreExpression = `(SELECT COALESCE(MIN(c.restored), 0) FROM fairlead_continuity c
 WHERE c.restored > 0 AND c.restored >= t.created)`

const tokenColumns = "id, hash, patterns, description, uses, (SELECT COUNT(*) FROM fairlead_token_use u WHERE u.token = t.id), role, created, expires, last_used, revoked, last_rejected, rejected_agent, CAST(expires AS SIGNED) - CAST(" + nowExpression + " AS SIGNED), " + nextRestoreExpression

// PutToken stores a new token that expires after ttl milliseconds, or never if ttl is 0.
func (s *Store) PutToken(ctx context.Context, t Token, ttl int64) error {
	patterns, err := encodePatterns(t.AccountPatterns, t.IssuerPatterns, t.ManagerPatterns)
	if err != nil {
		return err
	}
	_, err = s.execLoggedDecision(ctx, TokenChanges, []string{t.ID}, `INSERT INTO fairlead_token (id, hash, patterns, description, uses, role, created, expires, last_used, revoked)
 VALUES (?, ?, ?, ?, ?, ?, `+nowExpression+`, IF(? = 0, 0, `+nowExpression+` + ?), 0, 0)`, t.ID, t.Hash[:], string(patterns), t.Description, t.MaxUses, t.Role, ttl, ttl)
	if err != nil {
		return fmt.Errorf("cannot store token: %w", err)
	}
	return nil
}

// TokenByHash returns the token with the given hash. found is false if there is none.
func (s *Store) TokenByHash(ctx context.Context, hash [32]byte) (t Token, found bool, err error) {
	t, err = scanToken(s.db.QueryRowContext(ctx, `SELECT `+tokenColumns+` FROM fairlead_token t WHERE hash = ?`,
		hash[:]))
	if errors.Is(err, sql.ErrNoRows) {
		return Token{}, false, nil
	}
	return t, err == nil, err
}

// TokenByID returns the token with the given ID. found is false if there is none.
func (s *Store) TokenByID(ctx context.Context, id string) (t Token, found bool, err error) {
	t, err = scanToken(s.db.QueryRowContext(ctx, `SELECT `+tokenColumns+` FROM fairlead_token t WHERE id = ?`, id))
	if errors.Is(err, sql.ErrNoRows) {
		return Token{}, false, nil
	}
	return t, err == nil, err
}

// RedeemResult is the result of enrolling with a limited-use token.
type RedeemResult int

// The results of RedeemToken.
const (
	// Redeemed means that the agent's public key is enrolled, by this call or an earlier one.
	Redeemed RedeemResult = iota
	RedeemNotFound
	RedeemRevoked
	// RedeemExpired means that the token has expired and the key is not yet enrolled.
	RedeemExpired
	// RedeemExhausted means that other keys have consumed all uses of the token.
	RedeemExhausted
	// RedeemRestored means that the key is not yet enrolled, and a restore may have lost other keys of the token.
	RedeemRestored
	// redeemedEarlier means that the key was already enrolled. RedeemToken reports it as Redeemed.
	redeemedEarlier
)

// RedeemToken consumes one of a token's uses to enroll an agent's public key. Repeating the call with the same key
// consumes no further use.
func (s *Store) RedeemToken(ctx context.Context, id string, key [32]byte, agent string) (result RedeemResult,
	err error) {
	err = s.runPossibleDecision(ctx, func(tx *sql.Tx, entry changeEntry) (bool, error) {
		entry.add(TokenChanges, id)
		result, err = s.redeemToken(ctx, tx, id, key, agent)
		if result == redeemedEarlier { // Each renewal of a certificate redeems its token again.
			result = Redeemed
			return false, err
		}
		return result == Redeemed, err
	})
	if err != nil {
		return 0, fmt.Errorf("redeem token %s: %w", id, err)
	}
	return result, nil
}

func (s *Store) redeemToken(ctx context.Context, tx *sql.Tx, id string, key [32]byte,
	agent string) (RedeemResult, error) {
	var maxUses int
	var revoked, restoredAt int64
	var expired bool
	err := tx.QueryRowContext(ctx, `SELECT uses, revoked, expires <> 0 AND expires <= `+nowExpression+`, `+
		nextRestoreExpression+` FROM fairlead_token t WHERE id = ? FOR UPDATE`, id).
		Scan(&maxUses, &revoked, &expired, &restoredAt)
	switch {
	case errors.Is(err, sql.ErrNoRows):
		return RedeemNotFound, nil
	case err != nil:
		return 0, err
	case revoked != 0:
		return RedeemRevoked, nil
	}
	keys, err := queryTokenKeys(ctx, tx, `token = ?`, id)
	switch i := slices.IndexFunc(keys, func(k TokenKey) bool { return bytes.Equal(k.Hash, key[:]) }); {
	case err != nil:
		return 0, err
	case i >= 0 && i < maxUses:
		return redeemedEarlier, nil
	case len(keys) >= maxUses:
		return RedeemExhausted, recordRejection(ctx, tx, id, agent)
	case expired:
		return RedeemExpired, recordRejection(ctx, tx, id, agent)
	case restoredAt != 0:
		return RedeemRestored, recordRejection(ctx, tx, id, agent)
	}
	_, err = tx.ExecContext(ctx,
		`INSERT INTO fairlead_token_use (token, public_key, agent, first_used) VALUES (?, ?, ?, `+nowExpression+`)`, id, key[:],
		agent)
	return Redeemed, err
}

// recordRejection records a failed enrollment for operators, who may have no access to the agent's log.
func recordRejection(ctx context.Context, tx *sql.Tx, id, agent string) error {
	_, err := tx.ExecContext(ctx,
		`UPDATE fairlead_token SET last_rejected = `+nowExpression+`, rejected_agent = ? WHERE id = ?`, agent, id)
	return err
}

// Tokens lists all tokens, oldest first.
func (s *Store) Tokens(ctx context.Context) ([]Token, error) {
	return s.queryTokens(ctx, `ORDER BY created, id`, nil)
}

// ChangedTokens returns the changed tokens that exist. The query uses the primary key.
func (s *Store) ChangedTokens(ctx context.Context, changes Changes) ([]Token, error) {
	return queryChanged(changes, "id", func(condition string, args []any) ([]Token, error) {
		return s.queryTokens(ctx, `WHERE `+condition, args)
	})
}

func (s *Store) queryTokens(ctx context.Context, clause string, args []any) ([]Token, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT `+tokenColumns+` FROM fairlead_token t `+clause, args...)
	if err != nil {
		return nil, fmt.Errorf("cannot list tokens: %w", err)
	}
	defer rows.Close()
	var list []Token
	for rows.Next() {
		t, err := scanToken(rows)
		if err != nil {
			return nil, err
		}
		list = append(list, t)
	}
	return list, rows.Err()
}

// TokensDigest returns a checksum of the tokens, their keys and the last restore. It omits the last use and the last
// rejection. The query scans both tables.
func (s *Store) TokensDigest(ctx context.Context) (digest string, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', COUNT(*),
 SUM(CRC32(CONCAT_WS(' ', id, CRC32(CONCAT(hash)), patterns, description, uses, role, created, expires, revoked))),
 (SELECT CONCAT_WS(' ', COUNT(*), SUM(CRC32(CONCAT_WS(' ', token, CRC32(CONCAT(public_key)), agent, first_used))))
 FROM fairlead_token_use),
 (SELECT COALESCE(MAX(restored), 0) FROM fairlead_continuity))
 FROM fairlead_token`).Scan(&digest)
	return digest, err
}

// PruneTokens deletes at most limit tokens that were revoked or expired more than age milliseconds ago. It keeps an
// expired limited-use token that agents enrolled with, because their certificates remain valid, or that an agent still
// presents. It needs no transaction: a token never becomes valid again, so a partial deletion is harmless.
func (s *Store) PruneTokens(ctx context.Context, age int64, limit int) (deleted int64, err error) {
	ids, err := collectStrings(s.db.QueryContext(ctx, `SELECT id FROM fairlead_token t WHERE revoked <> 0 AND revoked < `+nowExpression+` - ?
 OR expires <> 0 AND GREATEST(expires, last_rejected) < `+nowExpression+` - ? AND NOT EXISTS (SELECT 1 FROM fairlead_token_use u WHERE u.token = t.id) LIMIT ?`, age, age, limit))
	if err != nil || len(ids) == 0 {
		return 0, err
	}
	if _, err := s.db.ExecContext(ctx,
		statement{text: `DELETE FROM {table} WHERE token IN ({list})`}.render("fairlead_token_use", "?", len(ids)),
		toArgs(ids)...); err != nil {
		return 0, fmt.Errorf("cannot delete old token uses: %w", err)
	}
	n, err := s.execLogged(ctx, TokenChanges, ids, `DELETE FROM fairlead_token WHERE `+inCondition("id", len(ids)),
		toArgs(ids)...)
	if err != nil {
		return 0, fmt.Errorf("cannot delete old tokens: %w", err)
	}
	return int64(n), nil
}

func scanToken(row interface{ Scan(...any) error }) (Token, error) {
	var t Token
	var hash []byte
	var patterns string
	var restoredAt int64
	if err := row.Scan(&t.ID, &hash, &patterns, &t.Description, &t.MaxUses, &t.UseCount, &t.Role, &t.CreatedAt,
		&t.ExpiresAt, &t.LastUsedAt, &t.RevokedAt, &t.LastRejectedAt, &t.RejectedAgent,
		&t.RemainingMillis, &restoredAt); err != nil {
		return Token{}, err
	}
	if t.UseCount < t.MaxUses && restoredAt != 0 && (t.ExpiresAt == 0 || restoredAt < t.ExpiresAt) {
		t.ExpiresAt, t.RemainingMillis = restoredAt, 0
	}
	if copy(t.Hash[:], hash) != len(t.Hash) {
		return Token{}, fmt.Errorf("token %s: invalid hash length of %d bytes", t.ID, len(hash))
	}
	var err error
	if t.AccountPatterns, t.IssuerPatterns, t.ManagerPatterns, err = decodePatterns(patterns); err != nil {
		return Token{}, fmt.Errorf("token %s: patterns: %w", t.ID, err)
	}
	return t, nil
}

// RevokeToken revokes a token. found is false if the token does not exist.
func (s *Store) RevokeToken(ctx context.Context, id string) (found bool, err error) {
	n, err := s.execLoggedDecision(ctx, TokenChanges, []string{id},
		`UPDATE fairlead_token SET revoked = `+nowExpression+` WHERE id = ? AND revoked = 0`, id)
	if err != nil {
		return false, fmt.Errorf("cannot revoke token %s: %w", id, err)
	}
	if n > 0 {
		return true, nil
	}
	// A token that was already revoked counts as found.
	err = s.db.QueryRowContext(ctx, `SELECT COUNT(*) FROM fairlead_token WHERE id = ?`, id).Scan(&n)
	return n > 0, err
}

// MarkTokensUsed sets the last-used time of the given tokens to the current time.
func (s *Store) MarkTokensUsed(ctx context.Context, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	_, err := s.db.ExecContext(ctx,
		statement{text: `UPDATE {table} SET last_used = ` + nowExpression + ` WHERE id IN ({list})`}.render("fairlead_token",
			"?", len(ids)), toArgs(ids)...)
	return err
}
