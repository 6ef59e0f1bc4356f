package store_test

import (
	"testing"

	"github.com/go-sql-driver/mysql"

	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestProbePrivileges_RenewsOnlyMissingPrivilege(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	must.NoError(t, d.Open(t).ProbePrivileges(t.Context()))
	if d.IsPostgres {
		return // The remaining statements are specific to MySQL.
	}

	const user = "no_delete@'127.0.0.1'"
	d.Exec(t, "CREATE USER "+user+" IDENTIFIED BY 'password'")
	defer d.Exec(t, "DROP USER "+user)
	d.Exec(t, "GRANT SELECT, INSERT, UPDATE ON "+d.Name+".* TO "+user)
	config, err := mysql.ParseDSN(d.DSN)
	must.NoError(t, err)
	config.User = "no_delete"
	config.Passwd = "password"
	limited := *d
	limited.DSN = config.FormatDSN()

	s := limited.Open(t)
	if err := s.ProbePrivileges(t.Context()); s.WriteFailures().Denied == nil {
		t.Errorf("the missing privilege is not reported: %v", err)
	}
}
