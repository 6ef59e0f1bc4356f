package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ClaimChanges has the names of rows in fairlead_claim. A name stands for the claims of its account and its group.
const ClaimChanges ChangeKind = "claim"

// ClaimKey identifies the account or group that has a claim.
type ClaimKey struct {
	Name    string
	IsGroup bool
}

// Claim is a row of fairlead_claim: a name that belongs to Fairlead even if a built-in account has it.
type Claim struct {
	ClaimKey

	Reason string
	// PermissionsJSON is empty unless an operator stated permissions.
	PermissionsJSON string
	// HandoverJSON is empty unless an operator allowed a replacement.
	HandoverJSON string
}

// ClaimsDigest returns a checksum that changes whenever the result of Claims changes. It scans the table.
func (s *Store) ClaimsDigest(ctx context.Context) (digest string, err error) {
	if err := s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', COUNT(*),
 SUM(CRC32(CONCAT_WS(' ', name, is_group, reason, permissions, handover)))) FROM fairlead_claim`).
		Scan(&digest); err != nil {
		return "", fmt.Errorf("cannot read the owners of account names: %w", err)
	}
	return digest, nil
}

// Claims returns the reason of every claim.
func (s *Store) Claims(ctx context.Context) (map[ClaimKey]string, error) {
	claims := map[ClaimKey]string{}
	return claims, s.readClaims(ctx, claims, "", nil)
}

// ClaimsOf is like Claims, but reads only the given names. It uses the primary key.
func (s *Store) ClaimsOf(ctx context.Context, names []string) (map[ClaimKey]string, error) {
	claims := map[ClaimKey]string{}
	for part := range slices.Chunk(names, maxStatementRows) {
		condition := ` WHERE name IN (` + strings.Repeat(",?", len(part))[1:] + `)`
		if err := s.readClaims(ctx, claims, condition, toArgs(part)); err != nil {
			return nil, err
		}
	}
	return claims, nil
}

func (s *Store) readClaims(ctx context.Context, into map[ClaimKey]string, condition string, args []any) error {
	err := s.eachRow(ctx, `SELECT name, is_group, reason FROM fairlead_claim`+condition, args, func(rows *sql.Rows) error {
		var c Claim
		err := rows.Scan(&c.Name, &c.IsGroup, &c.Reason)
		into[c.ClaimKey] = c.Reason
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot read the owners of account names: %w", err)
	}
	return nil
}

// AccountClaim returns the claim of an account. Its reason is empty if there is none. It uses the primary key.
func (s *Store) AccountClaim(ctx context.Context, name string) (Claim, error) {
	c := Claim{ClaimKey: ClaimKey{Name: name}}
	err := s.db.QueryRowContext(ctx, `SELECT reason, permissions, COALESCE(handover, '') FROM fairlead_claim
 WHERE name = ? AND NOT is_group`, name).Scan(&c.Reason, &c.PermissionsJSON, &c.HandoverJSON)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return c, fmt.Errorf("cannot look up the owner of name %q: %w", name, err)
	}
	return c, nil
}

// AddClaims stores the claims that do not exist yet.
func (s *Store) AddClaims(ctx context.Context, keys []ClaimKey, reason string) error {
	for part := range slices.Chunk(keys, maxStatementRows) {
		var args []any
		var names []string
		for _, key := range part {
			names = append(names, key.Name)
			args = append(args, key.Name, key.IsGroup, reason)
		}
		if _, err := s.execLogged(ctx, ClaimChanges, names,
			`INSERT INTO fairlead_claim (name, is_group, reason, permissions) VALUES `+
				strings.Repeat(`, (?, ?, ?, '')`, len(part))[2:]+` ON DUPLICATE KEY UPDATE reason = reason`,
			args...); err != nil {
			return fmt.Errorf("cannot store the owners of account names: %w", err)
		}
	}
	return nil
}

// PutClaim creates or replaces a claim.
func (s *Store) PutClaim(ctx context.Context, c Claim) error {
	if _, err := s.execLoggedDecision(ctx, ClaimChanges, []string{c.Name},
		`INSERT INTO fairlead_claim (name, is_group, reason, permissions, handover)
 VALUES (?, ?, ?, ?, ?)
 ON DUPLICATE KEY UPDATE reason = VALUES(reason), permissions = VALUES(permissions), handover = VALUES(handover)`,
		c.Name, c.IsGroup, c.Reason, c.PermissionsJSON, c.HandoverJSON); err != nil {
		return fmt.Errorf("cannot store the owner of name %q: %w", c.Name, err)
	}
	return nil
}

// UpdateHandover replaces the handover of an account's claim if the claim is unchanged, and reports whether it did. It
// uses the primary key.
func (s *Store) UpdateHandover(ctx context.Context, c Claim, handoverJSON string) (bool, error) {
	n, err := s.execLogged(ctx, ClaimChanges, []string{c.Name}, `UPDATE fairlead_claim SET handover = ?
 WHERE name = ? AND NOT is_group AND reason = ? AND COALESCE(handover, '') = ?`,
		handoverJSON, c.Name, c.Reason, c.HandoverJSON)
	if err != nil {
		return false, fmt.Errorf("cannot store the handover of account %q: %w", c.Name, err)
	}
	return n > 0, nil
}

// DeleteClaim deletes a claim unless its account or group is stored, and reports whether it did. A released account
// counts as stored. The statement uses the primary keys.
func (s *Store) DeleteClaim(ctx context.Context, key ClaimKey) (bool, error) {
	owner, args := `SELECT 1 FROM fairlead_group WHERE name = ?`, []any{key.Name, key.IsGroup, key.Name}
	if !key.IsGroup {
		owner, args = `SELECT 1 FROM fairlead_account WHERE name = ? AND NOT removing
 UNION ALL SELECT 1 FROM fairlead_release WHERE account = ?`, append(args, key.Name)
	}
	n, err := s.execLoggedDecision(ctx, ClaimChanges, []string{key.Name},
		`DELETE FROM fairlead_claim WHERE name = ? AND is_group = ? AND NOT EXISTS (`+owner+`)`, args...)
	if err != nil {
		return false, fmt.Errorf("cannot free name %q: %w", key.Name, err)
	}
	return n > 0, nil
}
