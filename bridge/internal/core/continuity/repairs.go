package continuity

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// repairsRefreshInterval bounds the age of the state that Detector.Repairs returns when a database outage begins.
const repairsRefreshInterval = 10 * time.Second

// restoreLoadPeriod is how long a restore may keep loading tables after its detection, which can undo a repair.
const restoreLoadPeriod = 24 * time.Hour

// Repairs is the progress of the cache repair after the last restore. The zero value means that there was no restore.
type Repairs struct {
	restore  int64
	repaired map[string]store.Fence
	// lostAt has the accounts that have lost cached rows. Only RepairsOf sets it.
	lostAt map[string]time.Time
}

// IsPending reports whether an account's cached rows may still be missing or outdated.
func (r Repairs) IsPending(account string) bool {
	if _, isLost := r.lostAt[account]; isLost {
		return true
	}
	_, isRepaired := r.repaired[account]
	return r.restore != 0 && !isRepaired
}

// PendingSince returns when the loss of a pending account was detected.
func (r Repairs) PendingSince(account string) time.Time {
	if at, isLost := r.lostAt[account]; isLost {
		return at
	}
	return time.UnixMilli(r.restore)
}

// LastRestore returns store.LastLoss as of the last mark. It does not access the database.
func (d *Detector) LastRestore() int64 {
	mark, _ := d.store.CurrentMark()
	return mark.LastLoss
}

// Repairs checks for a restore, and reads which accounts any bridge has repaired since. If the database is unavailable,
// only the repairs that were read earlier count.
func (d *Detector) Repairs(ctx context.Context) Repairs {
	var current Repairs
	var err error
	if current.restore, err = d.store.LastLoss(ctx); err == nil && current.restore != 0 {
		current.repaired, err = d.store.RepairedAccounts(ctx, current.restore)
	}
	if err == nil {
		d.repairs.Store(&current)
		return current
	}
	d.log.Debug("failed to read the progress of the cache repair", "error", err)
	restore := max(current.restore, d.LastRestore())
	if previous := d.repairs.Load(); previous != nil && previous.restore >= restore {
		return *previous
	}
	return Repairs{restore: restore}
}

// RepairsOf is like Repairs, but includes lost rows, and its result is current only for the given accounts.
func (d *Detector) RepairsOf(ctx context.Context, accounts []string) Repairs {
	repairs := d.restoreRepairsOf(ctx, accounts)
	if lostAt, err := d.store.AccountsWithLostRows(ctx); err == nil {
		d.lostRows.Store(&lostAt)
	}
	if lostAt := d.lostRows.Load(); lostAt != nil {
		repairs.lostAt = *lostAt
	}
	return repairs
}

// restoreRepairsOf scans the fences only soon after a restore, or while one of the accounts is pending.
func (d *Detector) restoreRepairsOf(ctx context.Context, accounts []string) Repairs {
	known := d.repairs.Load()
	if known == nil || isRecent(known.restore) || slices.ContainsFunc(accounts, known.IsPending) {
		return d.Repairs(ctx)
	}
	if restore, err := d.store.LastLoss(ctx); err != nil || restore != known.restore {
		return d.Repairs(ctx)
	}
	return *known
}

func isRecent(restore int64) bool { return time.Since(time.UnixMilli(restore)) < restoreLoadPeriod }

func (d *Detector) refreshRepairs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, advanceTimeout)
	defer cancel()
	d.Repairs(ctx)
}
