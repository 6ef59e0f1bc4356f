package store

import (
	"strings"

	"github.com/jackc/pgx/v5"
)

// This file has the statements that messages ask a PostgreSQL administrator to run. The store never runs them.

// GrantRoleSQL returns the statement that gives user the privileges of role.
func GrantRoleSQL(role, user string) string {
	return "GRANT " + pgx.Identifier{role}.Sanitize() + " TO " + pgx.Identifier{user}.Sanitize()
}

// MoveTablesSQL returns the statement that moves all fairlead_* tables to another schema, in one transaction.
func MoveTablesSQL(from, to string) string {
	return alterTablesSQL("", "schemaname = "+quotePostgresLiteral(from), "SET SCHEMA", to)
}

// ChangeTableOwnerSQL returns the statement that gives one user's fairlead_* tables to another user. If the schema is
// empty, the statement finds it, and fails if the user has such tables in several schemas.
func ChangeTableOwnerSQL(schema, from, to string) string {
	condition := "tableowner = " + quotePostgresLiteral(from)
	if schema != "" {
		return alterTablesSQL("", condition+" AND schemaname = "+quotePostgresLiteral(schema), "OWNER TO", to)
	}
	check := "IF (SELECT count(*) FROM pg_tables WHERE " + condition + " AND tablename = '" + schemaVersionTable +
		"') > 1 THEN RAISE 'several schemas have these tables; set currentSchema in --database-dsn'; END IF; "
	return alterTablesSQL(check, condition, "OWNER TO", to)
}

func alterTablesSQL(check, condition, action, name string) string {
	return "DO $$DECLARE t record; BEGIN " + check + "FOR t IN SELECT * FROM pg_tables WHERE " + condition +
		" AND starts_with(tablename, 'fairlead_') LOOP EXECUTE format('ALTER TABLE %I.%I " + action +
		" %I', t.schemaname, t.tablename, " + quotePostgresLiteral(name) + "); END LOOP; END$$"
}

// quotePostgresLiteral quotes text for use inside $$, which a name therefore must not be able to close.
func quotePostgresLiteral(text string) string {
	if strings.ContainsAny(text, `$\`) {
		return "E'" + strings.NewReplacer("'", "''", `\`, `\\`, "$", `\044`).Replace(text) + "'"
	}
	return "'" + strings.ReplaceAll(text, "'", "''") + "'"
}
