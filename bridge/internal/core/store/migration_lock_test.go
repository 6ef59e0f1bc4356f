package store_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

// getLockFaults are the errors that GET_LOCK returns on Percona XtraDB Cluster in ENFORCING mode, and on MariaDB with
// wsrep_on.
var getLockFaults = []storetest.Fault{{Name: "1105 prohibited by pxc_strict_mode", ErrorNumber: 1105},
	{Name: "1235 not supported in a cluster", ErrorNumber: 1235}}

func TestMigrationLock_FallsBackToLease(t *testing.T) {
	server := storetest.StartMySQL(t)
	for _, fault := range getLockFaults {
		t.Run(fault.Name, func(t *testing.T) {
			proxy := server.NewDatabase(t).NewFaultProxy(t)
			d := proxy.DB
			s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			proxy.InjectFault(1, fault) // GET_LOCK is the first statement
			if err := s.Migrate(t.Context()); err != nil {
				t.Fatal(err)
			}
			if !slices.ContainsFunc(proxy.Statements()[:1], func(s string) bool {
				return strings.Contains(s, "GET_LOCK")
			}) {
				t.Fatalf("another statement was denied: %q", proxy.Statements()[:1])
			}
			if n := d.CountRows(t, "fairlead_turn", "TRUE"); n != 0 {
				t.Errorf("the lease was not released: %d rows", n)
			}
			const row = "INSERT INTO fairlead_turn VALUES (1, 'other', UNIX_TIMESTAMP() * 1000 + "
			d.Exec(t, row+"60000)")
			proxy.InjectFault(1, fault)
			if err := s.Migrate(t.Context()); err == nil ||
				!strings.Contains(err.Error(), "another bridge is migrating") {
				t.Errorf("while another bridge migrates: %v", err)
			}
			d.Exec(t, "UPDATE fairlead_turn SET held_until = 1") // the other bridge died
			proxy.InjectFault(1, fault)
			if err := s.Migrate(t.Context()); err != nil {
				t.Errorf("after a bridge that died: %v", err)
			}
			proxy.InjectFault(1, fault)
			if err := s.DropFairleadTables(t.Context()); err != nil {
				t.Errorf("an uninstall: %v", err)
			}
		})
	}
}
