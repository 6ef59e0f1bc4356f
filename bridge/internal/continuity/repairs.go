package continuity

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// repairsRefreshInterval bounds the age of the state that Detector.Repairs returns when a database outage begins.
const repairsRefreshInterval = 10 * time.Second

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

// LastRestore returns store.LastRestore as of the last mark. It does not access the database.
func (d *Detector) LastRestore() int64 {
	mark, _ := d.store.CurrentMark()
	return mark.LastRestore
}

// Repairs checks for a restore, and reads which accounts any bridge has repaired since. If the database is unavailable,
// only the repairs that were read earlier count.
func (d *Detector) Repairs(ctx context.Context) Repairs {
	var current Repairs
	var err error
	if current.restore, err = d.store.LastRestore(ctx); err == nil && current.restore != 0 {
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

func (d *Detector) refreshRepairs(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, advanceTimeout)
	defer cancel()
	d.Repairs(ctx)
}
