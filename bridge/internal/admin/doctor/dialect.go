package doctor

import (
	"context"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// dialectChecks returns the check that compares Clouddriver's SQL dialect with the database server. Only in SQL mode is
// the bridge's server also Clouddriver's.
func dialectChecks() []check {
	return []check{{
		name:           "database-dialect",
		successMessage: "Clouddriver does not send MySQL-only statements to MariaDB",
		skipReason: inSQLMode(func(env *checkInput) string {
			if env.Plugin == nil || env.Plugin.SelfCheck == nil || env.Plugin.SelfCheck.MysqlOnlySyntax == nil {
				return requiresBridgeAndPlugin
			}
			return databaseSkipReason(env)
		}),
		run: func(_ context.Context, env *checkInput) []Finding {
			if !env.Plugin.SelfCheck.GetMysqlOnlySyntax() || !strings.Contains(env.dbInfo.Server, "MariaDB") {
				return nil
			}
			return errorFinding(reasoncode.Mismatch,
				"the database is MariaDB, but Clouddriver uses the MySQL dialect, so its own cache "+
					"writes fail with SQL syntax errors, and built-in accounts are not cached",
				`set "dialect: MARIADB" in every pool under sql.connectionPools in Clouddriver's profile, `+
					"and restart Clouddriver")
		},
	}}
}
