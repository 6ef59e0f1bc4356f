package detect

import (
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
)

// isClouddriverDatabase reports whether one of Clouddriver's URLs names the given database.
func (r *databaseResolver) isClouddriverDatabase(location dsn.Location) bool {
	return slices.ContainsFunc(r.clouddriverConfig.Databases(), location.IsSameDatabase)
}

// mayUseClouddriverPassword reports whether the bridges' password can come from Clouddriver's settings. In polling
// mode, the bridges may use an unrelated server, which must not receive that password.
func (r *databaseResolver) mayUseClouddriverPassword() bool {
	location, _ := dsn.Locate(r.database.DSN)
	return !r.cache.IsPolling() || r.clouddriverConfig.HasDatabase() && r.isClouddriverDatabase(location)
}

// checkDatabase checks that the bridges can use the selected database in the selected mode.
func (r *databaseResolver) checkDatabase() error {
	location, ok := dsn.Locate(r.database.DSN)
	if !ok {
		return report.InvalidOptionf("the detected database settings do not form a valid DSN; pass --database-dsn %s", dsnFormat)
	}
	if err := r.checkDatabaseMove(location); err != nil {
		return err
	}
	if product := r.clouddriverConfig.DatabaseProduct(); !r.cache.IsPolling() && product != "" &&
		product != location.Product {
		return report.InvalidOptionf("Clouddriver uses %s, but the bridges would use %s; pass Clouddriver's jdbcUrl as "+
			"--database-dsn", product, location)
	}
	if clouddriver := r.clouddriverConfig.Databases(); !r.cache.IsPolling() && r.DatabaseDSN != "" &&
		len(clouddriver) > 0 && !r.isClouddriverDatabase(location) {
		r.Warn("Clouddriver uses %s, but --database-dsn names %s. Unless both are the same database, Spinnaker will "+
			"not show data from agents.", clouddriver[0], location)
	}
	if location.Product == dsn.PostgreSQL {
		r.addPostgresPrivilegeSteps(location)
	}
	return r.checkDatabaseHost(location)
}

// checkDatabaseMove protects the installed bridge's tables, which hold the CA and the tokens that agents depend on.
func (r *databaseResolver) checkDatabaseMove(selected dsn.Location) error {
	installed, ok := dsn.Locate(r.installedDSN())
	if !ok {
		return nil
	}
	clouddriver := r.clouddriverConfig.Databases()
	switch {
	case installed.Product != selected.Product:
		r.RequireReview("The installed bridge uses %s, and its tables cannot be copied to %s. The bridges will start with a new "+
			"CA and no tokens or groups, and every agent must join again.", installed, selected.Product)
	case differsOnlyInSchema(installed, selected):
		r.addAdministratorStep("Just before you apply the changes, move the fairlead_* tables, which hold the CA, to "+
			"the new schema", store.MoveTablesSQL(schemaName(installed), schemaName(selected)))
	case !installed.IsSameDatabase(selected):
		r.AddPrerequisite("Unless both are the same database, copy the " +
			"fairlead_* tables from " + installed.String() + " to " + selected.String() + " just before you " +
			"apply the changes. Without these tables, every agent must join again")
	case r.cache.IsPolling() || r.DatabaseDSN != "" || len(clouddriver) == 0 || r.isClouddriverDatabase(installed):
	case r.cache.wasPolling():
		return report.InvalidOptionf("SQL mode needs Clouddriver's database, which is %s, but the installed bridge keeps its "+
			"tables in %s; pass Clouddriver's jdbcUrl as --database-dsn, and copy the fairlead_* tables to that database",
			clouddriver[0], installed)
	default:
		r.Warn("Clouddriver uses %s. If that is not the installed bridge's database, pass --database-dsn.", clouddriver[0])
	}
	return nil
}

// checkDatabaseHost checks whether the database address is a loopback address. Such an address indicates a database
// proxy in Clouddriver's pod, which other pods cannot reach. If the address was detected for standalone bridges,
// checkDatabaseHost returns an error. Otherwise, it adds a warning.
func (r *databaseResolver) checkDatabaseHost(location dsn.Location) error {
	switch address := location.Address; {
	case !location.IsLocal():
	case r.Standalone && r.DatabaseDSN == "" && r.installedDSN() == "":
		return report.InvalidOptionf("standalone bridges cannot reach the database at %s, which is inside Clouddriver's pod; pass "+
			"--database-dsn with an address that other pods can reach", address)
	default:
		r.Warn("The database address %s works only in a pod with a database proxy. The uninstall Job has none.", address)
	}
	return nil
}
