package store

import (
	"strings"

	"github.com/jackc/pgx/v5"
)

// This file has the statements that messages ask a PostgreSQL administrator to run. The store never runs them.
//
// The administrator of a managed database is not a superuser. It can grant the roles that it has created, but has their
// privileges only after granting them to itself.

// actAsOwnerHint follows the name of an object's owner in advice.
const actAsOwnerHint = " (an administrator first runs GRANT <owner> TO CURRENT_USER)"

// GrantRoleSQL returns the statement that gives user the privileges of role.
func GrantRoleSQL(role, user string) string {
	return "GRANT " + pgx.Identifier{role}.Sanitize() + " TO " + pgx.Identifier{user}.Sanitize()
}

// MoveTablesSQL returns the statement that moves all fairlead_* tables to another schema, in one transaction.
func MoveTablesSQL(from, to string) string {
	// The database's owner is the only member of pg_database_owner, which owns the schema public.
	schemaOwner := "SELECT pg_get_userbyid(COALESCE(NULLIF(nspowner, 'pg_database_owner'::regrole::oid), datdba)) " +
		"FROM pg_namespace, pg_database WHERE datname = current_database() AND nspname = " + quotePostgresLiteral(to) +
		" AND NOT has_schema_privilege(nspname, 'CREATE')"
	return alterTablesSQL("", "schemaname = "+quotePostgresLiteral(from), schemaOwner, "SET SCHEMA", to)
}

// ChangeTableOwnerSQL returns the statement that gives one user's fairlead_* tables to another user. If the schema is
// empty, the statement finds it, and fails if the user has such tables in several schemas.
func ChangeTableOwnerSQL(schema, from, to string) string {
	condition := "tableowner = " + quotePostgresLiteral(from)
	newOwner := "SELECT " + quotePostgresLiteral(to)
	if schema != "" {
		return alterTablesSQL("", condition+" AND schemaname = "+quotePostgresLiteral(schema), newOwner, "OWNER TO", to)
	}
	check := "IF (SELECT count(*) FROM pg_tables WHERE " + condition + " AND tablename = '" + schemaVersionTable +
		"') > 1 THEN RAISE 'several schemas have these tables; set currentSchema in --database-dsn'; END IF; "
	return alterTablesSQL(check, condition, newOwner, "OWNER TO", to)
}

// alterTablesSQL returns a statement that alters the matching tables. It first grants the administrator the role of
// each table's owner, and the role that roleQuery returns, if any.
func alterTablesSQL(check, condition, roleQuery, action, name string) string {
	const grant = "IF NOT pg_has_role(r, 'USAGE') THEN EXECUTE format('GRANT %I TO CURRENT_USER', r); END IF; "
	return "DO $$DECLARE t record; r name; BEGIN " + check + "FOR t IN SELECT * FROM pg_tables WHERE " + condition +
		" AND starts_with(tablename, 'fairlead_') LOOP r := t.tableowner; " + grant +
		"r := (" + roleQuery + "); " + grant + "EXECUTE format('ALTER TABLE %I.%I " + action +
		" %I', t.schemaname, t.tablename, " + quotePostgresLiteral(name) + "); END LOOP; END$$"
}

// quotePostgresLiteral quotes text for use inside $$, which a name therefore must not be able to close.
func quotePostgresLiteral(text string) string {
	if strings.ContainsAny(text, `$\`) {
		return "E'" + strings.NewReplacer("'", "''", `\`, `\\`, "$", `\044`).Replace(text) + "'"
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}
