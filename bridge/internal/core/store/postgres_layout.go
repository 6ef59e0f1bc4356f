package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// This file checks that a bridge uses the right schema of a PostgreSQL database. The fairlead_* tables hold the CA, so
// a second set of tables locks out every agent. However, several installations can share a database.

// separateSchemaComment is the comment with which an administrator confirms that a schema gets its own tables.
const separateSchemaComment = "fairlead: create tables here"

// schemaLayout describes which schemas of a database have Clouddriver's and Fairlead's tables.
type schemaLayout struct {
	current, quotedCurrent string
	// isConfirmed is true if the current schema has separateSchemaComment.
	isConfirmed bool
	// The user owns the fairlead_* tables in the schemas of withOwnTables, which is a subset of withTables.
	withTemplates, withTables, withOwnTables []string
}

func (s *Store) readSchemaLayout(ctx context.Context) (l schemaLayout, err error) {
	if err := s.db.QueryRowContext(ctx, `SELECT nspname, quote_ident(nspname),
 COALESCE(obj_description(oid, 'pg_namespace'), '') = ? FROM pg_namespace WHERE nspname = current_schema()`,
		separateSchemaComment).Scan(&l.current, &l.quotedCurrent, &l.isConfirmed); err != nil {
		return l, err
	}
	err = s.eachRow(ctx, `SELECT schemaname, tablename, tableowner = current_user FROM pg_tables
 WHERE tablename IN (?, ?) ORDER BY 1`, []any{rowTemplateTable, schemaVersionTable}, func(rows *sql.Rows) error {
		var schema, table string
		var isOwner bool
		err := rows.Scan(&schema, &table, &isOwner)
		if table == rowTemplateTable {
			l.withTemplates = append(l.withTemplates, schema)
			return err
		}
		if l.withTables = append(l.withTables, schema); isOwner {
			l.withOwnTables = append(l.withOwnTables, schema)
		}
		return err
	})
	return l, err
}

// checkMigration returns a settingError if the bridge would create its tables in what is probably the wrong schema. A
// bridge whose tables exist always passes.
func (l schemaLayout) checkMigration() error {
	if l.isConfirmed || slices.Contains(l.withTables, l.current) {
		return nil
	}
	confirm := "as the schema's owner" + actAsOwnerHint + ", run COMMENT ON SCHEMA " + l.quotedCurrent + " IS '" +
		separateSchemaComment + "'"
	// Tables were probably left behind if the user owns them, or if the bridge now uses Clouddriver's schema and they
	// are not next to another Clouddriver's templates.
	leftBehind := slices.DeleteFunc(slices.Clone(l.withTables), func(schema string) bool {
		return !slices.Contains(l.withOwnTables, schema) &&
			(!slices.Contains(l.withTemplates, l.current) || slices.Contains(l.withTemplates, schema))
	})
	if len(leftBehind) > 0 {
		return settingError{
			fmt.Errorf("%w: the schema %s has fairlead_* tables, but the bridge would create new ones in %s, with a "+
				"new CA that no agent trusts", ErrNoTable, strings.Join(leftBehind, " and "), l.current),
			"if the tables belong to this installation, set currentSchema in database.dsn to their schema, or " +
				moveTablesFix(singleSchema(leftBehind), l.current) + "; if they belong to another one, " + confirm}
	}
	if err := l.templatesElsewhereError(); err != nil {
		return settingError{err, setSchemaFix + "; to use a separate schema in polling mode, " + confirm}
	}
	return nil
}

// checkTemplates returns a settingError that wraps ErrNoTable if the bridge cannot write the cache from its schema.
func (l schemaLayout) checkTemplates() error {
	if err := l.checkMigration(); err != nil {
		return err
	}
	err := l.templatesElsewhereError()
	switch targets := without(l.withTemplates, l.withTables); {
	case err == nil:
		return nil
	case !slices.Contains(l.withTables, l.current):
		return settingError{err, setSchemaFix}
	case len(targets) == 0:
		return settingError{fmt.Errorf("%w, next to their own fairlead_* tables", err),
			"if those belong to another installation, start this Clouddriver with currentSchema=" + l.current +
				"; otherwise, keep only the fairlead_* tables that agents joined with, move them to Clouddriver's " +
				"schema, and " + setSchemaFix}
	default:
		return settingError{err, "first keep the CA that agents trust: " +
			moveTablesFix(l.current, singleSchema(targets)) + "; then " + setSchemaFix}
	}
}

const setSchemaFix = "set currentSchema in database.dsn as in Clouddriver's jdbcUrl"

func moveTablesFix(from, to string) string {
	return "stop the bridges, and move their tables as a database administrator with " + MoveTablesSQL(from, to)
}

// templatesElsewhereError returns an error if Clouddriver's tables are only in other schemas.
func (l schemaLayout) templatesElsewhereError() error {
	if len(l.withTemplates) == 0 || slices.Contains(l.withTemplates, l.current) {
		return nil
	}
	return fmt.Errorf("%w: the bridge uses the schema %s, but Clouddriver's tables are in %s", ErrNoTable, l.current,
		strings.Join(l.withTemplates, " and "))
}

// singleSchema returns the only schema of a list, or a placeholder if the administrator must choose.
func singleSchema(schemas []string) string {
	if len(schemas) == 1 {
		return schemas[0]
	}
	return "<schema>"
}

func without(list, excluded []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(item string) bool { return slices.Contains(excluded, item) })
}

// checkSchemaBeforeMigration returns the error of checkMigration. It logs a warning if the bridge is about to create a
// further set of tables in the database.
func (s *Store) checkSchemaBeforeMigration(ctx context.Context) error {
	l, err := s.readSchemaLayout(ctx)
	if err == nil {
		err = l.checkMigration()
	}
	if err == nil && len(l.withTables) > 0 && !slices.Contains(l.withTables, l.current) {
		s.log.Warn("creating tables and a new CA, although other schemas have fairlead_* tables; unless those belong "+
			"to another installation, correct currentSchema in database.dsn", "schema", l.current,
			"otherSchemas", l.withTables)
	}
	return err
}
