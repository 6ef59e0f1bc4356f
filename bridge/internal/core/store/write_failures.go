package store

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"
)

// Errors of a server that is out of disk space.
const (
	errCannotCreateTable = 1005 // ER_CANT_CREATE_TABLE
	errDiskFull          = 1021 // ER_DISK_FULL
	errTableFull         = 1114 // ER_RECORD_FILE_FULL
	stateDiskFull        = "53100"
)

const (
	// writeFailureTTL is how long a failure counts without being repeated. It exceeds the retry delay of every writer.
	writeFailureTTL = 25 * time.Second
	// minTimeouts writes must time out over at least minTimeoutPeriod, because a retry hides a single timeout.
	minTimeouts, minTimeoutPeriod = 3, 15 * time.Second
)

// WriteFailures holds the last error of each way in which writes are failing now.
type WriteFailures struct{ DiskFull, Denied, Timeout error }

// failureStreak is a series of failures of one kind, without a gap of writeFailureTTL.
type failureStreak struct {
	first, last time.Time
	count       int
	err         error
}

func (s *failureStreak) add(err error) {
	if s.currentErr() == nil {
		*s = failureStreak{first: time.Now()}
	}
	s.last, s.count, s.err = time.Now(), s.count+1, err
}

func (s *failureStreak) currentErr() error {
	if time.Since(s.last) > writeFailureTTL {
		return nil
	}
	return s.err
}

// writeTracker observes every write. A probe cannot replace it: a full disk still allows updates in place, and a lock
// or a privilege can affect a single table. For the same reason, a success does not end a streak.
type writeTracker struct {
	mu                        sync.Mutex
	diskFull, denied, timeout failureStreak
}

func (t *writeTracker) observe(ctx context.Context, err error) {
	if err == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case IsDiskFull(err):
		t.diskFull.add(err)
	case isPrivilegeDenied(err) || hasState(err, stateInsufficientPrivilege):
		t.denied.add(err)
	case IsLockTimeout(err):
		t.timeout.add(err)
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		t.timeout.add(ctx.Err())
	}
}

func (t *writeTracker) failures() WriteFailures {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := WriteFailures{DiskFull: t.diskFull.currentErr(), Denied: t.denied.currentErr()}
	if t.timeout.count >= minTimeouts && t.timeout.last.Sub(t.timeout.first) >= minTimeoutPeriod {
		f.Timeout = t.timeout.currentErr()
	}
	return f
}

// WriteFailures returns the ways in which this process's writes are failing. It reads only memory.
func (s *Store) WriteFailures() WriteFailures { return s.db.writes.failures() }

// IsDiskFull reports whether the server is out of disk space.
func IsDiskFull(err error) bool {
	switch errorNumber(err) {
	case 0:
		return hasState(err, stateDiskFull)
	case errDiskFull, errTableFull:
		return true
	case errCannotCreateTable:
		if strings.Contains(err.Error(), "errno: 135") { // HA_ERR_RECORD_FILE_FULL
			return true
		}
	}
	// Several general errors quote the operating system.
	return strings.Contains(err.Error(), "No space left on device")
}

// ProbeDiskSpace creates and drops a scratch table, so that WriteFailures keeps reporting a full disk after the
// writers have given up.
func (s *Store) ProbeDiskSpace(ctx context.Context) error {
	// All bridges use one name, so that at most one table can be left behind.
	const table = "fairlead_doctor_space"
	_, err := s.db.DB.ExecContext(ctx, "CREATE TABLE "+table+" (id int NOT NULL PRIMARY KEY)")
	if IsDiskFull(err) {
		s.db.writes.observe(ctx, err)
	}
	_, dropErr := s.db.DB.ExecContext(ctx, "DROP TABLE IF EXISTS "+table)
	return errors.Join(err, dropErr)
}
