package directory

import (
	"context"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// writeBatchSize limits the number of sessions in one database write. After a restart there are many sessions to
	// write, and each attempt must finish within attemptTimeout.
	writeBatchSize = 100
	// A bridge with few reconnects stays within this rate, and so writes every change immediately.
	deferrableWriteInterval = time.Minute
	deferrableWriteBurst    = 20
	// newSessionWriteDelay lets a new session share a transaction with its accounts, which usually follow immediately.
	newSessionWriteDelay = 50 * time.Millisecond
)

// markChanged records a change of a local session, and wakes the writer. The caller holds d.mu.
func (d *Directory) markChanged(id string) {
	d.generation++
	d.unwrittenSessions.Add(id)
	wake.Notify(d.wakeWriter)
}

// markChangedDeferrable is like markChanged for a change that no operation waits for. A busy bridge stores it with the
// next write or after the next refresh, so that a reconnect takes one transaction instead of three. Other bridges store
// it within delay.
func (d *Directory) markChangedDeferrable(id string, delay time.Duration) {
	d.generation++
	d.unwrittenSessions.Add(id)
	if d.deferrableWrites.Allow() {
		time.AfterFunc(delay, func() { wake.Notify(d.wakeWriter) })
	}
}

// runWriter writes this bridge's rows whenever they differ from its sessions. If a write fails, the next Refresh wakes
// runWriter again.
func (d *Directory) runWriter(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.wakeWriter:
		}
		if err := d.runWithTimeout(ctx, attemptTimeout, "sessions", d.writeRows); err != nil && ctx.Err() == nil {
			d.opts.Log.Debug("failed to store sessions", "error", err)
		}
	}
}

// writeRows updates the rows of this bridge's changed sessions.
func (d *Directory) writeRows(ctx context.Context) error {
	if err := d.lockTables(ctx); err != nil {
		return err
	}
	defer func() { <-d.tableLock }()

	ids := d.unwrittenSessions.Take()
	err := d.writeSessions(ctx, ids)
	d.hasWriteFailed = err != nil
	if err != nil {
		d.unwrittenSessions.Add(ids...)
	}
	return err
}

// writeSessions writes the additions first after a failure. The end of a session updates the rows of its accounts, and
// one locked row must not hide unrelated new sessions from other bridges.
func (d *Directory) writeSessions(ctx context.Context, ids []string) error {
	if d.hasWriteFailed {
		diffAdditions := func(batch []string) rowDiff { return rowDiff{put: d.diffRows(batch).put} }
		if err := d.writeBatches(ctx, ids, diffAdditions); err != nil {
			return err
		}
	}
	return d.writeBatches(ctx, ids, d.diffRows)
}

func (d *Directory) writeBatches(ctx context.Context, ids []string, diffBatch func([]string) rowDiff) error {
	for batch := range slices.Chunk(ids, writeBatchSize) {
		diff := diffBatch(batch)
		if err := d.writeDiff(ctx, diff); err != nil {
			return err
		}
		d.recordWrite(diff)
	}
	return nil
}

// rowDiff is the difference between some of this bridge's sessions and their rows.
type rowDiff struct {
	// put has the sessions with missing or outdated rows, and only their missing accounts.
	put           []store.Agent
	endedSessions []string
	// withdrawn has the accounts that open sessions no longer serve, by session ID.
	withdrawn map[string][]string
}

func (d *Directory) diffRows(ids []string) rowDiff {
	d.mu.Lock()
	defer d.mu.Unlock()
	diff := rowDiff{withdrawn: map[string][]string{}}
	for _, id := range ids {
		stored, isStored := d.localRows[id]
		s := d.localSessions[id]
		if s == nil {
			if isStored {
				diff.endedSessions = append(diff.endedSessions, id)
			}
			continue
		}

		storedAccounts := sets.New(stored.accounts...)
		missing := s.accounts.Difference(storedAccounts)
		if !stored.hasAgentRow || len(missing) > 0 || s.description != s.writtenDescription {
			a := s.agent
			a.Accounts = sets.List(missing)
			a.DescriptionJSON = s.description
			diff.put = append(diff.put, a)
		}
		if extra := storedAccounts.Difference(s.accounts); len(extra) > 0 {
			diff.withdrawn[id] = sets.List(extra)
		}
	}
	return diff
}

func (d *Directory) writeDiff(ctx context.Context, diff rowDiff) error {
	if len(diff.put) > 0 || len(diff.endedSessions) > 0 {
		if err := d.opts.Store.ReplaceAgents(ctx, diff.endedSessions, diff.put); err != nil {
			return err
		}
	}
	for id, accounts := range diff.withdrawn {
		if err := d.opts.Store.DeleteSessionAccounts(ctx, id, accounts); err != nil {
			return err
		}
	}
	return nil
}

// recordWrite updates localRows after a successful write. The change log reports what a failed write has committed.
func (d *Directory) recordWrite(diff rowDiff) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, a := range diff.put {
		d.localRows[a.SessionID] = storedSession{true, append(d.localRows[a.SessionID].accounts, a.Accounts...)}
		if s := d.localSessions[a.SessionID]; s != nil {
			s.writtenDescription = a.DescriptionJSON
		}
	}
	for id, accounts := range diff.withdrawn {
		d.localRows[id] = storedSession{true, slices.DeleteFunc(d.localRows[id].accounts, sets.New(accounts...).Has)}
	}
	for _, id := range diff.endedSessions {
		delete(d.localRows, id)
	}
}
