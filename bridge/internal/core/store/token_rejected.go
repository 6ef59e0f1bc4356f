package store

import (
	"context"
	"database/sql"
	"fmt"
)

// TokensRejectedSince returns the tokens with which an agent has failed to enroll after a time in Unix milliseconds,
// oldest first. The query uses the index rejected_idx.
func (s *Store) TokensRejectedSince(ctx context.Context, sinceMillis int64) ([]Token, error) {
	var list []Token
	query := `SELECT ` + tokenColumns + ` FROM fairlead_token t WHERE last_rejected > ? ORDER BY created, id`
	err := s.eachRow(ctx, query, []any{sinceMillis}, func(rows *sql.Rows) error {
		token, err := scanToken(rows)
		list = append(list, token)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list rejected tokens: %w", err)
	}
	return list, nil
}
