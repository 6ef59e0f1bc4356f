package journal

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// MaxConcurrentSaves and maxConcurrentHeartbeats limit the database connections that leases use. Heartbeats have their
// own limit, so that large writes cannot delay the renewal of leases.
const MaxConcurrentSaves, maxConcurrentHeartbeats = 6, 4

// ErrTakenOver means that another process has become the owner of a rollout or a rollback.
var ErrTakenOver = errors.New("another bridge has taken over the rollout")

// Lease is the ownership of one row of the journal. Every write verifies the ownership, and returns ErrTakenOver once
// it is lost. Only IsLost may be called concurrently.
type Lease struct {
	// Row is what the next write stores.
	Row store.Rollout

	journal *Journal
	isLost  atomic.Bool
}

// SuspendTimeout is how long an owner waits for its running writes before it gives up its lease.
const SuspendTimeout = 10 * time.Second

// NewLease returns a lease with a new owner. The caller acquires it with Create, TakeOver or Reopen.
func (j *Journal) NewLease(row store.Rollout) *Lease {
	row.Owner, row.Bridge = rand.Text(), j.bridgeName
	return &Lease{Row: row, journal: j}
}

// Create inserts the row, which can then be found by its write set and by otherKeys. The row may already
// exist, so only a following Save proves the ownership.
func (l *Lease) Create(ctx context.Context, writeSet map[string]string, otherKeys ...string) error {
	return l.journal.CreateRollout(ctx, l.Row, append(slices.Sorted(maps.Keys(writeSet)), otherKeys...)...)
}

// TakeOver acquires an unfinished row from its previous owner, and sets the row's state.
func (l *Lease) TakeOver(ctx context.Context, previousOwner, state string) error {
	return l.verify(l.journal.TakeOverRollout(ctx, l.Row.ID, previousOwner, l.Row.Owner, l.Row.Bridge, state))
}

// Reopen acquires the row of a rollback that has ended.
func (l *Lease) Reopen(ctx context.Context, previousOwner string) error {
	return l.verify(l.journal.ReopenRollback(ctx, l.Row, previousOwner))
}

// Save stores the row.
func (l *Lease) Save(ctx context.Context) error {
	l.Row.SaveSequence++
	return l.verify(l.journal.SaveRollout(ctx, l.Row))
}

// SaveProgress is like Save, for a change that a database failover may lose.
func (l *Lease) SaveProgress(ctx context.Context) error {
	l.Row.SaveSequence++
	row := l.Row
	row.IsProgressOnly = true
	return l.verify(l.journal.SaveRollout(ctx, row))
}

// Renew stores only a heartbeat.
func (l *Lease) Renew(ctx context.Context) error {
	return l.verify(l.journal.HeartbeatRollout(ctx, l.Row.ID, l.Row.Owner))
}

// IsLost reports whether a write has found another owner.
func (l *Lease) IsLost() bool { return l.isLost.Load() }

func (l *Lease) verify(isOwned bool, err error) error {
	if err == nil && !isOwned {
		l.isLost.Store(true)
		return ErrTakenOver
	}
	return err
}

// AcquireConnection waits until the owner may run a Save or a Renew, and the queries that belong to it. The caller must
// call release at least once.
func (l *Lease) AcquireConnection(ctx context.Context, isSave bool) (release func(), err error) {
	slots := l.journal.heartbeatSlots
	if isSave {
		slots = l.journal.saveSlots
	}
	select {
	case slots <- struct{}{}:
		return sync.OnceFunc(func() { <-slots }), nil
	case <-ctx.Done():
		return nil, fmt.Errorf("the database is busy with other rollouts: %w", ctx.Err())
	}
}
