package doctor

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

// fakeServer is a database that reports only its version.
type fakeServer string

func (s fakeServer) Diagnose(context.Context) (store.Diagnostics, error) {
	return store.Diagnostics{Server: string(s)}, nil
}

func TestDatabaseDialect_RejectsMySQLSyntaxOnMariaDB(t *testing.T) {
	for _, c := range []struct {
		server    fakeServer
		mysqlOnly *bool
		want      Level
	}{
		{"10.11.14-MariaDB-0+deb12u2", new(true), Fault},
		{"10.11.14-MariaDB-0+deb12u2", new(false), OK},
		{"10.11.14-MariaDB-0+deb12u2", nil, Skipped},
		{"8.0.40", new(true), OK},
	} {
		findings := Run(t.Context(), &Target{Database: c.server,
			Plugin: &PluginStatus{SelfCheck: &clouddriverv1.SelfCheck{MysqlOnlySyntax: c.mysqlOnly}}})
		if !slices.ContainsFunc(findings, func(f Finding) bool {
			return f.Check == "database-dialect" && f.Level == c.want &&
				strings.Contains(f.Fix, "dialect: MARIADB") == (c.want == Fault)
		}) {
			t.Errorf("%s: no database-dialect finding with the level %s", c.server, c.want)
		}
	}
}
