package store

import (
	"context"
	"database/sql"
	"fmt"
)

// AccountSuspensions holds the accounts that agents must not cache. The times are in Unix milliseconds.
type AccountSuspensions struct {
	Returns    map[string]AccountReturn
	ReturnedAt map[string]int64
	PausedAt   map[string]int64
	// WaitingForArmory holds the accounts of PausedAt that wait until the Armory Scale Agent stops serving them.
	WaitingForArmory map[string]int64
}

// accountSuspensionsQuery reads three whole tables, which are usually empty.
const accountSuspensionsQuery = `SELECT 'return', account, since, cause, phase, outcome FROM fairlead_return
 UNION ALL SELECT 'release', account, since, '', '', '' FROM fairlead_release
 UNION ALL SELECT CASE why WHEN 'armory' THEN 'armory' ELSE 'pause' END, account, since, '', '', '' FROM fairlead_pause`

// AccountSuspensions returns all returns, returned accounts and pauses. It uses one statement, because every poll calls
// it.
func (s *Store) AccountSuspensions(ctx context.Context) (AccountSuspensions, error) {
	all := AccountSuspensions{
		Returns:          map[string]AccountReturn{},
		ReturnedAt:       map[string]int64{},
		PausedAt:         map[string]int64{},
		WaitingForArmory: map[string]int64{},
	}
	err := s.eachRow(ctx, accountSuspensionsQuery, nil, func(rows *sql.Rows) error {
		var kind string
		var row AccountReturn
		if err := rows.Scan(&kind, &row.Account, &row.Since, &row.Cause, &row.Phase, &row.Outcome); err != nil {
			return err
		}
		switch kind {
		case "return":
			all.Returns[row.Account] = row
		case "release":
			all.ReturnedAt[row.Account] = row.Since
		case "pause":
			all.PausedAt[row.Account] = row.Since
		case "armory":
			all.PausedAt[row.Account] = row.Since
			all.WaitingForArmory[row.Account] = row.Since
		}
		return nil
	})
	if err != nil {
		return AccountSuspensions{}, fmt.Errorf("cannot list returning, released and paused accounts: %w", err)
	}
	return all, nil
}
