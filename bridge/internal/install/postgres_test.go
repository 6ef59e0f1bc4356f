package install

import (
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/install/detect"
)

func TestPostgres_ListsStatementsForTheAdministrator(t *testing.T) {
	const jdbcURL = "jdbc:postgresql://pg/cd?currentSchema=spin"
	base := writeTree(t, overlayBase(t, ""), map[string]string{
		"upstream/components/mariadb/files/clouddriver.yml": strings.NewReplacer("jdbc:mysql://replica/cd", jdbcURL,
			"jdbc:mysql://db.internal:3307/cd?useSSL=false", jdbcURL).Replace(sqlProfile)})
	const grant, ownUser = `GRANT "cd_service" TO "fairlead";`, "postgres://fairlead@pg/cd?currentSchema=spin"
	for name, c := range map[string]struct{ installedMode, installedDSN, mode, dsn, want string }{
		"a first install with another user": {"", "", "sql", ownUser, grant},
		"a first install":                   {"", "", "sql", jdbcURL, ""},
		"an upgrade in polling mode":        {"polling", ownUser, "polling", "", ""},
		"an upgrade in SQL mode":            {"sql", ownUser, "sql", "", ""},
		"the move keeps the user":           {"polling", ownUser, "sql", "", grant},
		"the move changes the user": {"polling", ownUser, "sql", jdbcURL,
			store.ChangeTableOwnerSQL("spin", "fairlead", "cd_service") + ";"},
		"the move changes the schema": {"polling", "postgres://fairlead@pg/cd?currentSchema=Own", "sql", ownUser,
			store.MoveTablesSQL("own", "spin") + ";" + grant},
	} {
		t.Run(name, func(t *testing.T) {
			options := detect.Options{BasePath: base, CacheMode: c.mode, DatabaseDSN: c.dsn,
				DatabasePasswordFile: passwordFile(t)}
			if c.installedMode != "" {
				installed := options
				installed.CacheMode, installed.DatabaseDSN = c.installedMode, c.installedDSN
				options.Cluster = fakeCluster{objects: run(t, installed).build()}.start(t)
			}
			var statements strings.Builder
			for _, step := range run(t, options).Steps {
				if strings.Contains(step.Description, "database administrator") {
					statements.WriteString(strings.Join(step.Commands, ""))
				}
			}
			expectEqual(t, "statements", statements.String(), c.want)
		})
	}
}
