package store_test

import (
	"errors"
	"log/slog"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const (
	moveAdvicePattern    = `DO \$\$.*\$\$`
	confirmAdvicePattern = `COMMENT ON SCHEMA .* IS '[^']*'`
)

// runAdvice runs the statement that an error recommends.
func runAdvice(t *testing.T, d *storetest.DB, err error, pattern string) {
	t.Helper()
	_, fix, _ := store.SplitFix(err)
	statement := regexp.MustCompile(pattern).FindString(fix)
	if statement == "" {
		t.Fatalf("got %v, want a statement that matches %s", err, pattern)
	}
	d.Exec(t, statement)
}

// startBeforeClouddriver migrates the schema "own" and stores a freeze there, before the templates appear in "public".
func startBeforeClouddriver(t *testing.T, d *storetest.DB) *store.Store {
	t.Helper()
	d.Exec(t, "CREATE SCHEMA own; ALTER TABLE cats_v1_resource_template RENAME TO hidden")
	s := openConfigured(t, d.DSN+"&currentSchema=own", "")
	must.NoError(t, s.Migrate(t.Context()))
	must.NoError(t, s.PutFreezes(t.Context(), []store.Freeze{{Pattern: "kept", ExpiresAt: 1 << 50}}))
	d.Exec(t, "ALTER TABLE hidden RENAME TO cats_v1_resource_template")
	return s
}

func expectMovedTables(t *testing.T, d *storetest.DB, s *store.Store) {
	t.Helper()
	must.NoError(t, s.Migrate(t.Context()))
	must.NoError(t, writeRows(t, s, "x"))
	if d.CountRows(t, "public.fairlead_freeze", "pattern = 'kept'") != 1 ||
		d.CountRows(t, "pg_class", "relnamespace = 'own'::regnamespace") > 0 {
		t.Error("the tables were not moved")
	}
}

func testTemplatesAppearElsewhere(t *testing.T, d *storetest.DB) {
	s := startBeforeClouddriver(t, d)
	must.NoError(t, s.Migrate(t.Context()))
	err := s.EnsureTables(t.Context(), "cats_v1_pod")
	if !errors.Is(err, store.ErrNoTable) {
		t.Errorf("got %v, want ErrNoTable", err)
	}
	expectError(t, err, "uses the schema own, but Clouddriver's tables are in public", "then set currentSchema")
	runAdvice(t, d, err, moveAdvicePattern)
	// A bridge that restarts before its DSN changes must not replace the tables.
	expectError(t, s.Migrate(t.Context()), "set currentSchema")
	expectMovedTables(t, d, openConfigured(t, d.DSN, ""))
}

func testSchemaChangedWithoutTables(t *testing.T, d *storetest.DB) {
	startBeforeClouddriver(t, d)
	d.Exec(t, "CREATE SCHEMA empty")
	for _, dsn := range []string{d.RestrictedDSN(t), d.DSN + "&currentSchema=empty",
		d.DSN + "&currentSchema=public,own"} {
		s := openConfigured(t, dsn, "")
		expectError(t, s.Migrate(t.Context()), "the schema own has", "new CA")
		if pending, _, err := s.PendingMigrations(t.Context()); err != nil || len(pending) == 0 {
			t.Errorf("pending migrations: %v, %v", pending, err)
		}
		if problem, _, err := s.MigrationBlocker(t.Context()); err != nil || !strings.Contains(problem, "new CA") {
			t.Errorf("migration blocker: %q, %v", problem, err)
		}
	}
	s := openConfigured(t, d.DSN, "")
	runAdvice(t, d, s.Migrate(t.Context()), moveAdvicePattern)
	expectMovedTables(t, d, s)
}

func testInstallationsShareDatabase(t *testing.T, d *storetest.DB) {
	d.Open(t)
	d.Exec(t, `CREATE SCHEMA second; CREATE TABLE second.cats_v1_resource_template (LIKE cats_v1_resource_template)`)
	var log strings.Builder
	second, err := store.Open(store.Options{DSN: d.DSN + "&search_path=second",
		Log: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn}))})
	must.NoError(t, err)
	defer func() { _ = second.Close() }()
	// The same user may have moved Clouddriver to a new schema, and left the old templates behind.
	err = second.Migrate(t.Context())
	expectError(t, err, "the schema public has", "new CA", "SET SCHEMA")
	runAdvice(t, d, err, confirmAdvicePattern)
	for range 2 {
		must.NoError(t, second.Migrate(t.Context()))
	}
	if strings.Count(log.String(), "new CA") != 1 || !strings.Contains(log.String(), "public") {
		t.Errorf("want one warning about the other tables, got %q", log.String())
	}

	// These layouts look like mistakes, so an administrator must confirm them.
	d.Exec(t, `CREATE SCHEMA "Polling"; CREATE SCHEMA fourth;
 CREATE TABLE fourth.cats_v1_resource_template (LIKE cats_v1_resource_template)`)
	for _, schema := range []string{"%22Polling%22", "fourth"} {
		s := openConfigured(t, d.DSN+"&currentSchema="+schema, "")
		err := s.Migrate(t.Context())
		expectError(t, err, "public and second", "new CA")
		runAdvice(t, d, err, confirmAdvicePattern)
		must.NoError(t, s.Migrate(t.Context()))
	}
	owner := d.QueryStrings(t, "SELECT tableowner FROM pg_tables WHERE tablename = 'fairlead_schema'")[0]
	_, err = d.SQL.ExecContext(t.Context(), store.ChangeTableOwnerSQL("", owner, owner))
	expectError(t, err, "several schemas")
	if n := d.CountRows(t, "pg_tables", "tablename = 'fairlead_schema'"); n != 4 {
		t.Errorf("%d schemas have tables, want 4", n)
	}
	err = openConfigured(t, d.DSN+"&currentSchema=%22Polling%22", "").EnsureTables(t.Context(), "cats_v1_pod")
	if expectError(t, err, "their own fairlead_* tables"); err != nil && strings.Contains(err.Error(), "SET SCHEMA") {
		t.Errorf("the advice moves tables into another installation: %v", err)
	}
}

func testPollingInstallationsShareDatabase(t *testing.T, d *storetest.DB) {
	d.Exec(t, "DROP TABLE cats_v1_resource_template")
	for _, user := range []string{"blue", "green"} {
		dsn := d.NewPostgresUser(t, user)
		d.Exec(t, "CREATE SCHEMA AUTHORIZATION "+user)
		must.NoError(t, openConfigured(t, dsn, "").Migrate(t.Context()))
	}
}

// testPollingUserMovesToSQLMode runs the statements for a move with the old user, and with Clouddriver's.
func testPollingUserMovesToSQLMode(t *testing.T, d *storetest.DB) {
	clouddriver := openConfigured(t, d.RestrictedDSN(t), "")
	must.NoError(t, clouddriver.EnsureTables(t.Context(), "cats_v1_applications"))
	s := openConfigured(t, d.NewPostgresUser(t, "poller"), "")
	d.Exec(t, "GRANT CREATE ON SCHEMA public TO poller")
	must.NoError(t, s.Migrate(t.Context()))
	_, fix, _ := store.SplitFix(writeRows(t, s, "x"))
	if grant := strings.Index(fix, "GRANT <Clouddriver's user>"); grant < 0 || strings.Contains(fix[:grant], "database.user") {
		t.Errorf("the GRANT is not the first advice: %s", fix)
	}
	d.Exec(t, store.GrantRoleSQL(d.Name, "poller"))
	must.NoError(t, writeRows(t, s, "x"))

	expectError(t, clouddriver.Migrate(t.Context()), "permission denied", "GRANT <that owner>")
	d.Exec(t, store.ChangeTableOwnerSQL("", "poller", d.Name))
	must.NoError(t, clouddriver.Migrate(t.Context()))
	must.NoError(t, clouddriver.PutFreezes(t.Context(), []store.Freeze{{}}))
}
