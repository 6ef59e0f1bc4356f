package storetest

import (
	"crypto/rand"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/testenv"
)

// StartPostgres is like Start, but always starts PostgreSQL.
func StartPostgres(t testing.TB, arguments ...string) *Server {
	t.Helper()
	return newServer(testenv.StartDatabase(t, testenv.PostgresDatabase, arguments...))
}

func (s *Server) newPostgresDatabase(t testing.TB, d *DB) {
	t.Helper()
	admin, err := testenv.OpenDatabase(s.dsn)
	must.NoError(t, err)
	defer func() { _ = admin.Close() }()
	_, err = admin.ExecContext(t.Context(), "CREATE DATABASE "+d.Name)
	must.NoError(t, err)
	d.DSN = ModifyURL(t, s.dsn, func(u *url.URL) { u.Path = "/" + d.Name })
	d.SQL, err = testenv.OpenDatabase(d.DSN)
	must.NoError(t, err)
	t.Cleanup(func() { _ = d.SQL.Close() })
	must.NoError(t, testenv.TrackPostgresWrites(t.Context(), d.SQL))
	d.Exec(t, testenv.PostgresCacheTemplates)
}

// ModifyURL returns a changed copy of a DSN for PostgreSQL.
func ModifyURL(t testing.TB, dsn string, change func(*url.URL)) string {
	t.Helper()
	u, err := url.Parse(dsn)
	must.NoError(t, err)
	change(u)
	return u.String()
}

// NewPostgresUser creates a user without privileges, and returns its DSN.
func (d *DB) NewPostgresUser(t testing.TB, name string) (dsn string) {
	t.Helper()
	password := rand.Text()
	d.Exec(t, fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD '%s'", name, password))
	// Before version 15, every user can create tables in the schema public.
	d.Exec(t, "REVOKE CREATE ON SCHEMA public FROM PUBLIC")
	return ModifyURL(t, d.DSN, func(u *url.URL) { u.User = url.UserPassword(name, password) })
}

// postgresLog returns the server's log. Unlike the statistics, it is up to date.
func (d *DB) postgresLog(t testing.TB) string {
	t.Helper()
	content, err := os.ReadFile(d.log)
	must.NoError(t, err)
	return string(content)
}

// postgresRewrites convert the MySQL syntax with which tests arrange and inspect data.
var postgresRewrites = []struct {
	pattern     *regexp.Regexp
	replacement string
}{
	{regexp.MustCompile(`^RENAME TABLE (\w+) TO`), "ALTER TABLE $1 RENAME TO"},
	{regexp.MustCompile(`^(CREATE TABLE (?:IF NOT EXISTS )?\w+) LIKE (\w+)$`), "$1 (LIKE $2 INCLUDING ALL)"},
	{regexp.MustCompile(`^ANALYZE TABLE`), "VACUUM ANALYZE"},
	{regexp.MustCompile(`^REPLACE (INTO \S+ \(id, agent,.*)`), "INSERT $1 ON CONFLICT (id, agent) DO UPDATE SET " +
		"body = excluded.body, body_hash = excluded.body_hash, last_updated = excluded.last_updated"},
	{regexp.MustCompile(`^REPLACE (INTO \S+ \(uuid,.*)`), "INSERT $1 ON CONFLICT DO NOTHING"},
	{regexp.MustCompile(`SHA2\(([^,]+), 256\)`), "encode(sha256(convert_to($1, 'UTF8')), 'hex')"},
	{regexp.MustCompile(`\bHEX\(hash\)`), "upper(encode(hash, 'hex'))"},
	{regexp.MustCompile(` AS SIGNED\)`), " AS bigint)"},
	{regexp.MustCompile(`\bHEX\((\w+)\)`), "upper(encode(convert_to($1, 'UTF8'), 'hex'))"},
	{regexp.MustCompile(`UNIX_TIMESTAMP\((NOW\(3\))?\)`), "extract(epoch FROM now())"},
	{regexp.MustCompile(`JSON_VALUE\((\w+), ('[^']+')\)`), "(jsonb_path_query_first($1::jsonb, $2) #>> '{}')"},
	{regexp.MustCompile(`SUBSTRING_INDEX\((\w+), ':', -1\)`), "split_part($1, ':', -1)"},
	{regexp.MustCompile(`CAST\((\w+) AS BINARY\)|BINARY (\w+)`), `$1$2 COLLATE "C"`},
	{regexp.MustCompile(`([(,]) user,`), `$1 "user",`},
	{regexp.MustCompile(`\blongtext\b`), "text"},
	{regexp.MustCompile(`\bbody json\b`), "body jsonb"},
	{regexp.MustCompile(`\bbit\(1\)`), "boolean"},
}

func (d *DB) rewrite(query string) string {
	if d.IsPostgres {
		for _, r := range postgresRewrites {
			query = r.pattern.ReplaceAllString(query, r.replacement)
		}
	}
	return query
}

// Pick returns the SQL for the database's server.
func (d *DB) Pick(mysql, postgres string) string {
	if d.IsPostgres {
		return postgres
	}
	return mysql
}

// RequireMySQL skips a test of behavior that only MySQL and MariaDB have.
func (d *DB) RequireMySQL(t testing.TB, behavior string) {
	t.Helper()
	if d.IsPostgres {
		t.Skip("needs behavior of MySQL: " + behavior)
	}
}

func (d *DB) postgresRowsChanged(t testing.TB) (total int) {
	t.Helper()
	changed, err := testenv.PostgresRowsChanged(t.Context(), d.SQL)
	must.NoError(t, err)
	for table, n := range changed {
		if strings.HasPrefix(table, "cats_v1") {
			total += int(n)
		}
	}
	return total
}
