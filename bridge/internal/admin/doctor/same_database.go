package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	jdbcURLPath          = "sql.connectionPools.default.jdbcUrl"
	migrationJDBCURLPath = "sql.migration.jdbcUrl"
)

// bridgeDatabase returns the database that the bridge uses. It reports false if that is unknown.
func (t *Target) bridgeDatabase() (dsn.Location, bool) {
	if t.Config != nil {
		return dsn.Locate(t.Config.Database.DSN)
	}
	return t.DatabaseLocation, t.DatabaseLocation.Product != ""
}

// usesPostgres reports whether the profiles, or else the bridge's configuration, select PostgreSQL.
func (env *checkInput) usesPostgres() bool {
	if url := env.mergedProfile().get(jdbcURLPath); strings.HasPrefix(url, "jdbc:") {
		return dsn.IsPostgres(url)
	}
	location, _ := env.bridgeDatabase()
	return location.Product == dsn.PostgreSQL
}

// checkSameDatabase compares the bridge's database with the one in Clouddriver's profile. Only another product is an
// error, because a proxy, a connection pooler or a DNS alias can give one database several names. Schemas are compared
// only if both sides name one, because a user can have a default schema.
func checkSameDatabase(env *checkInput, consequence string) []Finding {
	p := env.mergedProfile()
	ours, isKnown := env.bridgeDatabase()
	theirs, ok := dsn.Locate(p.get(jdbcURLPath))
	if url := p.get(jdbcURLPath); strings.Contains(url, "${") || strings.HasPrefix(url, "encrypted") {
		// The text omits the URL, which can contain a password.
		return []Finding{{Level: Skipped, Text: fmt.Sprintf("cannot compare the bridge's database with Clouddriver's, "+
			"because %s has a placeholder or is encrypted (%s)", jdbcURLPath, p.Name)}}
	}
	if !isKnown || !ok {
		return nil // The URL can be in a profile that was not passed.
	}
	// The default pool can use a reader endpoint, but the migration user always connects to the writer.
	addresses := []string{theirs.Address}
	if migration, ok := dsn.Locate(p.get(migrationJDBCURLPath)); ok {
		addresses = append(addresses, migration.Address)
	}
	if slices.ContainsFunc(addresses, func(address string) bool {
		candidate := theirs
		// A local address hides the server behind a proxy or a port forward.
		if candidate.Address = address; candidate.IsLocal() != ours.IsLocal() {
			candidate.Address = ours.Address
		}
		return ours.IsSameDatabase(candidate)
	}) {
		return nil
	}
	text := fmt.Sprintf("the bridge uses %s, but Clouddriver uses %s (%s: %s)", ours, theirs, p.Name, jdbcURLPath)
	fix := "set database.dsn to Clouddriver's jdbcUrl, or else " + consequence
	if ours.Product != theirs.Product {
		return errorFinding(reasoncode.Mismatch,
			text, fix+" (the bridge's tables cannot be copied, so every agent must then join again)")
	}
	return warningFinding(reasoncode.Mismatch,
		text, "unless both names lead to the same database, move the fairlead_* tables, which hold "+
			"the CA, and "+fix)
}
