package store

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-sql-driver/mysql"
)

func TestWriteTracker_ReportsOnlyCurrentAndRepeatedTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tracker writeTracker
		for attempt := 1; attempt <= minTimeouts; attempt++ {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			<-ctx.Done()
			tracker.observe(ctx, mysql.ErrInvalidConn)
			cancel()
			tracker.observe(t.Context(), nil)
			if err := tracker.failures().Timeout; (err != nil) != (attempt == minTimeouts) {
				t.Errorf("got %v after %d timeouts", err, attempt)
			}
		}
		tracker.observe(t.Context(), &mysql.MySQLError{Number: errTableFull})
		tracker.observe(t.Context(), &mysql.MySQLError{Number: errDuplicateEntry})
		if f := tracker.failures(); f.DiskFull == nil || f.Denied != nil {
			t.Errorf("got %+v, want a full disk", f)
		}
		time.Sleep(writeFailureTTL + time.Second)
		if f := tracker.failures(); f != (WriteFailures{}) {
			t.Errorf("got %+v after the failures have ended", f)
		}
	})
}
