package store_test

import (
	"context"
	"errors"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// testEveryMethod calls each method of the store with arbitrary arguments, and fails if the server rejects a statement.
// It finds a new query that works in only one dialect, even if the query's own test runs on only one server.
//
// It then fails each statement of guardedMethods in turn, and expects the method to report that.
func testEveryMethod(t *testing.T, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	s := proxy.DB.Open(t)
	// Every string argument is "a", so this table stands in for both kinds of cache tables.
	d.Exec(t, "CREATE TABLE a LIKE cats_v1_resource_template")
	d.Exec(t, `ALTER TABLE a ADD uuid char(26) DEFAULT '', ADD rel_id varchar(9) DEFAULT '',
 ADD rel_agent varchar(9) DEFAULT '', ADD rel_type varchar(9) DEFAULT ''`)
	d.Exec(t, `CREATE TABLE accounts (id varchar(255), type varchar(50), body json, last_modified_at bigint,
 last_modified_by varchar(255))`)
	d.Exec(t, `CREATE TABLE accounts_history (id varchar(255), type varchar(50), body json, last_modified_at bigint,
 version int, is_deleted bit(1))`)
	d.Exec(t, `INSERT INTO accounts VALUES ('a', 'kubernetes', '{}', 3000000000, '')`)
	d.Exec(t, `INSERT INTO accounts_history VALUES ('a', 'kubernetes', '{"kubeconfigContents":"x"}', 1, 1, FALSE)`)
	called := 0
	for round := range 2 { // In the second round, the queries find the rows of the first.
		for method := range reflect.TypeOf(s).Methods() {
			if method.Type.NumIn() < 2 || method.Type.In(1) != reflect.TypeFor[context.Context]() ||
				slices.Contains([]string{"DropFairleadTables", "MigrateWithFiles", "RowsScanned", "DropScratchTables"},
					method.Name) {
				continue
			}
			args := []reflect.Value{reflect.ValueOf(s), reflect.ValueOf(t.Context())}
			for i := 2; i < method.Type.NumIn(); i++ {
				args = append(args, arbitraryValue(method.Type.In(i)))
			}
			call := method.Func.Call
			if method.Type.IsVariadic() {
				call = method.Func.CallSlice
			}
			run := func() error {
				results := call(args)
				err, _ := results[len(results)-1].Interface().(error)
				return err
			}
			called++
			if err := run(); isRejectedStatement(err) {
				t.Errorf("%s: %v", method.Name, err)
			}
			if round == 1 && guardedMethods.MatchString(method.Name) {
				_ = expectReportedFailures(t, proxy, method.Name, run) // The arguments may be invalid.
			}
			if method.Name == "MarkReturned" { // The methods that follow would reject a returned account.
				_, err := s.ResumeAccount(t.Context(), "a")
				must.NoError(t, err)
			}
		}
	}
	if called < 200 {
		t.Errorf("made only %d calls", called)
	}
}

func isRejectedStatement(err error) bool {
	if e, ok := errors.AsType[*mysql.MySQLError](err); ok {
		return e.Number != 1062
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		return e.Code != "23505"
	}
	return err != nil && (strings.Contains(err.Error(), "Scan error") || strings.Contains(err.Error(), "argument"))
}

// arbitraryValue returns a value in which nothing is zero, so that a method adds all of its optional conditions.
func arbitraryValue(typ reflect.Type) reflect.Value {
	v := reflect.New(typ).Elem()
	switch kind := typ.Kind(); {
	case kind == reflect.String:
		v.SetString("a")
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.Int64:
		v.SetInt(3_000_000_000) // more than 32 bits
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint('1') // As a byte, it is valid JSON.
	case kind == reflect.Slice:
		v = reflect.Append(v, arbitraryValue(typ.Elem()))
	case kind == reflect.Pointer:
		v = arbitraryValue(typ.Elem()).Addr()
	case kind == reflect.Struct:
		for i := range typ.NumField() {
			if typ.Field(i).IsExported() {
				v.Field(i).Set(arbitraryValue(typ.Field(i).Type))
			}
		}
	case kind == reflect.Func:
		v = reflect.MakeFunc(typ, func([]reflect.Value) (results []reflect.Value) {
			for out := range typ.Outs() {
				result := reflect.Zero(out)
				if out.Kind() == reflect.Bool { // A visitor continues, and a check passes.
					result = arbitraryValue(out)
				}
				results = append(results, result)
			}
			return results
		})
	}
	return v
}

func testRepeatedKeys(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	must.NoError(t, s.PutOperations(ctx, []store.Operation{{ID: "1", Outcome: "running"}, {ID: "1", Outcome: "last"}}))
	must.NoError(t, s.PutRejections(ctx, []store.Rejection{{Account: "a"}, {Account: "a", Reason: "last"}}))
	must.NoError(t, s.PutAssignmentResults(ctx, []store.AssignmentResult{{}, {ErrorMessage: "last"}}))
	must.NoError(t, s.PutFreezes(ctx, []store.Freeze{{}, {Reason: "last"}}))
	must.NoError(t, s.PutAgents(ctx, []store.Agent{{Accounts: []string{"a"}},
		{BridgeName: "last", Accounts: []string{"a", "a"}}}))
	must.NoError(t, s.RecordTaskPolls(ctx, []string{"last", "last"}))
	for table, column := range map[string]string{"operation": "outcome", "refused": "reason", "answer": "problem",
		"freeze": "reason", "agent": "bridge", "session": "bridge", "task_poll": "task"} {
		if got := d.QueryStrings(t, "SELECT "+column+" FROM fairlead_"+table); !slices.Equal(got, []string{"last"}) {
			t.Errorf("%s: got %q", table, got)
		}
	}
}

func testNULInBatch(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	must.NoError(t, s.PutOperations(t.Context(), []store.Operation{
		{ID: "1", Account: "a", Reason: "said \x00", SecretFree: true}, {ID: "2", Account: "b"}}))
	if list, err := s.Operations(t.Context(), store.OperationFilter{Limit: 9}); err != nil || len(list) != 2 {
		t.Errorf("got %+v, %v", list, err)
	}
	if list, err := s.Accounts(t.Context(), []string{"a\x00"}); err != nil || len(list) != 0 {
		t.Errorf("got %+v, %v", list, err)
	}
}

// testDigests reads the digests of one account together with those of rows that another program wrote.
func testDigests(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	must.NoError(t, s.EnsureTables(t.Context(), "cats_v1_pod", "cats_v1_pod_rel"))
	d.Exec(t, `INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES
 ('1', 'a', 'f000000000000001ab', '', 1), ('2', 'a', '0100000000000003cd', '', 1), ('3', 'b', 'not hex', '', 1)`)
	d.Exec(t, `INSERT INTO cats_v1_pod_rel (uuid, id, rel_id, rel_agent) VALUES
 ('VVVVVVVVVVVVVVV00000000001', '', '', 'a'), ('0000000000000010000000000A', '', '', 'a'),
 ('01ARZ3NDEKTSV4RRFFQ69XYZAW', '', '', 'b')`)
	rows, err := s.RowDigests(t.Context(), "cats_v1_pod", []string{"a", "b"})
	if err != nil || rows["a"] != (store.Digest{Count: 2, XOR: 0xf100000000000002}) || rows["b"].Count != 1 {
		t.Errorf("rows: %x, %v", rows, err)
	}
	links, err := s.LinkDigests(t.Context(), "cats_v1_pod_rel", []string{"a", "b"})
	if err != nil || links["a"] != (store.Digest{Count: 2, XOR: 30<<55 | 11}) || links["b"].Count != 1 {
		t.Errorf("links: %x, %v", links, err)
	}
}

func testWaveAccounts(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	first, err := s.CreateWave(ctx, "ada", nil)
	must.NoError(t, err)
	second, err := s.CreateWave(ctx, "ada", nil)
	must.NoError(t, err)
	add := func(wave uint64, action string, wantWave uint64, wantAction string) {
		t.Helper()
		got, err := s.AddWaveAccount(ctx, store.WaveAccount{WaveID: wave, Account: "a", PlannedAction: action})
		if err != nil || got.WaveID != wantWave || got.PlannedAction != wantAction || !got.InWave {
			t.Errorf("got %+v, %v; want wave %d and %s", got, err, wantWave, wantAction)
		}
	}
	rollBack := func() { must.NoError(t, s.PutWaveAccount(ctx, store.WaveAccount{WaveID: first, Account: "a"})) }
	add(first, "create", first, "create")
	add(first, "store", first, "create")
	add(second, "store", first, "create")
	rollBack()
	add(first, "activate", first, "activate")
	rollBack()
	add(second, "store", second, "store")
	add(first, "create", second, "store")
}

// guardedMethods matches the methods for fences, accounts, reservations, tokens, freezes, operations and the cache.
var guardedMethods = regexp.MustCompile(`Fence|Attach|Repair|Account|Return|Token|Freeze|Cach|Row|Link|Revision|` +
	`AcquireRoleSync|AcquireTaskLeases|Reservation|Handover|Declaration|ClusterInfo|Operation|` +
	`PruneChanges|Marker|Orphan|TableDigests|HasTable|ExistingTables`)

// expectReportedFailures fails each statement of run in turn, and each query also after its rows. It expects run to
// return that error. The last call of run has no fault, and its error is returned.
func expectReportedFailures(t *testing.T, proxy *storetest.FaultProxy, method string, run func() error) error {
	t.Helper()
	const unsupportedStatement = 1235 // The store does not retry this MySQL error.
	defer proxy.InjectFault(0, storetest.Fault{})
	for position := 1; ; position++ {
		for _, interrupts := range []bool{false, true} {
			fault := storetest.Fault{ErrorNumber: unsupportedStatement, InterruptsResult: interrupts}
			proxy.InjectFault(position, fault)
			err := run()
			statements := proxy.Statements()
			if position > len(statements) {
				return err
			}

			failed := statements[position-1]
			if failed == "ROLLBACK" && err != nil {
				break // The cause of the rollback is returned instead.
			}
			if err == nil || !strings.Contains(err.Error(), storetest.FaultMessage) {
				t.Errorf("%s returned %v although %.100q failed (after its rows: %t)", method, err, failed, interrupts)
			}
			if !strings.HasPrefix(strings.TrimLeft(failed, "( "), "SELECT") {
				break
			}
		}
	}
}
