package store

import (
	"bytes"
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"
)

const (
	// changeCommitTimeout is how long readers wait for an ID that the log has skipped. It is twice the time after which
	// the server ends an idle transaction.
	changeCommitTimeout = time.Minute
	// maxChangesPerRead bounds the memory of a reader.
	maxChangesPerRead = 50_000
)

const (
	// settledChangeQuery reads the primary key backward.
	settledChangeQuery = `SELECT COALESCE((SELECT id FROM fairlead_change FORCE INDEX (PRIMARY)
 WHERE created < ` + nowExpression + ` - ? ORDER BY id DESC LIMIT 1), 0)`
	// changesQuery uses the primary key. To save a statement in every poll, it adds a row with the ID 0, which has the
	// time and the age of the last restore or failover.
	changesQuery = `SELECT 0, l.detected, CAST(` + nowExpression + ` AS SIGNED) - l.detected,
 '' FROM (SELECT ` + lastLossExpression + ` AS detected) l
 UNION ALL SELECT id, nonce, CAST(` + nowExpression + ` AS SIGNED) - created, changed
 FROM fairlead_change FORCE INDEX (PRIMARY) WHERE id >= ? LIMIT ?`
)

var errTooManyChanges = errors.New("the change log has too many recent entries")

// entryID identifies an entry of the change log, even if a restored database issues its ID again.
type entryID struct{ id, nonce int64 }

// logPosition is how far a reader has read the change log.
type logPosition struct {
	// settledID is an ID below which no further entry can commit.
	settledID int64
	// seen holds the entries from settledID on that were read. It is never modified, and nil before the first read.
	seen sets.Set[entryID]
}

// logPage is the result of one read of the change log.
type logPage struct {
	// keys holds the keys of the new entries, and may include allKeys.
	keys sets.Set[string]
	next logPosition
	// hasLostEntries is true if entries that were read earlier are gone, because of a restore or pruning.
	hasLostEntries bool
	lastRestore    int64
	restoreAge     time.Duration
}

type agedEntry struct {
	entryID

	age time.Duration
}

// readChanges returns the changes of one kind after a position.
func (s *Store) readChanges(ctx context.Context, kind ChangeKind, from logPosition) (logPage, error) {
	page := logPage{keys: sets.New[string]()}
	if from.seen == nil {
		page.keys.Insert(allKeys)
		err := s.db.QueryRowContext(ctx, settledChangeQuery, changeCommitTimeout.Milliseconds()).Scan(&from.settledID)
		if err != nil {
			return logPage{}, err
		}
	}

	var entries []agedEntry
	seenAgain := 0
	err := s.eachRow(ctx, changesQuery, []any{from.settledID, maxChangesPerRead + 1}, func(rows *sql.Rows) error {
		var entry entryID
		var ageMillis int64
		var changed sql.RawBytes
		if err := rows.Scan(&entry.id, &entry.nonce, &ageMillis, &changed); err != nil {
			return err
		}
		age := time.Duration(ageMillis) * time.Millisecond
		if entry.id == 0 {
			page.lastRestore, page.restoreAge = entry.nonce, age
			return nil
		}

		entries = append(entries, agedEntry{entry, age})
		if from.seen.Has(entry) {
			seenAgain++
		} else {
			page.addKeys(kind, changed)
		}
		return nil
	})
	if err != nil {
		return logPage{}, err
	}
	if len(entries) >= maxChangesPerRead {
		return logPage{}, errTooManyChanges
	}

	page.hasLostEntries = seenAgain < len(from.seen)
	page.next = from.advance(entries)
	return page, nil
}

// addKeys adds the keys of an encoded changeEntry. An entry that cannot be decoded may have changed anything.
func (p *logPage) addKeys(kind ChangeKind, changed []byte) {
	if p.keys.Has(allKeys) {
		return
	}
	isForOtherReaders := !bytes.Contains(changed, []byte(kind)) && json.Valid(changed)
	if isForOtherReaders {
		return
	}

	var entry changeEntry
	err := json.Unmarshal(changed, &entry)
	if err != nil || len(p.keys) > maxChangedKeys {
		p.keys.Insert(allKeys)
		return
	}
	p.keys.Insert(entry[kind]...)
}

// advance returns the position after a read. It stays before a skipped ID, whose transaction may still commit, until a
// later entry is older than changeCommitTimeout.
func (p logPosition) advance(entries []agedEntry) logPosition {
	slices.SortFunc(entries, func(a, b agedEntry) int { return cmp.Compare(a.id, b.id) })
	next := logPosition{settledID: p.settledID, seen: sets.New[entryID]()}
	for _, entry := range entries {
		if entry.id == next.settledID+1 || entry.age > changeCommitTimeout {
			next.settledID = entry.id
		}
	}
	for _, entry := range entries {
		if entry.id >= next.settledID {
			next.seen.Insert(entry.entryID)
		}
	}
	return next
}
