package cli

import (
	"net/url"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestDoctor_DiagnosesPostgres(t *testing.T) {
	t.Parallel()
	server := storetest.StartPostgres(t)
	withURL := func(change func(*url.URL)) func(*testing.T, *storetest.DB) string {
		return func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, storetest.ModifyURL(t, d.DSN, change))
		}
	}
	withProfile := func(settings string) func(*testing.T, *storetest.DB) string {
		return func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.DSN) + " " + profileFlags(t, strings.ReplaceAll(settings, "NAME", d.Name))
		}
	}
	const jdbcURL = "sql.connectionPools.default.jdbcUrl: jdbc:"
	for _, c := range []doctorCase{
		{"nothing is wrong", withProfile(jdbcURL + "postgresql://db/NAME\nsql.constraints.maxTableNameLength: 63"), "",
			"0 errors", "0 warnings"},
		{"wrong password", withURL(func(u *url.URL) { u.User = url.UserPassword(u.User.Username(), "hunter2") }),
			"database-reachable", "denied access", "compare the user"},
		{"unknown database", withURL(func(u *url.URL) { u.Path = "/absent" }),
			"database-reachable", "does not exist", "correct the database name"},
		{"no TLS", withURL(func(u *url.URL) { u.RawQuery = "sslmode=require" }),
			"database-reachable", "does not support TLS", "enable TLS"},
		{"unknown schema", withURL(func(u *url.URL) { u.RawQuery = "currentSchema=absent" }),
			"database-reachable", "the schema absent does not exist", "set currentSchema"},
		{"another schema", withURL(func(u *url.URL) { u.RawQuery = "currentSchema=tracking" }),
			"database-templates", "Clouddriver's tables are in public", "set currentSchema"},
		{"a database without Clouddriver", withURL(func(u *url.URL) { u.Path = "/postgres" }),
			"database-templates", "template tables are missing", "point to the same database"},
		{"missing privileges", func(t *testing.T, d *storetest.DB) string {
			return bridgeConfigFlag(t, d.NewPostgresUser(t, "stranger"))
		}, "database-rights", "CREATE on the schema public", "GRANT <Clouddriver's user>"},
		{"read-only", func(t *testing.T, d *storetest.DB) string {
			d.Exec(t, "ALTER DATABASE "+d.Name+" SET default_transaction_read_only = on")
			return bridgeConfigFlag(t, d.DSN)
		}, "database-writable", "is read-only", "writer endpoint"},
		{"Clouddriver uses MySQL", withProfile(jdbcURL + "mysql://db/NAME"),
			"clouddriver-cache", "Clouddriver uses the MySQL database", "set database.dsn"},
		{"Clouddriver uses another database", withProfile(jdbcURL + "postgresql://db/other"),
			"clouddriver-cache", "Clouddriver uses the PostgreSQL database other", "set database.dsn"},
		{"shortened agent names", withProfile("sql.constraints.maxAgentLength: 127"),
			"clouddriver-name-lengths", "maxAgentLength is 127", "the default for PostgreSQL"},
	} {
		t.Run(c.name, func(t *testing.T) {
			out, _ := runCLI(t, "doctor "+c.setup(t, server.NewDatabase(t)))
			if !strings.Contains(out, c.check) || !strings.Contains(out, c.text) || !strings.Contains(out, c.fix) ||
				strings.Count(out, "\nwhy ") != min(len(c.check), 1) || strings.Contains(out, "hunter2") {
				t.Errorf("%s\nwant only %q of %s, and %q", out, c.text, c.check, c.fix)
			}
		})
	}
}
