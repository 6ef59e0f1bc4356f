package cli

import (
	"net/url"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cli/cmdutil"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestPollingMode_PostgresErrorsNameTheFix(t *testing.T) {
	t.Parallel()
	d := storetest.StartPostgres(t).NewDatabase(t)
	d.Exec(t, "DROP TABLE cats_v1_resource_template, cats_v1_rel_template")
	setEnv(t, "FAIRLEAD_CACHE_MODE", "polling")
	dsn := strings.Replace(d.NewPostgresUser(t, "bridge"), "sslmode=disable", "sslmode=prefer", 1)
	expectAdvice := func(dsn string, wants ...string) {
		t.Helper()
		out := expectOutput(t, "doctor "+bridgeConfigFlag(t, dsn), cmdutil.ExitCheckFailed, wants...)
		if strings.Contains(out, "refused TLS") {
			t.Errorf("the error mentions TLS, which is optional:\n%s", out)
		}
	}
	expectAdvice(storetest.ModifyURL(t, dsn, func(u *url.URL) { u.Path = "/missing" }), "create the database")
	expectAdvice(storetest.ModifyURL(t, dsn, func(u *url.URL) { u.User = url.UserPassword("bridge", "wrong") }),
		"password authentication failed")
	expectAdvice(dsn+"&currentSchema=missing", "create the schema")
	d.Exec(t, "REVOKE CONNECT ON DATABASE "+d.Name+" FROM PUBLIC")
	expectAdvice(dsn, "GRANT CONNECT ON DATABASE")
}

func TestUpgradeCheck_FailsIfMigrationsCannotRun(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(testing.TB, ...string) *storetest.Server{
		"default": storetest.Start, "PostgreSQL": storetest.StartPostgres,
	} {
		t.Run(name, func(t *testing.T) {
			d := start(t).NewDatabase(t)
			check := "upgrade check " + bridgeConfigFlag(t, d.RestrictedDSN(t))
			expectOutput(t, check, 0, "will migrate the database schema")
			d.SetReadOnly(t, true)
			expectOutput(t, check, cmdutil.ExitCheckFailed, "read-only", "writer endpoint")
			d.SetReadOnly(t, false)
			d.Exec(t, d.Pick("REVOKE CREATE ON "+d.Name+".* FROM "+d.Name+"@'127.0.0.1'",
				"REVOKE CREATE ON SCHEMA public FROM "+d.Name))
			expectOutput(t, check, cmdutil.ExitCheckFailed, "missing privileges: CREATE", "GRANT")
		})
	}
}
