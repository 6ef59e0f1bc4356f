package storetest

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/fairlead/fairlead/internal/testing/must"
)

// schemaDump holds the statements that reproduce a migrated database of the default kind of server.
var schemaDump struct {
	sync.Mutex

	script string
}

// Migrated returns a new database with the current schema, on a server from Start. On MySQL and MariaDB, only the first
// call of a process runs the migrations, and later calls copy their result. To test migrations, use NewDatabase.
func Migrated(t testing.TB) *DB {
	t.Helper()
	return Start(t).NewMigratedDatabase(t)
}

// NewMigratedDatabase is like Migrated, for a server that Start has returned.
func (s *Server) NewMigratedDatabase(t testing.TB) *DB {
	t.Helper()
	d := s.NewDatabase(t)
	if d.IsPostgres {
		must.NoError(t, d.Open(t).Close())
		return d
	}
	if script, isMigrated := d.migrateIfFirst(t); !isMigrated {
		d.Exec(t, script)
	}
	return d
}

// migrateIfFirst returns the dump of the schema. If there is none yet, it migrates d to create one.
func (d *DB) migrateIfFirst(t testing.TB) (script string, isMigrated bool) {
	t.Helper()
	schemaDump.Lock()
	defer schemaDump.Unlock()
	if schemaDump.script != "" {
		return schemaDump.script, false
	}
	must.NoError(t, d.Open(t).Close())
	schemaDump.script = d.dumpSchema(t)
	return schemaDump.script, true
}

func (d *DB) dumpSchema(t testing.TB) string {
	t.Helper()
	const versionTable = "fairlead_schema"
	var script strings.Builder
	for _, table := range d.QueryStrings(t, "SHOW TABLES LIKE 'fairlead%'") {
		if table != versionTable && d.CountRows(t, table, "TRUE") > 0 {
			t.Fatalf("a migration inserts rows into %s: copy them in dumpSchema", table)
		}
		var name, definition string
		must.NoError(t, d.SQL.QueryRowContext(t.Context(), "SHOW CREATE TABLE "+table).Scan(&name, &definition))
		fmt.Fprintf(&script, "%s;\n", definition)
	}
	versions := d.QueryStrings(t, "SELECT CONCAT('(', id, ', ', version_id, ', TRUE)') FROM "+versionTable)
	fmt.Fprintf(&script, "INSERT INTO %s (id, version_id, is_applied) VALUES %s", versionTable,
		strings.Join(versions, ", "))
	return script.String()
}
