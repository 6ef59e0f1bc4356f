package store

import (
	"context"
	"fmt"
)

// firstColumnsSQL reads the catalog, which has no index to name.
const firstColumnsSQL = `SELECT table_name, column_name FROM information_schema.columns
 WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead\_%' AND ordinal_position = 1`

// ProbePrivileges runs writes that match no row on the bridge's own tables, so that WriteFailures keeps reporting a
// missing privilege between the rare writes that need it. The cache writer retries its own tables.
func (s *Store) ProbePrivileges(ctx context.Context) error {
	type column struct{ table, name string }
	columns, err := queryList(ctx, s, firstColumnsSQL, nil, func(c *column) []any { return []any{&c.table, &c.name} })
	if err != nil {
		return err
	}

	for _, c := range columns {
		for _, format := range []string{
			"DELETE FROM %[1]s WHERE 1 = 0",
			"UPDATE %[1]s SET %[2]s = %[2]s WHERE 1 = 0",
			"INSERT INTO %[1]s SELECT * FROM %[1]s WHERE 1 = 0",
		} {
			_, err := s.db.DB.ExecContext(ctx, fmt.Sprintf(format, quoteIdentifier(c.table), quoteIdentifier(c.name)))
			if isPrivilegeDenied(err) || hasState(err, stateInsufficientPrivilege) {
				s.db.writes.observe(ctx, err)
				return err
			}
		}
	}
	return ctx.Err()
}
