package store

import (
	"context"
	"database/sql"
	"fmt"
)

// selectArmoryResources reads a table whose indexes Armory does not document.
const selectArmoryResources = `SELECT body FROM kubesvc_cache
 WHERE account = ? AND id LIKE 'kubernetes.v2:infrastructure:%'`

// EachArmoryResource visits the body of each resource that the Armory Scale Agent has cached for an account. It visits
// nothing if the table or a column does not exist.
func (s *Store) EachArmoryResource(ctx context.Context, account string, visit func(body []byte)) error {
	err := s.eachRow(ctx, selectArmoryResources, []any{account}, func(rows *sql.Rows) error {
		var body []byte
		if err := rows.Scan(&body); err != nil {
			return err
		}
		visit(body)
		return nil
	})
	if err == nil || IsNoTable(err) || isNoColumn(err) {
		return nil
	}
	return fmt.Errorf("cannot read the Armory Scale Agent's resources of account %q (kubesvc_cache): %w", account, err)
}
