package continuity

import (
	"context"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// repairsRefreshInterval bounds the age of the state that Detector.Repairs returns when a database outage begins.
const repairsRefreshInterval = 10 * time.Second

// restoreLoadPeriod is how long a restore may keep loading tables after its detection, which can undo a repair.
const restoreLoadPeriod = 24 * time.Hour

// Repairs is the progress of the cache repair after the last restore. The zero value means that there was no restore.
type Repairs struct {
	restore  int64
	repaired map[string]store.Fence
}

// IsPending reports whether an account's cached rows may still be those of the backup.
func (r Repairs) IsPending(account string) bool {
	_, isRepaired := r.repaired[account]
	return r.restore != 0 && !isRepaired
}

// RestoredAt returns when the restore was detected.
func (r Repairs) RestoredAt() time.Time { return time.UnixMilli(r.restore) }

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

// RepairsOf is like Repairs, but its result is current only for the given accounts. Long after a restore, it scans the
// fences only while one of these accounts is pending.
func (d *Detector) RepairsOf(ctx context.Context, accounts []string) Repairs {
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
