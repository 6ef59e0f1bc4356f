package store

import (
	"context"
	"fmt"
)

// Each fence has the last loss of writes (see LastLoss) after which the account's cache was repaired. No backup has
// the value of its own restore, so every account needs a repair, in whichever order the tables are loaded.

// CompleteRepair records that an account's cache was repaired after a restore. It does nothing if the fence has
// changed, because the next attach then repeats the repair.
func (s *Store) CompleteRepair(ctx context.Context, fence Fence, restore int64) error {
	if _, err := s.db.ExecContext(ctx,
		`UPDATE fairlead_fence SET repaired = ? WHERE account = ? AND epoch = ? AND holder = ?`,
		restore, fence.Account, fence.Epoch, fence.HolderInstance); err != nil {
		return fmt.Errorf("cannot record the repair of account %q: %w", fence.Account, err)
	}
	return nil
}

// RepairedAccounts returns the fences of the accounts that need no repair after a restore. It scans the table.
func (s *Store) RepairedAccounts(ctx context.Context, restore int64) (map[string]Fence, error) {
	rows, err := s.db.QueryContext(ctx,
		`SELECT account, epoch, holder FROM fairlead_fence WHERE repaired >= ? OR polling`, restore)
	if err != nil {
		return nil, fmt.Errorf("cannot read the repaired accounts: %w", err)
	}
	return collectFences(rows)
}
