package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// FindAccountName returns the name of the account that matches name, ignoring case, or "" if there is none. It searches
// the accounts that agents declared, dynamic accounts, and accounts that were handed back to Clouddriver's built-in
// provider. The query uses the indexes on the column "folded", and scans the small table fairlead_release.
func (s *Store) FindAccountName(ctx context.Context, name string) (string, error) {
	folded := FoldAccountName(name)
	return s.findExistingName(ctx, name, `SELECT name FROM fairlead_account WHERE folded = ? AND NOT removing
 UNION ALL SELECT name FROM fairlead_dynamic WHERE folded = ?
 UNION ALL SELECT account FROM fairlead_release WHERE account COLLATE utf8mb4_unicode_ci = ? LIMIT 1`,
		folded, folded, name)
}

// FindGroupName returns the name of the stored group that matches name, ignoring case, or "" if there is none. It scans
// fairlead_group, which has at most 200 rows.
func (s *Store) FindGroupName(ctx context.Context, name string) (string, error) {
	return s.findExistingName(ctx, name,
		`SELECT name FROM fairlead_group WHERE name COLLATE utf8mb4_unicode_ci = ? LIMIT 1`, name)
}

func (s *Store) findExistingName(ctx context.Context, name, query string, args ...any) (owner string, err error) {
	err = s.db.QueryRowContext(ctx, query, args...).Scan(&owner)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return "", fmt.Errorf("cannot look up the owner of name %q: %w", name, err)
	}
	return owner, nil
}
