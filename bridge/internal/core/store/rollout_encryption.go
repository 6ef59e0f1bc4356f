package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// RolloutSecretPrefix, followed by a rollout's ID, is the secret name of the rollout's command, output and detail.
const RolloutSecretPrefix = "group-change/"

// eachEncryptedRolloutValue calls visit for the command, the output and the detail of each rollout. It pages by primary
// key and reads one rollout at a time, because all outputs together may not fit in memory. No query is open while visit
// runs.
func (s *Store) eachEncryptedRolloutValue(ctx context.Context, visit func(name string, encrypted []byte) error) error {
	const pageSize = 500
	for last := ""; ; {
		ids, err := collectStrings(s.db.QueryContext(ctx,
			`SELECT id FROM fairlead_group_change WHERE id > ? ORDER BY id LIMIT ?`, last, pageSize))
		if err != nil {
			return fmt.Errorf("cannot list rollouts: %w", err)
		}
		for _, id := range ids {
			var values [3][]byte
			err := s.db.QueryRowContext(ctx, `SELECT `+selectAllBlobs+` FROM fairlead_group_change WHERE id = ?`, id).
				Scan(&values[0], &values[1], &values[2])
			// The rollout may have been pruned since the page was read.
			if err != nil && !errors.Is(err, sql.ErrNoRows) {
				return fmt.Errorf("cannot read rollout %s: %w", id, err)
			}
			for _, encrypted := range values {
				if len(encrypted) == 0 {
					continue
				}
				if err := visit(RolloutSecretPrefix+id, encrypted); err != nil {
					return err
				}
			}
		}
		if len(ids) < pageSize {
			return nil
		}
		last = ids[len(ids)-1]
	}
}

// replaceRolloutValue replaces the column of a rollout that still equals previous, and reports whether there was one.
// It does not count as a heartbeat of the rollout. The statements use the primary key.
func (s *Store) replaceRolloutValue(ctx context.Context, id string, previous, encrypted []byte) (bool, error) {
	for _, column := range []string{"command", "detail", "printed"} {
		n, err := s.execDecision(ctx,
			`UPDATE fairlead_group_change SET `+column+` = ? WHERE id = ? AND `+column+` = ?`, encrypted, id, previous)
		if err != nil {
			return false, fmt.Errorf("cannot re-encrypt rollout %s: %w", id, err)
		}
		if n > 0 {
			return true, nil
		}
	}
	return false, nil
}
