package doctor

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/dsn"
)

const jdbcURLPath = "sql.connectionPools.default.jdbcUrl"

// usesPostgres reports whether the profiles, or else the bridge's configuration, select PostgreSQL.
func (env *checkInput) usesPostgres() bool {
	if url := env.mergedProfile().get(jdbcURLPath); strings.HasPrefix(url, "jdbc:") {
		return dsn.IsPostgres(url)
	}
	return env.Config != nil && dsn.IsPostgres(env.Config.Database.DSN)
}

// checkSameDatabase compares the bridge's database with the one in Clouddriver's profile. It ignores the hosts, because
// a proxy or another DNS name can lead to the same server.
func checkSameDatabase(env *checkInput) []Finding {
	p := env.mergedProfile()
	if env.Config == nil || strings.Contains(p.get(jdbcURLPath), "${") {
		return nil
	}
	theirs, err := dsn.Parse(p.get(jdbcURLPath), dsn.Settings{User: "any"})
	if err != nil {
		return nil // The URL is a secret, or is in a profile that was not passed.
	}
	ours, err := dsn.Parse(env.Config.Database.DSN, dsn.Settings{})
	if err != nil {
		return nil
	}
	text := fmt.Sprintf("the bridge uses %s, but Clouddriver uses %s (%s: %s)", describeDatabase(ours),
		describeDatabase(theirs), p.Name, jdbcURLPath)
	const fix = "set database.dsn to Clouddriver's jdbcUrl; otherwise Spinnaker does not show data from agents"
	switch {
	case ours.IsPostgres != theirs.IsPostgres:
		return errorFinding(text, fix)
	// A connection pooler can rename a database, and a user can have a default schema.
	case ours.Database != theirs.Database, cmp.Or(ours.Schema, "public") != cmp.Or(theirs.Schema, "public"):
		return warningFinding(text, fix)
	}
	return nil
}

func describeDatabase(c *dsn.Connection) string {
	switch {
	case !c.IsPostgres:
		return "the MySQL database " + c.Database
	case c.Schema != "":
		return "the schema " + c.Schema + " of the PostgreSQL database " + c.Database
	}
	return "the PostgreSQL database " + c.Database
}
