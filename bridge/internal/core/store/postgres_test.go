package store_test

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/fairlead/fairlead/bridge/internal/core/config"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// TestPostgres_WithRealServer tests what only PostgreSQL has, regardless of FAIRLEAD_TEST_DATABASE.
func TestPostgres_WithRealServer(t *testing.T) {
	server := storetest.StartPostgres(t)
	for name, test := range map[string]func(*testing.T, *storetest.DB){
		"the schema equals MySQL's":                          testSchemasAreEqual,
		"queries use indexes":                                testPostgresQueryPlans,
		"currentSchema selects the schema":                   testCurrentSchema,
		"a bridge starts after templates appear elsewhere":   testTemplatesAppearElsewhere,
		"a changed schema does not get a second CA":          testSchemaChangedWithoutTables,
		"installations share a database":                     testInstallationsShareDatabase,
		"polling installations share a database":             testPollingInstallationsShareDatabase,
		"a polling user moves to SQL mode":                   testPollingUserMovesToSQLMode,
		"works through a pooler in transaction mode":         testPgBouncer,
		"Clouddriver can use the tables that a bridge made":  testCreatedTablesAreShared,
		"Clouddriver needs only SELECT on the templates":     testReadOnlyTemplates,
		"a limited delete keeps a row that was just renewed": testLimitedDeleteRechecks,
		"bodies use LZ4 unless another method is configured": testCompression,
		"missing privileges name the fix":                    testPostgresPrivileges,
		"a read-only server names the fix":                   testPostgresReadOnly,
		"templates wait for Clouddriver's last migration":    testPostgresTemplates,
		"a write releases its locks during an eviction":      testEvictionNeverDeadlocks,
		"a private CA is required and reloaded":              testPostgresTLS,
		"writes of the Armory Scale Agent are noticed":       testPostgresArmoryActivity,
	} {
		t.Run(name, func(t *testing.T) { test(t, server.NewDatabase(t)) })
	}
}

// openConfigured opens a store as a bridge does, without migrating.
func openConfigured(t *testing.T, dsn, caFile string) *store.Store {
	t.Helper()
	cfg, err := config.LoadDatabase("", func(name string) (string, bool) {
		value := map[string]string{"FAIRLEAD_DATABASE_DSN": dsn, "FAIRLEAD_DATABASE_CA_FILE": caFile}[name]
		return value, value != ""
	})
	must.NoError(t, err)
	s, err := store.Open(store.Options{DSN: cfg.Database.DSN, Log: slog.New(slog.DiscardHandler)})
	must.NoError(t, err)
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func expectError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("got %v, want %q in it", err, part)
		}
	}
}

// writeRows attaches the account "a", and writes rows to a table that Clouddriver evicts from.
func writeRows(t *testing.T, s *store.Store, ids ...string) error {
	body := strings.Repeat("large enough to be compressed ", 200)
	change := store.TableChange{RowTable: "cats_v1_applications", EvictedByClouddriver: true}
	for _, id := range ids {
		change.RowsToPut = append(change.RowsToPut, store.Row{ID: id, CachingAgent: "a/K", Body: body})
	}
	epoch, _, err := s.Attach(t.Context(), "a", "i", 0)
	if err = errors.Join(err, s.EnsureTables(t.Context(), change.RowTable)); err != nil {
		return err
	}
	_, err = s.WriteCache(t.Context(), []store.Fence{{Account: "a", HolderInstance: "i", Epoch: epoch}},
		func(map[string]bool) []store.TableChange { return []store.TableChange{change} })
	return err
}

func testCurrentSchema(t *testing.T, d *storetest.DB) {
	d.Exec(t, `CREATE SCHEMA spin; ALTER TABLE cats_v1_resource_template SET SCHEMA spin;
 ALTER TABLE cats_v1_rel_template SET SCHEMA spin`)
	jdbcURL := strings.Replace(d.DSN, "postgres:", "jdbc:postgresql:", 1)
	expectError(t, openConfigured(t, jdbcURL, "").Migrate(t.Context()),
		"uses the schema public, but Clouddriver's tables are in spin", "set currentSchema")
	expectError(t, openConfigured(t, jdbcURL+"&currentSchema=spni", "").Migrate(t.Context()),
		"the schema spni does not exist", "set currentSchema")
	s := openConfigured(t, jdbcURL+"&currentSchema=spin", "")
	must.NoError(t, s.Migrate(t.Context()))
	must.NoError(t, writeRows(t, s, "x"))
	if d.CountRows(t, "spin.cats_v1_applications", "TRUE") != 1 ||
		d.CountRows(t, "pg_tables", "schemaname = 'public'") > 0 {
		t.Error("the store used another schema")
	}
}

func testPgBouncer(t *testing.T, d *storetest.DB) {
	pooled := *d
	pooled.DSN = testdb.StartPgBouncer(t, d.DSN)
	testConcurrentMigrations(t, &pooled)
	if n := d.CountRows(t, "pg_locks", "locktype = 'advisory'"); n != 0 {
		t.Errorf("%d migration locks remain", n)
	}
	testAttachWaitsForWrite(t, &pooled)
	testAbandonedTransactionTimesOut(t, &pooled)
	must.NoError(t, writeRows(t, pooled.Open(t), "x", "y"))
	testEveryMethod(t, &pooled)
	expectError(t, openConfigured(t, pooled.DSN+"&currentSchema=other", "").Migrate(t.Context()),
		"connection pooler", "ALTER ROLE <user> SET search_path")
}

func testCreatedTablesAreShared(t *testing.T, d *storetest.DB) {
	d.NewPostgresUser(t, "service")
	d.Exec(t, "GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO service")
	s := openConfigured(t, d.RestrictedDSN(t), "")
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			if err := s.EnsureTables(t.Context(), "cats_v1_pod", "cats_v1_pod_rel"); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	d.Exec(t, "BEGIN; SET LOCAL ROLE service; DELETE FROM cats_v1_pod WHERE id = ''; SELECT * FROM cats_v1_pod_rel; COMMIT")
}

// testReadOnlyTemplates checks that Clouddriver can write to a bridge's tables, and that a reporting user cannot.
func testReadOnlyTemplates(t *testing.T, d *storetest.DB) {
	s := openConfigured(t, d.RestrictedDSN(t), "")
	d.NewPostgresUser(t, "cats")
	d.NewPostgresUser(t, "reports")
	d.Exec(t, "GRANT SELECT ON ALL TABLES IN SCHEMA public TO cats, reports")
	for _, setup := range []struct{ table, grants string }{
		{"cats_v1_pod", "GRANT CREATE ON SCHEMA public TO cats"},
		// This is the default before version 15.
		{"cats_v1_pod_rel", "GRANT CREATE ON SCHEMA public TO PUBLIC; GRANT cats TO " + d.Name},
	} {
		d.Exec(t, setup.grants)
		must.NoError(t, s.EnsureTables(t.Context(), setup.table))
		for user, want := range map[string]string{"cats": "DELETE INSERT SELECT UPDATE", "reports": "SELECT"} {
			got := d.QueryStrings(t, `SELECT p FROM unnest(ARRAY['DELETE', 'INSERT', 'SELECT', 'UPDATE']) p
 WHERE has_table_privilege(?, ?, p)`, user, setup.table)
			if strings.Join(got, " ") != want {
				t.Errorf("after %s, %s has %v, want %s", setup.grants, user, got, want)
			}
		}
	}
}

// testLimitedDeleteRechecks renews one of two expired rows while a DELETE with a LIMIT waits for that row.
// Without FOR UPDATE, older minor releases such as 14.12 delete the renewed row.
func testLimitedDeleteRechecks(t *testing.T, d *storetest.DB) {
	d.Exec(t, "ALTER DATABASE "+d.Name+" SET enable_seqscan = off") // A large table would get a TID scan too.
	s := d.Open(t)
	for _, object := range []string{"expired", "renewed"} {
		must.NoError(t, storetest.PutGroupObject(t.Context(), s,
			store.GroupObject{Group: "g", Object: object, EncryptedManifest: []byte("x")}))
	}
	d.Exec(t, "UPDATE fairlead_group_object SET told = 1")
	renewal, err := d.SQL.BeginTx(t.Context(), nil)
	must.NoError(t, err)
	defer func() { _ = renewal.Rollback() }()
	_, err = renewal.ExecContext(t.Context(), "UPDATE fairlead_group_object SET told = ? WHERE object = 'renewed'",
		time.Now().UnixMilli())
	must.NoError(t, err)
	done := make(chan error, 1)
	go func() { done <- s.PruneGroupObjects(t.Context(), time.Hour, 10) }()
	must.Eventually(t, time.Minute, "the delete waits for the row", func() bool {
		return d.CountRows(t, "pg_locks", "NOT granted") > 0
	})
	must.NoError(t, errors.Join(renewal.Commit(), <-done))
	if got := d.QueryStrings(t, "SELECT object FROM fairlead_group_object"); strings.Join(got, " ") != "renewed" {
		t.Errorf("the remaining rows are %q", got)
	}
}

func testCompression(t *testing.T, d *storetest.DB) {
	want := "pglz pglz"
	if d.CountRows(t, "pg_settings", "name = 'default_toast_compression' AND 'lz4' = ANY (enumvals)") == 1 {
		want = "lz4 pglz"
	}
	must.NoError(t, writeRows(t, d.Open(t), "1"))
	d.Exec(t, "ALTER DATABASE "+d.Name+" SET default_toast_compression = pglz")
	must.NoError(t, writeRows(t, d.Open(t), "2"))
	got := d.QueryStrings(t, "SELECT pg_column_compression(body) FROM cats_v1_applications ORDER BY id")
	if strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

func testPostgresPrivileges(t *testing.T, d *storetest.DB) {
	s := openConfigured(t, d.NewPostgresUser(t, "stranger"), "")
	expectError(t, s.Migrate(t.Context()), "permission denied", "GRANT USAGE, CREATE ON SCHEMA")
	d.Exec(t, "REVOKE CONNECT ON DATABASE "+d.Name+" FROM PUBLIC")
	err := s.Migrate(t.Context())
	if _, fix, _ := store.SplitFix(err); !strings.Contains(fix, "GRANT CONNECT") {
		t.Errorf("without CONNECT: %v", err)
	}
	d.Exec(t, "GRANT CONNECT ON DATABASE "+d.Name+" TO PUBLIC")
	owner := d.RestrictedDSN(t)
	must.NoError(t, openConfigured(t, owner, "").Migrate(t.Context()))
	must.NoError(t, writeRows(t, openConfigured(t, owner, ""), "x"))
	expectError(t, writeRows(t, s, "x"), "permission denied", store.PostgresPrivilegeFix)
	found, err := s.Diagnose(t.Context())
	must.NoError(t, err)
	expectError(t, errors.New(strings.Join(found.Denied, ", ")), "CREATE on the schema public",
		"ownership of fairlead_account (its owner is "+d.Name+")", "DELETE on cats_v1_applications")
	expectError(t, errors.New(strings.Join(found.DeniedWithoutCache, ", ")), "DELETE on fairlead_account")
	d.Exec(t, "GRANT "+d.Name+" TO stranger")
	if found, err := s.Diagnose(t.Context()); err != nil || len(found.Denied) > 0 {
		t.Errorf("after the fix: %+v, %v", found, err)
	}
	must.NoError(t, writeRows(t, s, "x"))
}

func testPostgresReadOnly(t *testing.T, d *storetest.DB) {
	s := openConfigured(t, d.DSN, "")
	d.SetReadOnly(t, true)
	expectError(t, s.Migrate(t.Context()), "read-only", "writer endpoint")
	if found, err := s.Diagnose(t.Context()); err != nil || !found.ReadOnly {
		t.Errorf("got %+v, %v", found, err)
	}
	severalHosts := openConfigured(t, strings.Replace(d.DSN, d.Address(t), d.Address(t)+","+d.Address(t), 1), "")
	if err := severalHosts.Ping(t.Context()); !store.IsUnavailable(err) ||
		!strings.Contains(store.SuggestFix(err), "primary") {
		t.Errorf("several hosts without a primary: %v", err)
	}
	d.SetReadOnly(t, false)
	must.NoError(t, severalHosts.MigrateWithRetry(must.Context(t, time.Minute)))
}

func testPostgresTemplates(t *testing.T, d *storetest.DB) {
	d.Exec(t, "ALTER TABLE cats_v1_rel_template ALTER rel_type TYPE varchar(64)")
	if err := d.Open(t).EnsureTables(t.Context(), "cats_v1_pod"); !errors.Is(err, store.ErrNoTable) {
		t.Errorf("got %v, want ErrNoTable", err)
	}
	d.Exec(t, "DROP TABLE cats_v1_rel_template")
	expectError(t, d.Open(t).EnsureTables(t.Context(), "cats_v1_pod"), "cache.mode to polling")
}

// testEvictionNeverDeadlocks simulates an eviction that locks the last row of a write, and then all others.
func testEvictionNeverDeadlocks(t *testing.T, d *storetest.DB) {
	proxy := d.NewFaultProxy(t)
	s := proxy.DB.Open(t)
	must.NoError(t, writeRows(t, s, "x", "y"))
	before := d.DeadlockCount(t)
	eviction, err := d.SQL.BeginTx(t.Context(), nil)
	must.NoError(t, err)
	defer func() { _ = eviction.Rollback() }()
	_, err = eviction.ExecContext(t.Context(), "DELETE FROM cats_v1_applications WHERE id = 'y'")
	must.NoError(t, err)
	proxy.InjectFault(0, storetest.Fault{})
	done := make(chan error, 1)
	go func() { done <- writeRows(t, s, "x", "y") }()
	must.Eventually(t, time.Minute, "the write finds the locked row", func() bool {
		return strings.Contains(strings.Join(proxy.Statements(), " "), "ROLLBACK")
	})
	_, err = eviction.ExecContext(t.Context(), "DELETE FROM cats_v1_applications")
	must.NoError(t, errors.Join(err, eviction.Commit(), <-done))
	if rows := d.CountRows(t, "cats_v1_applications", "TRUE"); rows != 2 || d.DeadlockCount(t) > before {
		t.Errorf("%d rows, and %d deadlocks", rows, d.DeadlockCount(t)-before)
	}
}

func testPostgresTLS(t *testing.T, d *storetest.DB) {
	ca, certificate, key := newTestCA(t)
	otherCA, _, _ := newTestCA(t)
	file := filepath.Join(t.TempDir(), "private ca.pem")
	must.NoError(t, os.WriteFile(file, otherCA, 0o600))
	s := openConfigured(t, d.DSN, file)
	if err := s.Ping(t.Context()); !store.IsTLSUnsupported(err) {
		t.Errorf("a server without TLS: %v", err)
	}
	// The server writes the files itself, because it must own the key.
	for name, content := range map[string][]byte{"server.crt": certificate, "server.key": key} {
		d.Exec(t, fmt.Sprintf(`COPY (SELECT string_to_table('%s', E'\n')) TO PROGRAM 'umask 077; cat >%s'`, content, name))
	}
	d.Exec(t, "ALTER SYSTEM SET ssl = on")
	d.Exec(t, "SELECT pg_reload_conf()")
	defer func() {
		d.Exec(t, "ALTER SYSTEM RESET ssl")
		d.Exec(t, "SELECT pg_reload_conf()")
	}()
	must.Eventually(t, time.Minute, "the server offers TLS", func() bool {
		return !store.IsTLSUnsupported(s.Ping(t.Context()))
	})
	otherName := storetest.ModifyURL(t, d.DSN, func(u *url.URL) { u.Host = "localhost:" + u.Port() })
	caOnly := openConfigured(t, strings.Replace(otherName, "=disable", "=verify-ca", 1), file)
	for _, s := range []*store.Store{s, caOnly} {
		expectError(t, s.Ping(t.Context()), "certificate signed by unknown authority")
	}
	must.NoError(t, os.WriteFile(file, append(otherCA, ca...), 0o600))
	must.Eventually(t, time.Minute, "the new CA is trusted", func() bool {
		return s.Ping(t.Context()) == nil && caOnly.Ping(t.Context()) == nil
	})
	expectError(t, openConfigured(t, otherName, file).Ping(t.Context()), "x509", "localhost")
}

func testPostgresArmoryActivity(t *testing.T, d *storetest.DB) {
	d.Exec(t, "CREATE TABLE kubesvc_accounts (name text); CREATE TABLE kubesvc_cache (id text)")
	s := d.Open(t)
	if active, err := s.ActiveArmoryTables(t.Context()); err != nil || len(active) > 0 {
		t.Errorf("idle tables: %v, %v", active, err)
	}
	must.Eventually(t, time.Minute, "the written table is active", func() bool {
		d.Exec(t, "INSERT INTO kubesvc_accounts VALUES ('a')")
		active, err := s.ActiveArmoryTables(t.Context())
		return err == nil && strings.Join(active, " ") == "kubesvc_accounts"
	})
}

func TestPostgres_RejectsOldServer(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.NoError(t, err)
	var fakeServer sync.WaitGroup
	defer fakeServer.Wait()
	defer listener.Close()
	fakeServer.Go(func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		backend := pgproto3.NewBackend(conn, conn)
		_, err = backend.ReceiveStartupMessage()
		backend.Send(&pgproto3.AuthenticationOk{})
		backend.Send(&pgproto3.ParameterStatus{Name: "server_version", Value: "13.18 (Debian 13.18-1)"})
		backend.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		if err = errors.Join(err, backend.Flush()); err != nil {
			t.Error(err)
		}
	})
	s := openConfigured(t, "postgres://u@"+listener.Addr().String()+"/clouddriver?sslmode=disable", "")
	expectError(t, s.MigrateWithRetry(must.Context(t, time.Minute)), "PostgreSQL 13.18", "PostgreSQL 14 or later")
}
