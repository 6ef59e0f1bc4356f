package store_test

import (
	"crypto/sha256"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/invariant"
)

// testUnchangedRowsAreSkipped verifies that unchanged rows and links are counted separately from new and updated ones.
func testUnchangedRowsAreSkipped(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	if err := s.EnsureTables(ctx, "cats_v1_pod", "cats_v1_pod_rel"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Attach(ctx, "a", "i", 0); err != nil {
		t.Fatal(err)
	}
	row := func(id, hash string) store.Row {
		return store.Row{ID: id, CachingAgent: "a", BodyHash: hash, Body: hash}
	}
	link := func(uuid string) store.Link {
		return store.Link{UUID: uuid, ID: "x", RelID: "y", RelAgent: "a", RelType: "node"}
	}
	for _, step := range []struct {
		name                string
		rows                []store.Row
		links               []store.Link
		wantRows, wantLinks int
	}{
		{"new", []store.Row{row("x", "1"), row("y", "1"), row("z", "1")}, []store.Link{link("1"), link("2")}, 0, 0},
		{"the same", []store.Row{row("x", "1"), row("y", "1"), row("z", "1")}, []store.Link{link("1"), link("2")}, 3,
			2},
		{"changed", []store.Row{row("x", "2")}, nil, 0, 0},
		{"new and the same", []store.Row{row("x", "2"), row("new", "1")}, []store.Link{link("2"), link("3")}, 1, 1},
	} {
		result, err := s.WriteCache(ctx, []store.Fence{{Account: "a", HolderInstance: "i", Epoch: 1}},
			func(map[string]bool) []store.TableChange {
				return []store.TableChange{{RowTable: "cats_v1_pod", LinkTable: "cats_v1_pod_rel", RowsToPut: step.rows,
					LinksToPut: step.links}}
			})
		if err != nil || result.SkippedRows != step.wantRows || result.SkippedLinks != step.wantLinks {
			t.Errorf("%s: %d rows and %d links skipped, want %d and %d; %v", step.name, result.SkippedRows,
				result.SkippedLinks, step.wantRows, step.wantLinks, err)
		}
	}
}

func testErrorClassification(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	if err := s.EnsureTables(ctx, "cats_v1_pod", "cats_v1_pod_rel"); err != nil {
		t.Fatal(err)
	}
	if _, _, err := s.Attach(ctx, "a", "i", 0); err != nil {
		t.Fatal(err)
	}
	write := func(c store.TableChange) error {
		_, err := s.WriteCache(ctx, []store.Fence{{Account: "a", HolderInstance: "i", Epoch: 1}},
			func(map[string]bool) []store.TableChange { return []store.TableChange{c} })
		return err
	}
	// PostgreSQL limits the compressed size of a key, and has one error for large keys and another for huge keys.
	for _, parts := range []int{200, 2000} {
		var id strings.Builder
		for i := range parts {
			fmt.Fprintf(&id, "%x", sha256.Sum256(fmt.Append(nil, i)))
		}
		if err := write(store.TableChange{RowTable: "cats_v1_pod",
			RowsToPut: []store.Row{{ID: id.String()[:20*parts], CachingAgent: "a"}}}); !store.IsInvalidData(err) {
			t.Errorf("an id of %d bytes: %v", 20*parts, err)
		}
	}
	if err := write(store.TableChange{RowTable: "cats_v1_pod",
		RowsToPut: []store.Row{{ID: "nul\x00", CachingAgent: "a"}}}); store.IsInvalidData(err) != d.IsPostgres {
		t.Errorf("an id with a NUL byte: %v", err)
	}
	if err := write(store.TableChange{RowTable: "cats_v1_pod",
		RowsToPut: []store.Row{{ID: "x", CachingAgent: "a", Body: "\xff\xfe"}}}); !store.IsInvalidData(err) {
		t.Errorf("a body with invalid UTF-8: %v", err)
	}
	// PostgreSQL aborts the transaction after any error, but only the first error has the cause.
	rows := []store.Row{{ID: "x"}}
	for name, change := range map[string]store.TableChange{
		"lock rows":    {RowsToPut: rows, EvictedByClouddriver: true},
		"put rows":     {RowsToPut: rows},
		"delete rows":  {RowsToDelete: rows},
		"put links":    {LinksToPut: []store.Link{{UUID: "x"}}},
		"delete links": {LinkUUIDsToDelete: []string{"x"}},
	} {
		change.RowTable, change.LinkTable = "cats_v1_gone", "cats_v1_gone_rel"
		if err := write(change); !store.IsNoTable(err) || store.IsInvalidData(err) {
			t.Errorf("%s in a missing table: %v", name, err)
		}
	}
}

// testFenceAfterRestore verifies that a process stays fenced out when its epoch is reissued to another process.
func testFenceAfterRestore(t *testing.T, d *storetest.DB) {
	invariant.Fencing(t)
	s, ctx := d.Open(t), t.Context()
	if _, _, err := s.Attach(ctx, "restored", "first", 0); err != nil {
		t.Fatal(err)
	}
	// Restore the database to before that attach. The next process then gets epoch 1 again.
	d.Exec(t, `DELETE FROM fairlead_fence WHERE account = 'restored'`)
	if epoch, _, err := s.Attach(ctx, "restored", "second", 0); err != nil || epoch != 1 {
		t.Fatalf("epoch %d, %v", epoch, err)
	}
	result, err := s.WriteCache(ctx, []store.Fence{{Account: "restored", HolderInstance: "first", Epoch: 1}},
		func(map[string]bool) []store.TableChange { return nil })
	if err != nil || !result.FencedAccounts["restored"] {
		t.Errorf("fenced %v, %v; want the first process kept out", result.FencedAccounts, err)
	}
}

// testDiagnosePrivilegeCheck verifies that Diagnose, which read-only users may call, caches its privilege check and
// leaves no tables behind.
func testDiagnosePrivilegeCheck(t *testing.T, d *storetest.DB) {
	d.RequireMySQL(t, "scratch tables")
	const scratchTablesQuery = `SELECT table_name FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead\_doctor\_%'`
	countCreated := func(f *storetest.FaultProxy) (n int) {
		for _, statement := range f.Statements() {
			if strings.Contains(statement, "CREATE TABLE fairlead_doctor_") {
				n++
			}
		}
		return n
	}
	proxy := d.NewFaultProxy(t)
	s := proxy.DB.Open(t)
	proxy.InjectFault(0, storetest.Fault{})
	var wg sync.WaitGroup
	for range 5 {
		wg.Go(func() {
			if e, err := s.Diagnose(t.Context()); err != nil || len(e.Denied) > 0 {
				t.Errorf("%+v, %v", e, err)
			}
		})
	}
	wg.Wait()
	if n := countCreated(proxy); n != 1 {
		t.Errorf("five calls created %d scratch tables, want 1", n)
	}
	// The scratch table is dropped regardless of which statement fails.
	for _, fault := range []storetest.Fault{{}, {DisconnectAfterExecution: true}, {ErrorNumber: 1235}} {
		for position := 1; position < 14; position++ {
			s, err := store.Open(store.Options{DSN: proxy.DB.DSN, Log: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			proxy.InjectFault(position, fault)
			_, err = s.Diagnose(t.Context())
			if tables := d.QueryStrings(t, scratchTablesQuery); len(tables) > 0 {
				t.Errorf("statement %d failed (%v), and %v was not dropped", position, err, tables)
				d.Exec(t, "DROP TABLE "+tables[0])
			}
			_ = s.Close()
		}
	}
	proxy.InjectFault(0, storetest.Fault{})
	// The scratch table of a crashed process is dropped once it is old enough.
	d.Exec(t, "CREATE TABLE fairlead_doctor_dead (id int)")
	for _, c := range []struct {
		age  time.Duration
		want int
	}{{time.Hour, 1}, {-time.Minute, 0}} {
		if err := s.DropScratchTables(t.Context(), c.age); err != nil ||
			len(d.QueryStrings(t, scratchTablesQuery)) != c.want {
			t.Errorf("older than %s: %v remain, %v", c.age, d.QueryStrings(t, scratchTablesQuery), err)
		}
	}
}
