package detect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/install/report"
	"github.com/fairlead/fairlead/bridge/internal/install/spinnaker"
)

// defaultDatabaseUser is the migration user in Spinnaker's guide to the SQL cache.
const defaultDatabaseUser = "clouddriver_migrate"

// resolveDSN selects the bridges' database from the flags, the installed bridge, Clouddriver's settings or the default.
func (r *databaseResolver) resolveDSN() error {
	switch {
	case r.DatabaseDSN != "":
		settings := r.dsnSettings()
		if settings.HasCA && slices.Contains(r.recordedFlags, "--database-dsn") {
			r.DatabaseDSN = withVerifiedTLS(r.DatabaseDSN)
		}
		connection, err := dsn.Parse(r.DatabaseDSN, settings)
		if errors.Is(err, dsn.ErrNoUser) || err == nil && connection.User == "" {
			if settings.User = r.clouddriverUser(); settings.User == "" {
				format := dsnFormat
				if dsn.IsPostgres(r.DatabaseDSN) {
					format = PostgresDSNFormat
				}
				return report.InvalidOptionf("--database-dsn: has no user; pass --database-user, or use the format %s", format)
			}
		}
		return r.setDSN(r.DatabaseDSN, settings, "--database-dsn")
	case r.installedDSN() != "":
		text, settings := r.installedDSN(), r.dsnSettings()
		if settings.HasCA {
			text = withVerifiedTLS(text)
		}
		_, source, _ := r.installedVariable(DSNEnvVar)
		location, _ := dsn.Locate(text)
		if user := r.clouddriverUser(); settings.User == "" && user != "" && user != DSNUser(text) &&
			r.isClouddriverDatabase(location) && r.asDeployed().clouddriverUser() == DSNUser(text) {
			settings.User, source = user, source+", with Clouddriver's new user"
		}
		return r.setDSN(text, settings, source)
	case r.cache.IsPolling() && !r.clouddriverConfig.HasDatabase():
		reason := "polling mode needs"
		if r.cache.clouddriver == redisCache {
			reason = "the Clouddriver in " + r.configSource + " keeps its cache in Redis, so the bridges use " +
				"polling mode and need"
		}
		return report.InvalidOptionf("%s a small MySQL, MariaDB or PostgreSQL database for Fairlead's own tables; pass "+
			"--database-dsn %s or --database-dsn %s, and --database-password-file FILE", reason, dsnFormat,
			PostgresDSNFormat)
	case r.clouddriverConfig != nil && r.cache.clouddriver == unknownCache:
		return report.InvalidOptionf("cannot detect the database, because Clouddriver reads its settings from a configuration "+
			"server; pass --database-dsn %s", dsnFormat)
	case r.clouddriverConfig != nil:
		return r.detectDSN()
	}
	host := "mysql"
	if r.InstallMethod == spinnaker.Kustomize {
		host = "mariadb" // Every release of spinnaker-kustomize names its database Service "mariadb".
	}
	r.database.DSN = cmp.Or(r.DatabaseUser, defaultDatabaseUser) + "@tcp(" + host + ":3306)/clouddriver"
	r.RecordDefault("Database", r.database.DSN, "--database-dsn")
	return nil
}

// withVerifiedTLS replaces the weaker mode that an earlier run may have detected. A bridge rejects it with a CA file.
func withVerifiedTLS(text string) string {
	return strings.NewReplacer("tls=preferred", "tls=true", "tls=skip-verify", "tls=true").Replace(text)
}

// dsnSettings returns the parts of the connection that come from flags or from the installed bridge.
func (r *databaseResolver) dsnSettings() dsn.Settings {
	return dsn.Settings{User: r.DatabaseUser, HasCA: r.DatabaseCAFile != "" || r.DatabaseCASecret != "" ||
		r.PreviousBridge.secretKeyForFileVariable(CAFileEnvVar) != nil}
}

// clouddriverUser returns the database user in Clouddriver's settings, or "" if it cannot be read.
func (r *databaseResolver) clouddriverUser() string {
	if r.clouddriverConfig == nil || r.cache.IsPolling() && !r.clouddriverConfig.HasDatabase() {
		return ""
	}
	c := r.clouddriverConfig.IgnoringErrors()
	if user := c.Get(c.DatabaseUserPrefix() + ".user").Text; c.Err == nil && !isEncrypted(user) {
		return user
	}
	return ""
}

// detectDSN takes the database from Clouddriver's JDBC URL.
func (r *databaseResolver) detectDSN() error {
	c, settings := r.clouddriverConfig, r.dsnSettings()
	account := c.DatabaseUserPrefix()
	url := c.Get(account + ".jdbcUrl")
	if settings.User == "" {
		settings.User = c.Get(account + ".user").Text
	}
	_, err := dsn.Parse(url.Text, settings)
	switch {
	case c.Err != nil:
		return fmt.Errorf("%w; pass --database-dsn %s", c.Err, dsnFormat)
	case url.Text == "":
		return report.InvalidOptionf("cannot detect the database: %s.jdbcUrl is not set in %s; pass --database-dsn %s",
			account, r.configSource, dsnFormat)
	case isEncrypted(url.Text):
		return report.InvalidOptionf("cannot detect the database: %s.jdbcUrl in %s is in one of Spinnaker's secret engines; "+
			"pass --database-dsn %s", account, url.Origin, dsnFormat)
	case errors.Is(err, dsn.ErrNoUser) || isEncrypted(settings.User):
		return report.InvalidOptionf("cannot detect the database user from %s.user; pass --database-user", account)
	case err != nil:
		return report.InvalidOptionf("cannot detect the database: %s.jdbcUrl in %s: %v; pass --database-dsn %s", account,
			url.Origin, err, dsnFormat)
	}
	if account != "sql.migration" && !c.UsesPostgres() {
		r.Warn("Clouddriver has no sql.migration user. Make sure that the database user can create tables.")
	}
	return r.setDSN(url.Text, settings, account+" of "+url.Origin)
}

// setDSN sets the bridges' DSN from a DSN or JDBC URL. It leaves out the password, which belongs in a Secret.
func (r *databaseResolver) setDSN(text string, settings dsn.Settings, source string) error {
	connection, err := dsn.Parse(text, settings)
	if errors.Is(err, dsn.ErrCAConflict) {
		return report.InvalidOptionf("the database CA %v (%s); pass --database-dsn without the tls parameter", err, source)
	}
	if err != nil {
		return report.InvalidOptionf("%s: %v", source, err)
	}
	d := r.database
	d.DSN, d.trustStoreOption = connection.DSNWithoutPassword(), connection.TrustStoreOption
	if connection.HasSeveralHosts {
		r.Warn("The JDBC URL lists several hosts, but bridges connect only to %s. If that address does not follow the "+
			"writer after a failover, pass --database-dsn.", connection.Address)
	}
	r.RecordSetting("Database", d.DSN, source)
	return nil
}
