package store_test

import (
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv/testdb"
)

// managedDatabase is a database as cloud providers offer it: its administrator has only CREATEROLE and CREATEDB.
// Clouddriver's user owns the database, and the user fairlead owns the schema "own".
type managedDatabase struct {
	t     *testing.T
	dsn   string
	admin *storetest.DB
}

func newManagedDatabase(t *testing.T, superuser *storetest.DB) *managedDatabase {
	superuser.Exec(t, "DROP ROLE IF EXISTS fairlead; CREATE ROLE dba LOGIN CREATEROLE CREATEDB PASSWORD 'PASSWORD'")
	t.Cleanup(func() {
		superuser.Exec(t, "DROP DATABASE IF EXISTS managed (FORCE)")
		superuser.Exec(t, "DROP DATABASE IF EXISTS fairlead (FORCE)")
		superuser.Exec(t, "DROP ROLE IF EXISTS fairlead, clouddriver_service, dba")
	})
	m := &managedDatabase{t: t, dsn: superuser.DSN}
	admin := m.connect("dba", "postgres")
	manual, err := os.ReadFile("../../../../docs/reference/databases.md")
	must.NoError(t, err)
	for _, statement := range regexp.MustCompile(`(?m)^    [A-Z].*;$`).FindAllString(string(manual), -1) {
		admin.Exec(t, statement) // These create the user and the database "fairlead".
	}
	admin.Exec(t, "CREATE ROLE clouddriver_service LOGIN PASSWORD 'PASSWORD'; GRANT clouddriver_service TO dba")
	admin.Exec(t, "CREATE DATABASE managed OWNER clouddriver_service")
	m.admin = m.connect("dba", "managed")
	m.admin.Exec(t, "CREATE SCHEMA own AUTHORIZATION fairlead; REVOKE clouddriver_service, fairlead FROM dba")
	return m
}

func (m *managedDatabase) connect(user, database string) *storetest.DB {
	dsn := storetest.ModifyURL(m.t, m.dsn, func(u *url.URL) {
		u.User, u.Path = url.UserPassword(user, "PASSWORD"), "/"+database
	})
	db, err := testdb.Open(dsn)
	must.NoError(m.t, err)
	m.t.Cleanup(func() { _ = db.Close() })
	return &storetest.DB{Name: database, DSN: dsn, SQL: db, IsPostgres: true}
}

func (m *managedDatabase) open(user, schema string) *store.Store {
	return openConfigured(m.t, m.connect(user, "managed").DSN+"&currentSchema="+schema, "")
}

func (m *managedDatabase) startClouddriver() *storetest.DB {
	d := m.connect("clouddriver_service", "managed")
	d.Exec(m.t, testdb.PostgresCacheTemplates)
	return d
}

// followAdvice runs the statements that match pattern in the fix of err as the administrator, after the statement that
// gives the administrator an owner's privileges, if the fix has one.
func (m *managedDatabase) followAdvice(err error, pattern, owner string) {
	m.t.Helper()
	_, fix, _ := store.SplitFix(err)
	names := strings.NewReplacer("<owner>", owner, "<user>", "fairlead", "<schema>", "public", "<database>", "managed")
	statements := regexp.MustCompile("GRANT <owner> TO CURRENT_USER|"+pattern).FindAllString(fix, -1)
	if len(statements) == 0 {
		m.t.Fatalf("got %v, want a statement that matches %s", err, pattern)
	}
	m.admin.Exec(m.t, names.Replace(strings.Join(statements, "; ")))
}

// expectWorkingBridge migrates, writes to a new cache table, and uninstalls.
func (m *managedDatabase) expectWorkingBridge(s *store.Store) {
	t := m.t
	t.Helper()
	must.NoError(t, s.Migrate(t.Context()))
	must.NoError(t, writeRows(t, s, "x"))
	if m.connect("clouddriver_service", "managed").CountRows(t, "cats_v1_applications", "TRUE") != 1 {
		t.Error("Clouddriver does not see the row")
	}
	must.NoError(t, s.DropFairleadTables(t.Context()))
	if n := m.admin.CountRows(t, "pg_tables", "tablename LIKE 'fairlead%'"); n > 0 {
		t.Errorf("%d tables remain", n)
	}
}

func TestPostgres_WithoutSuperuser(t *testing.T) {
	superuser := storetest.StartPostgres(t).NewDatabase(t)
	t.Log(superuser.QueryStrings(t, "SHOW server_version"))
	for name, test := range map[string]func(*testing.T, *managedDatabase){
		"create the database of the manual": func(t *testing.T, m *managedDatabase) {
			must.NoError(t, m.connect("fairlead", "fairlead").Open(t).DropFairleadTables(t.Context()))
		},
		"grant Clouddriver's role": func(t *testing.T, m *managedDatabase) {
			m.startClouddriver()
			m.admin.Exec(t, store.GrantRoleSQL("clouddriver_service", "fairlead"))
			m.expectWorkingBridge(m.open("fairlead", "public"))
		},
		"move the tables":       testManagedMove,
		"change their owner":    testManagedOwnerChange,
		"grant privileges":      testManagedGrants,
		"confirm a schema":      testManagedSchemaConfirmation,
		"uninstall as stranger": testManagedUninstallWithoutPrivileges,
	} {
		t.Run(name, func(t *testing.T) { test(t, newManagedDatabase(t, superuser)) })
	}
}

func testManagedMove(t *testing.T, m *managedDatabase) {
	must.NoError(t, m.open("fairlead", "own").Migrate(t.Context()))
	m.startClouddriver()
	s := m.open("fairlead", "public")
	runAdvice(t, m.admin, s.Migrate(t.Context()), moveAdvicePattern)
	m.admin.Exec(t, store.GrantRoleSQL("clouddriver_service", "fairlead"))
	m.expectWorkingBridge(s)
}

func testManagedOwnerChange(t *testing.T, m *managedDatabase) {
	m.startClouddriver().Exec(t, "GRANT CREATE ON SCHEMA public TO fairlead")
	must.NoError(t, m.open("fairlead", "public").Migrate(t.Context()))
	m.admin.Exec(t, store.ChangeTableOwnerSQL("", "fairlead", "clouddriver_service"))
	m.expectWorkingBridge(m.open("clouddriver_service", "public"))
}

// If anyone but the owner runs these grants, the server only warns that it granted nothing.
func testManagedGrants(t *testing.T, m *managedDatabase) {
	m.connect("clouddriver_service", "managed").Exec(t,
		"REVOKE CONNECT ON DATABASE managed FROM PUBLIC; GRANT CONNECT ON DATABASE managed TO dba")
	s := m.open("fairlead", "public")
	m.followAdvice(s.Ping(t.Context()), "GRANT CONNECT .*? TO <user>", "clouddriver_service")
	must.NoError(t, s.Ping(t.Context()))
	m.admin.Exec(t, "REVOKE clouddriver_service FROM dba")
	if err := s.Migrate(t.Context()); err != nil { // Before version 15, every user can create tables in public.
		m.followAdvice(err, "GRANT USAGE, .*? TO <user>", "clouddriver_service")
	}
	must.NoError(t, s.Migrate(t.Context()))
}

func testManagedSchemaConfirmation(t *testing.T, m *managedDatabase) {
	m.startClouddriver()
	m.admin.Exec(t, "ALTER ROLE fairlead SET search_path = own")
	s := m.open("fairlead", "")
	m.followAdvice(s.Migrate(t.Context()), confirmAdvicePattern, "fairlead")
	must.NoError(t, s.Migrate(t.Context()))
}

func testManagedUninstallWithoutPrivileges(t *testing.T, m *managedDatabase) {
	must.NoError(t, m.open("clouddriver_service", "public").Migrate(t.Context()))
	expectError(t, m.open("dba", "public").DropFairleadTables(t.Context()), "must be owner")
}
