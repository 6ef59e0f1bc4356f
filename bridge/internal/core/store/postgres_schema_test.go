package store_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// testSchemasAreEqual fails if a migration exists for only one dialect, or creates something else there.
func testSchemasAreEqual(t *testing.T, postgres *storetest.DB) {
	mysql := storetest.StartMySQL(t).NewDatabase(t)
	describe := func(d *storetest.DB) []string {
		d.Open(t)
		const tables = ` table_schema = DATABASE() AND table_name LIKE 'fairlead%' AND table_name <> 'fairlead_schema'`
		// MySQL has no boolean type, and PostgreSQL has no unsigned types.
		columns := d.QueryStrings(t, `SELECT CONCAT_WS(' ', table_name, column_name, 'nullable:', is_nullable, CASE
 WHEN data_type LIKE '%char%' THEN CONCAT('text ', character_maximum_length, ' ', `+
			d.Pick(`collation_name = 'utf8mb4_bin'`, `(collation_name = 'C')::int`)+`)
 WHEN data_type LIKE '%text' THEN 'text'
 WHEN data_type LIKE '%binary' OR data_type LIKE '%blob' OR data_type = 'bytea' THEN 'bytes' `+
			d.Pick(`WHEN column_type = 'tinyint(1)' THEN 'boolean' WHEN data_type = 'tinyint' THEN 'smallint'
 WHEN column_type LIKE '%unsigned' THEN 'bigint' WHEN data_type = 'int' THEN 'integer'`, "")+` ELSE data_type END,
 'default:', `+d.Pick(`NULLIF(REPLACE(column_default, '''', ''), 'NULL'), NULLIF(extra, '')`,
			`replace(replace(split_part(column_default, '::', 1), '''', ''), 'false', '0'),
 CASE WHEN is_identity = 'YES' THEN 'auto_increment' END`)+`) FROM information_schema.columns WHERE`+tables)
		indexes := d.QueryStrings(t, d.Pick(
			`SELECT CONCAT_WS(' ', CONCAT(table_name, '_', REPLACE(index_name, 'PRIMARY', 'pkey')), 'unique:',
 MIN(non_unique) = 0, GROUP_CONCAT(column_name ORDER BY seq_in_index SEPARATOR ', '))
 FROM information_schema.statistics WHERE`+tables+` GROUP BY table_name, index_name`,
			`SELECT CONCAT_WS(' ', indexname, 'unique:', (indexdef LIKE 'CREATE UNIQUE%')::int,
 replace(substring(indexdef FROM '\((.*)\)'), '"', ''))
 FROM (SELECT *, schemaname AS table_schema, tablename AS table_name FROM pg_indexes) i WHERE`+tables))
		version := d.QueryStrings(t, `SELECT CONCAT('version ', MAX(version_id)) FROM fairlead_schema`)
		return slices.Sorted(slices.Values(slices.Concat(columns, indexes, version)))
	}
	want := describe(mysql)
	if diff := cmp.Diff(want, describe(postgres)); diff != "" || len(want) < 200 {
		t.Errorf("add the same migration to migrations and migrations/postgres (%d items; -MySQL +PostgreSQL):\n%s",
			len(want), diff)
	}
}

// testPostgresQueryPlans checks that the queries for one account or one key read no whole table or index.
func testPostgresQueryPlans(t *testing.T, d *storetest.DB) {
	s, ctx := d.Open(t), t.Context()
	const rows, links, agent = "cats_v1_pod", "cats_v1_pod_rel", "account-7/KubernetesCoreCachingAgent[1/1]"
	const total = 20_000
	must.NoError(t, s.EnsureTables(ctx, rows, links))
	d.Exec(t, `INSERT INTO cats_v1_pod SELECT 'id-' || i, 'account-' || i % 100 || '/KubernetesCoreCachingAgent[1/1]',
 md5(i::text), repeat('x', 200), 1 FROM generate_series(1, ?::int) i`, total)
	d.Exec(t, `INSERT INTO cats_v1_pod_rel SELECT left(body_hash, 26), id, id, 'node:' || agent, 'node' FROM cats_v1_pod`)
	d.Exec(t, `INSERT INTO fairlead_operation (id, account, verb, target, mutation, "user", execution, bridge, agent,
 started, waited_ms, duration_ms, server_ms, outcome, reason)
 SELECT i, '', '', '', TRUE, '', 'X' || i || ':deploy', '', '', i, 0, 0, 0, '', '' FROM generate_series(1, ?::int) i`, total)
	d.Exec(t, "ANALYZE")
	_, _, err := s.Attach(ctx, "a", "i", 0)
	must.NoError(t, err)
	row := []store.Row{{ID: "id-7", CachingAgent: agent}}
	errorOf := func(_ any, err error) error { return err }
	for name, query := range map[string]func() error{
		"row digests":  func() error { return errorOf(s.RowDigests(ctx, rows, []string{agent})) },
		"link digests": func() error { return errorOf(s.LinkDigests(ctx, links, []string{"node:" + agent})) },
		"row entries":  func() error { return errorOf(s.RowEntries(ctx, rows, agent)) },
		"link entries": func() error { return errorOf(s.LinkEntries(ctx, links, "node:"+agent)) },
		"agents":       func() error { return errorOf(s.CachingAgents(ctx, rows, false)) },
		"link types":   func() error { return errorOf(s.LinkTargetTypes(ctx, links)) },
		"links":        func() error { return errorOf(s.LinksOfAccount(ctx, links, "node", "account-7", 500)) },
		"orphans":      func() error { return errorOf(s.RowsOfOtherCachingAgents(ctx, rows, "account-7", agent, 500)) },
		"probe": func() error {
			return errorOf(s.ProbeAccount(ctx, "absent",
				[]store.TableProbe{{Table: rows}, {Table: links, RelType: "node"}}))
		},
		"execution": func() error { return errorOf(s.Operations(ctx, store.OperationFilter{Execution: "X7", Limit: 9})) },
		"write": func() error {
			return errorOf(s.WriteCache(ctx, []store.Fence{{Account: "a", HolderInstance: "i", Epoch: 1}},
				func(map[string]bool) []store.TableChange {
					return []store.TableChange{{RowTable: rows, LinkTable: links, RowsToPut: row, RowsToDelete: row,
						LinkUUIDsToDelete: []string{strings.Repeat("0", 26)}, EvictedByClouddriver: true}}
				}))
		},
	} {
		before, err := s.RowsScanned(ctx)
		must.NoError(t, err)
		must.NoError(t, query())
		after, err := s.RowsScanned(ctx)
		must.NoError(t, err)
		if after-before > total/10 || name == "row entries" && after == before {
			t.Errorf("%s: read %d of %d rows", name, after-before, total)
		}
	}
}
