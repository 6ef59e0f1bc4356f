package store

import (
	"context"
	"crypto/rand"
	"database/sql"
	"fmt"
	"strconv"
	"strings"
)

// This file recognizes the marks that were committed to a copy of the database, as in a recovery drill. The database
// lacks such a mark, but has lost nothing.

// wasInUseQuery uses the primary key. It finds a counter that is older than a time, and that has either advanced past
// that time or is this process's intact counter. The counters of 0.6.0 have no time, and sort after those that do.
const wasInUseQuery = `SELECT EXISTS (SELECT 1 FROM fairlead_continuity
 WHERE id < ? AND (mark >= ? OR (id = ? AND mark >= ?)))`

// counterPrefix makes the IDs of counters sort by their creation time, in Unix milliseconds.
func counterPrefix(createdAt int64) string { return fmt.Sprintf("%014d-", createdAt) }

func newCounterID(createdAt int64) string { return counterPrefix(createdAt) + rand.Text() }

// counterCreatedAt returns when the mark's counter was created, or the time of the mark for a counter of 0.6.0.
func (m Mark) counterCreatedAt() int64 {
	prefix, _, _ := strings.Cut(m.Counter, "-")
	createdAt, err := strconv.ParseInt(prefix, 10, 64)
	if err != nil {
		return m.Value
	}
	return createdAt
}

// isFromCopy reports whether a mark that the database lacks was never committed to it. That is so if other bridges were
// using this database both when the mark's counter was created and when the mark was issued, and have lost
// nothing since.
func (s *Store) isFromCopy(ctx context.Context, tx *sql.Tx, mark Mark, state continuityState) (bool, error) {
	if state.counterValue != 0 {
		return false, nil // The mark's bridge has used this database, which lacks its later writes.
	}
	if state.lastLoss >= mark.Value {
		return false, nil // The mark can be part of that loss.
	}

	own := s.marks.ownMark()
	for _, at := range []int64{mark.counterCreatedAt(), mark.Value} {
		var wasInUse bool
		err := tx.QueryRowContext(ctx, wasInUseQuery, counterPrefix(at), at, own.Counter, own.Value).Scan(&wasInUse)
		if err != nil || !wasInUse {
			return false, err
		}
	}
	return true, nil
}
