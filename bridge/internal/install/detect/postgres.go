package detect

import (
	"cmp"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/dsn"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// addAdministratorStep adds a statement that must run in PostgreSQL before the bridges restart.
func (r *databaseResolver) addAdministratorStep(description, statement string) {
	r.AddPrerequisite(description+". Run this as the database administrator who created the users", statement+";")
}

// differsOnlyInSchema reports whether two locations name different schemas of one PostgreSQL database.
func differsOnlyInSchema(a, b dsn.Location) bool {
	isSame := a.IsSameDatabase(b)
	a.Schema = ""
	return !isSame && a.IsSameDatabase(b)
}

// schemaName returns the catalog's name for a location's schema. A search path ignores case, except in quotes.
func schemaName(location dsn.Location) string {
	if name, isQuoted := strings.CutPrefix(location.Schema, `"`); isQuoted {
		return strings.ReplaceAll(strings.TrimSuffix(name, `"`), `""`, `"`)
	}
	return strings.ToLower(location.Schema)
}

// addPostgresPrivilegeSteps adds the statements that the bridges' user needs, because in PostgreSQL only the user that
// created a table can use it.
func (r *databaseResolver) addPostgresPrivilegeSteps(selected dsn.Location) {
	user, installedUser := DSNUser(r.database.DSN), DSNUser(r.installedDSN())
	installed, _ := dsn.Locate(r.installedDSN())
	keepsTables := installed.IsSameDatabase(selected) || differsOnlyInSchema(installed, selected)
	wasPolling := r.cache.wasPolling()
	var granted string
	if isUnchanged := !wasPolling && user == installedUser && installed.IsSameDatabase(selected); !isUnchanged &&
		!r.cache.IsPolling() {
		switch owner := r.clouddriverUser(); {
		case owner == "" && wasPolling:
			r.addAdministratorStep("Unless "+user+" is the user of Clouddriver's default connection pool, give it "+
				"access to that user's tables", store.GrantRoleSQL("CLOUDDRIVER_USER", user))
		case owner != "" && owner != user:
			granted = owner
			r.addAdministratorStep("Give the bridges access to Clouddriver's tables", store.GrantRoleSQL(owner, user))
		}
	}
	if keepsTables && installedUser != user && installedUser != granted {
		selected.Schema = cmp.Or(selected.Schema, installed.Schema)
		r.addAdministratorStep("Just before you apply the changes, give the fairlead_* tables to the new database user",
			store.ChangeTableOwnerSQL(schemaName(selected), installedUser, user))
	}
}
