package install

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/dsn"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// databases returns the databases that the URLs of Clouddriver's default pool and migration user name, in that order.
// It omits a URL that cannot be read, and accepts a nil receiver.
func (c *springConfig) databases() (locations []dsn.Location) {
	if c == nil {
		return nil
	}
	c = c.ignoringErrors()
	for _, prefix := range []string{c.defaultPoolPrefix(), "sql.migration"} {
		if location, ok := dsn.Locate(c.get(prefix + ".jdbcUrl").text); ok {
			locations = append(locations, location)
		}
	}
	return locations
}

// databaseProduct returns "MySQL" or "PostgreSQL", or "" if Clouddriver's settings do not show which one it uses.
func (c *springConfig) databaseProduct() string {
	if c == nil {
		return ""
	}
	// Ignore unresolvable placeholders in the URL here. resolveDSN reports them if it needs the URL.
	c, pool := c.ignoringErrors(), c.defaultPoolPrefix()
	for _, prefix := range []string{pool, "sql.migration"} {
		url, dialect := c.get(prefix+".jdbcUrl").text, strings.ToUpper(c.get(prefix+".dialect").text)
		switch {
		case dsn.IsPostgres(url), dialect == "POSTGRES":
			return dsn.PostgreSQL
		case dsn.IsMySQLURL(url), dialect == "MYSQL", dialect == "MARIADB":
			return dsn.MySQL
		}
	}
	return ""
}

// hasDatabase reports whether Clouddriver uses an SQL database, if only for its tasks or accounts.
func (c *springConfig) hasDatabase() bool {
	return c != nil && c.ignoringErrors().isTrue("sql.enabled")
}

// isClouddriverDatabase reports whether one of Clouddriver's URLs names the given database.
func (r *databaseResolver) isClouddriverDatabase(location dsn.Location) bool {
	return slices.ContainsFunc(r.clouddriverConfig.databases(), location.IsSameDatabase)
}

// mayUseClouddriverPassword reports whether the bridges' password can come from Clouddriver's settings. In polling
// mode, the bridges may use an unrelated server, which must not receive that password.
func (r *databaseResolver) mayUseClouddriverPassword() bool {
	location, _ := dsn.Locate(r.database.dsn)
	return !r.cache.isPolling() || r.clouddriverConfig.hasDatabase() && r.isClouddriverDatabase(location)
}

// checkDatabase checks that the bridges can use the selected database in the selected mode.
func (r *databaseResolver) checkDatabase() error {
	location, ok := dsn.Locate(r.database.dsn)
	if !ok {
		return invalidOptionf("the detected database settings do not form a valid DSN; pass --database-dsn %s", dsnFormat)
	}
	if err := r.checkDatabaseMove(location); err != nil {
		return err
	}
	if product := r.clouddriverConfig.databaseProduct(); !r.cache.isPolling() && product != "" &&
		product != location.Product {
		return invalidOptionf("Clouddriver uses %s, but the bridges would use %s; pass Clouddriver's jdbcUrl as "+
			"--database-dsn", product, location)
	}
	if clouddriver := r.clouddriverConfig.databases(); !r.cache.isPolling() && r.DatabaseDSN != "" &&
		len(clouddriver) > 0 && !r.isClouddriverDatabase(location) {
		r.warn("Clouddriver uses %s, but --database-dsn names %s. Unless both are the same database, Spinnaker will "+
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
	clouddriver := r.clouddriverConfig.databases()
	switch {
	case installed.Product != selected.Product:
		r.warn("The installed bridge uses %s, and its tables cannot be copied to %s. The bridges will start with a new "+
			"CA and no tokens or groups, and every agent must join again.", installed, selected.Product)
	case differsOnlyInSchema(installed, selected):
		r.addAdministratorStep("Just before you apply the changes, move the fairlead_* tables, which hold the CA, to "+
			"the new schema", store.MoveTablesSQL(schemaName(installed), schemaName(selected)))
	case !installed.IsSameDatabase(selected):
		r.addStep("Unless both are the same database, copy the " +
			"fairlead_* tables from " + installed.String() + " to " + selected.String() + " just before you " +
			"apply the changes. Without these tables, every agent must join again")
	case r.cache.isPolling() || r.DatabaseDSN != "" || len(clouddriver) == 0 || r.isClouddriverDatabase(installed):
	case r.cache.wasPolling():
		return invalidOptionf("SQL mode needs Clouddriver's database, which is %s, but the installed bridge keeps its "+
			"tables in %s; pass Clouddriver's jdbcUrl as --database-dsn, and copy the fairlead_* tables to that database",
			clouddriver[0], installed)
	default:
		r.warn("Clouddriver uses %s. If that is not the installed bridge's database, pass --database-dsn.", clouddriver[0])
	}
	return nil
}

// checkDatabaseHost checks whether the database address is a loopback address. Such an address indicates a database
// proxy in Clouddriver's pod, which other pods cannot reach. If the address was detected for standalone bridges,
// checkDatabaseHost returns an error. Otherwise, it adds a warning.
func (r *databaseResolver) checkDatabaseHost(location dsn.Location) error {
	switch address := location.Address; {
	case !location.IsLocal():
	case r.standalone && r.DatabaseDSN == "" && r.installedDSN() == "":
		return invalidOptionf("standalone bridges cannot reach the database at %s, which is inside Clouddriver's pod; pass "+
			"--database-dsn with an address that other pods can reach", address)
	default:
		r.warn("The database address %s works only in a pod with a database proxy. The uninstall Job has none.", address)
	}
	return nil
}
