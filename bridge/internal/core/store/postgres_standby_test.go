package store_test

import (
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/testdb"
)

func TestPostgres_RejectsStandbyUntilItIsPromoted(t *testing.T) {
	server := storetest.StartPostgres(t)
	primary := server.NewDatabase(t)
	must.NoError(t, writeRows(t, primary.Open(t), "first"))
	standby := primary.StartStandby(t)

	direct := openConfigured(t, standby.DSN, "")
	expectError(t, writeRows(t, direct, "rejected"), "read-only", "writer endpoint")
	expectError(t, direct.RegisterBridge(t.Context(), store.Bridge{Name: "b"}), "read-only", "writer endpoint")
	if found, err := direct.Diagnose(t.Context()); err != nil || !found.ReadOnly {
		t.Errorf("got %+v, %v", found, err)
	}

	both := openConfigured(t, primary.WithAddress(t, standby.Address(t)+","+primary.Address(t)).DSN, "")
	must.NoError(t, writeRows(t, both, "second"))
	must.Eventually(t, time.Minute, "the standby has the row", func() bool {
		return standby.CountRows(t, "cats_v1_applications", "id = 'second'") == 1
	})

	must.NoError(t, testdb.Signal(server.PID, syscall.SIGQUIT))
	must.Eventually(t, time.Minute, "the primary is gone", func() bool { return both.Ping(t.Context()) != nil })
	if err := writeRows(t, both, "rejected"); !store.IsUnavailable(err) {
		t.Errorf("without a primary: %v", err)
	}

	standby.Exec(t, "SELECT pg_promote()")
	must.NoError(t, writeRows(t, both, "third"))
	must.NoError(t, writeRows(t, direct, "fourth"))
	got := standby.QueryStrings(t, "SELECT id FROM cats_v1_applications ORDER BY id")
	if strings.Join(got, " ") != "first fourth second third" {
		t.Errorf("the new primary has the rows %q", got)
	}
}
