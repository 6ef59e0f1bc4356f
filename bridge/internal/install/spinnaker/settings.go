package spinnaker

import (
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
)

// EnablesOtherPlugins reports whether a plugin other than Fairlead's is enabled. It accepts a nil receiver.
func (c *SpringConfig) EnablesOtherPlugins() bool {
	return c != nil && slices.ContainsFunc(c.KeysWithPrefix("spinnaker.extensibility.plugins"), func(key string) bool {
		return strings.HasSuffix(key, "enabled") && !strings.Contains(key, NormalizeKey("Fairlead.Bridge")) &&
			c.IgnoringErrors().IsTrue(key)
	})
}

// DefaultPoolPrefix finds the connection pool that Clouddriver's cache uses, and returns the prefix of the pool's
// settings, such as "sql.connectionPools.default".
func (c *SpringConfig) DefaultPoolPrefix() string {
	const pools = "sql.connectionPools."
	for _, key := range c.KeysWithPrefix(pools) {
		name, ok := strings.CutSuffix(strings.TrimPrefix(key, NormalizeKey(pools)), "default")
		if ok && c.IsTrue(key) {
			return pools + name
		}
	}
	if _, ok := c.lookup("sql.connectionPool.jdbcUrl"); ok {
		return "sql.connectionPool"
	}
	return pools + "default"
}

// DatabaseUserPrefix returns the prefix of the Clouddriver settings that define the database user for the bridges. It
// prefers Clouddriver's migration user (sql.migration), because bridges need permission to create tables.
//
// On PostgreSQL, it returns the pool of the cache instead. That pool's user creates the cache tables, and so is the
// only one who is certain to have access to them.
func (c *SpringConfig) DatabaseUserPrefix() string {
	if c.UsesPostgres() {
		return c.DefaultPoolPrefix()
	}
	if url, _ := c.lookup("sql.migration.jdbcUrl"); url.Text != "" || url.Secret != nil {
		return "sql.migration"
	}
	return c.DefaultPoolPrefix()
}

// UsesPostgres reports whether Clouddriver's database is PostgreSQL.
func (c *SpringConfig) UsesPostgres() bool { return c.DatabaseProduct() == dsn.PostgreSQL }

// Databases returns the databases that the URLs of Clouddriver's default pool and migration user name, in that order.
// It omits a URL that cannot be read, and accepts a nil receiver.
func (c *SpringConfig) Databases() (locations []dsn.Location) {
	if c == nil {
		return nil
	}
	c = c.IgnoringErrors()
	for _, prefix := range []string{c.DefaultPoolPrefix(), "sql.migration"} {
		if location, ok := dsn.Locate(c.Get(prefix + ".jdbcUrl").Text); ok {
			locations = append(locations, location)
		}
	}
	return locations
}

// DatabaseProduct returns "MySQL" or "PostgreSQL", or "" if Clouddriver's settings do not show which one it uses.
func (c *SpringConfig) DatabaseProduct() string {
	if c == nil {
		return ""
	}
	// Ignore unresolvable placeholders in the URL here. resolveDSN reports them if it needs the URL.
	c, pool := c.IgnoringErrors(), c.DefaultPoolPrefix()
	for _, prefix := range []string{pool, "sql.migration"} {
		url, dialect := c.Get(prefix+".jdbcUrl").Text, strings.ToUpper(c.Get(prefix+".dialect").Text)
		switch {
		case dsn.IsPostgres(url), dialect == "POSTGRES":
			return dsn.PostgreSQL
		case dsn.IsMySQLURL(url), dialect == "MYSQL", dialect == "MARIADB":
			return dsn.MySQL
		}
	}
	return ""
}

// HasDatabase reports whether Clouddriver uses an SQL database, if only for its tasks or accounts.
func (c *SpringConfig) HasDatabase() bool {
	return c != nil && c.IgnoringErrors().IsTrue("sql.enabled")
}
