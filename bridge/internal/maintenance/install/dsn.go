package install

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/dsn"
)

// defaultDatabaseUser is the migration user in Spinnaker's guide to the SQL cache.
const defaultDatabaseUser = "clouddriver_migrate"

// resolveDSN selects the bridges' database from the flags, the installed bridge, Clouddriver's settings or the default.
func (p *plan) resolveDSN() error {
	switch {
	case p.DatabaseDSN != "":
		settings := p.dsnSettings()
		connection, err := dsn.Parse(p.DatabaseDSN, settings)
		if errors.Is(err, dsn.ErrNoUser) || err == nil && connection.User == "" {
			if settings.User = p.clouddriverUser(); settings.User == "" {
				format := dsnFormat
				if dsn.IsPostgres(p.DatabaseDSN) {
					format = postgresDSNFormat
				}
				return invalidOptionf("--database-dsn: has no user; pass --database-user, or use the format %s", format)
			}
		}
		return p.setDSN(p.DatabaseDSN, settings, "--database-dsn")
	case p.installedDSN() != "":
		text, settings := p.installedDSN(), p.dsnSettings()
		if settings.HasCA { // An earlier run may have detected a weaker mode, which a bridge rejects with a CA file.
			text = strings.NewReplacer("tls=preferred", "tls=true", "tls=skip-verify", "tls=true").Replace(text)
		}
		_, source, _ := p.installedVariable(dsnEnvVar)
		return p.setDSN(text, settings, source)
	case p.cache.isPolling() && !p.clouddriverConfig.hasDatabase():
		reason := "polling mode needs"
		if p.cache.clouddriver == redisCache {
			reason = "the Clouddriver in " + p.configSource + " keeps its cache in Redis, so the bridges use " +
				"polling mode and need"
		}
		return invalidOptionf("%s a small MySQL, MariaDB or PostgreSQL database for Fairlead's own tables; pass "+
			"--database-dsn %s or --database-dsn %s, and --database-password-file FILE", reason, dsnFormat,
			postgresDSNFormat)
	case p.clouddriverConfig != nil && p.cache.clouddriver == unknownCache:
		return invalidOptionf("cannot detect the database, because Clouddriver reads its settings from a configuration "+
			"server; pass --database-dsn %s", dsnFormat)
	case p.clouddriverConfig != nil:
		return p.detectDSN()
	}
	host := "mysql"
	if p.installMethod == Kustomize {
		host = "mariadb" // Every release of spinnaker-kustomize names its database Service "mariadb".
	}
	p.database.dsn = cmp.Or(p.DatabaseUser, defaultDatabaseUser) + "@tcp(" + host + ":3306)/clouddriver"
	p.recordDefault("Database", p.database.dsn, "--database-dsn")
	return nil
}

// dsnSettings returns the parts of the connection that come from flags or from the installed bridge.
func (p *plan) dsnSettings() dsn.Settings {
	return dsn.Settings{User: p.DatabaseUser, HasCA: p.DatabaseCAFile != "" || p.DatabaseCASecret != "" ||
		p.previousBridge.secretKeyForFileVariable(caFileEnvVar) != nil}
}

// clouddriverUser returns the database user in Clouddriver's settings, or "" if it cannot be read.
func (p *plan) clouddriverUser() string {
	if p.clouddriverConfig == nil || p.cache.isPolling() && !p.clouddriverConfig.hasDatabase() {
		return ""
	}
	c := p.clouddriverConfig.ignoringErrors()
	if user := c.get(c.databaseUserPrefix() + ".user").text; c.err == nil && !isEncrypted(user) {
		return user
	}
	return ""
}

// detectDSN takes the database from Clouddriver's JDBC URL.
func (p *plan) detectDSN() error {
	c, settings := p.clouddriverConfig, p.dsnSettings()
	account := c.databaseUserPrefix()
	url := c.get(account + ".jdbcUrl")
	if settings.User == "" {
		settings.User = c.get(account + ".user").text
	}
	_, err := dsn.Parse(url.text, settings)
	switch {
	case c.err != nil:
		return fmt.Errorf("%w; pass --database-dsn %s", c.err, dsnFormat)
	case url.text == "":
		return invalidOptionf("cannot detect the database: %s.jdbcUrl is not set in %s; pass --database-dsn %s",
			account, p.configSource, dsnFormat)
	case isEncrypted(url.text):
		return invalidOptionf("cannot detect the database: %s.jdbcUrl in %s is in one of Spinnaker's secret engines; "+
			"pass --database-dsn %s", account, url.origin, dsnFormat)
	case errors.Is(err, dsn.ErrNoUser) || isEncrypted(settings.User):
		return invalidOptionf("cannot detect the database user from %s.user; pass --database-user", account)
	case err != nil:
		return invalidOptionf("cannot detect the database: %s.jdbcUrl in %s: %v; pass --database-dsn %s", account,
			url.origin, err, dsnFormat)
	}
	if account != "sql.migration" && !c.usesPostgres() {
		p.warn("Clouddriver has no sql.migration user. Make sure that the database user can create tables.")
	}
	return p.setDSN(url.text, settings, account+" of "+url.origin)
}

// setDSN sets the bridges' DSN from a DSN or JDBC URL. It leaves out the password, which belongs in a Secret.
func (p *plan) setDSN(text string, settings dsn.Settings, source string) error {
	connection, err := dsn.Parse(text, settings)
	if errors.Is(err, dsn.ErrCAConflict) {
		return invalidOptionf("the database CA %v (%s); pass --database-dsn without the tls parameter", err, source)
	}
	if err != nil {
		return invalidOptionf("%s: %v", source, err)
	}
	d := &p.database
	d.dsn, d.trustStoreOption = connection.DSNWithoutPassword(), connection.TrustStoreOption
	if connection.HasSeveralHosts {
		p.warn("The JDBC URL lists several hosts, but bridges connect only to %s. If that address does not follow the "+
			"writer after a failover, pass --database-dsn.", connection.Address)
	}
	p.recordSetting("Database", d.dsn, source)
	return nil
}
