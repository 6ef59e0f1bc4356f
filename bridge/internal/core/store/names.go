package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"

	"github.com/fairlead/fairlead/internal/accountname"
)

// FindAccountName returns the name of the account that conflicts with name, or "" if there is none. It searches the
// accounts that agents declared, dynamic accounts, and accounts that were returned to Clouddriver's built-in provider.
// The query uses the indexes on the column "folded", and scans the small table fairlead_release.
func (s *Store) FindAccountName(ctx context.Context, name string) (existing string, err error) {
	folded, returned := FoldAccountName(name), name
	if s.isPostgres() {
		if returned, err = s.findReturnedName(ctx, name); err != nil {
			return "", fmt.Errorf("cannot look up the owner of name %q: %w", name, err)
		}
	}
	err = s.db.QueryRowContext(ctx, `SELECT name FROM fairlead_account WHERE folded = ? AND NOT removing
 UNION ALL SELECT name FROM fairlead_dynamic WHERE folded = ?
 UNION ALL SELECT account FROM fairlead_release WHERE account`+s.pick(" COLLATE utf8mb4_unicode_ci", "")+` = ? LIMIT 1`,
		folded, folded, returned).Scan(&existing)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return "", fmt.Errorf("cannot look up the owner of name %q: %w", name, err)
	}
	return existing, nil
}

// findReturnedName returns the returned account that conflicts with name, or name itself if there is none.
func (s *Store) findReturnedName(ctx context.Context, name string) (string, error) {
	returned, err := s.ReturnedAccounts(ctx)
	for other := range returned {
		if accountname.Conflict(other, name) {
			return other, nil
		}
	}
	return name, err
}

// FindGroupName returns the name of the stored group that conflicts with name, or "" if there is none. It scans
// fairlead_group, which has at most 200 rows.
func (s *Store) FindGroupName(ctx context.Context, name string) (string, error) {
	groups, err := collectStrings(s.db.QueryContext(ctx, `SELECT name FROM fairlead_group`))
	if err != nil {
		return "", fmt.Errorf("cannot look up the owner of name %q: %w", name, err)
	}
	for _, group := range groups {
		if accountname.Conflict(group, name) {
			return group, nil
		}
	}
	return "", nil
}
