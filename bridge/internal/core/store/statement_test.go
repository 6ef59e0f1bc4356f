package store_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/seed"
)

// testQueryPlans checks the query plan of every frequently run statement, on tables that are large enough to matter to
// the optimizer.
func testQueryPlans(t *testing.T, d *storetest.DB) {
	d.RequireMySQL(t, "the format of plans; testPostgresQueryPlans checks them there")
	s := d.Open(t)
	if err := s.EnsureTables(t.Context(), "cats_v1_pod", "cats_v1_pod_rel"); err != nil {
		t.Fatal(err)
	}
	for i := range 40 {
		var rows, links []string
		for j := range 50 {
			rows = append(rows, fmt.Sprintf(
				"('id-%d-%d', 'account-%d/KubernetesCoreCachingAgent[1/1]', SHA2('%d', 256), REPEAT('x', 2000), 1)", i,
				j, i, j))
			links = append(links,
				fmt.Sprintf("('%010d%016d', 'id-%d-%d', 'other', 'replicaSet:account-%d/KubernetesCoreCachingAgent[1/1]', 'replicaSet', 1)", i, j, i, j, i))
		}
		d.Exec(t, "INSERT INTO cats_v1_pod (id, agent, body_hash, body, last_updated) VALUES "+strings.Join(rows, ","))
		d.Exec(t, "INSERT INTO cats_v1_pod_rel (uuid, id, rel_id, rel_agent, rel_type, last_updated) VALUES "+
			strings.Join(links, ","))
		d.Exec(t, "INSERT INTO fairlead_fence (account, epoch, holder) VALUES (?, 1, '')", fmt.Sprintf("account-%d", i))
		d.Exec(t, "INSERT INTO fairlead_account VALUES (?, ?, '{}', '{}', '', 0, FALSE, 1)",
			fmt.Sprintf("account-%d", i), fmt.Sprintf("account-%d", i))
	}
	d.Exec(t, "ANALYZE TABLE cats_v1_pod, cats_v1_pod_rel, fairlead_fence, fairlead_account")
	// Deletions and locks must not scan a table that is small either.
	if err := s.EnsureTables(t.Context(), "cats_v1_small", "cats_v1_small_rel"); err != nil {
		t.Fatal(err)
	}
	d.Exec(t, "INSERT INTO cats_v1_small SELECT * FROM cats_v1_pod WHERE id LIKE 'id-7-1%'")
	d.Exec(t, "INSERT INTO cats_v1_small_rel SELECT * FROM cats_v1_pod_rel WHERE id LIKE 'id-7-1%'")
	d.Exec(t, "ANALYZE TABLE cats_v1_small, cats_v1_small_rel")
	for _, p := range store.PlanCases() {
		t.Run(p.Name, func(t *testing.T) { checkPlan(t, d, p) })
		if strings.HasPrefix(p.Name, "delete") || strings.HasPrefix(p.Name, "lock") {
			p.SQL, p.Table = strings.ReplaceAll(p.SQL, "cats_v1_pod", "cats_v1_small"), "a small table"
			t.Run(p.Name+" of a small table", func(t *testing.T) { checkPlan(t, d, p) })
		}
	}
}

func checkPlan(t *testing.T, d *storetest.DB, p store.PlanCase) {
	rows, err := d.SQL.QueryContext(t.Context(), "EXPLAIN FORMAT=TRADITIONAL "+p.SQL, p.Args...)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	if err != nil {
		t.Fatal(err)
	}
	var plan []string
	for rows.Next() {
		values := make([]*string, len(columns))
		dest := make([]any, len(columns))
		for i := range values {
			dest[i] = &values[i]
		}
		if err := rows.Scan(dest...); err != nil {
			t.Fatal(err)
		}
		var step []string
		for i, c := range columns {
			if values[i] != nil {
				step = append(step, c+"="+*values[i])
			}
		}
		// A full scan of the statement's own derived table is expected.
		if !strings.Contains(strings.Join(step, " "), "table=<derived") && slices.Contains(step, "type=ALL") {
			t.Errorf("on %s: reads the whole table: %v", p.Table, step)
		}
		plan = append(plan, step...)
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(plan, "key="+p.Index) {
		t.Errorf("on %s: wants index %s, plan is %v", p.Table, p.Index, plan)
	}
	if (strings.HasPrefix(p.Name, "delete") || strings.HasPrefix(p.Name, "lock")) &&
		!slices.Contains(plan, "type=eq_ref") {
		t.Errorf("on %s: does not look keys up, plan is %v", p.Table, plan)
	}
	if covering := strings.Contains(strings.Join(plan, " "), "Using index"); p.Covering && !covering {
		t.Errorf("on %s: want a covering index, plan is %v", p.Table, plan)
	}
}

// testQueryPlansWithOtherCollation repeats testQueryPlans with a collation other than utf8mb4_unicode_ci, as MySQL 8
// uses by default.
func testQueryPlansWithOtherCollation(t *testing.T, d *storetest.DB) {
	d.RequireMySQL(t, "collations")
	for _, template := range []string{"cats_v1_resource_template", "cats_v1_rel_template"} {
		d.Exec(t, "ALTER TABLE "+template+" CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_unicode_520_ci")
	}
	testQueryPlans(t, d)
}

// testCollationOrder compares the order in which rows are written with the server's order.
func testCollationOrder(t *testing.T, d *storetest.DB) {
	d.RequireMySQL(t, "collations")
	checkSortOrder(t, d, "utf8mb4_unicode_ci", func(rune) bool { return true })
	// Later Unicode versions differ only in characters that do not occur in names.
	newerCollation := "utf8mb4_0900_ai_ci"
	if d.IsMariaDB {
		newerCollation = "utf8mb4_uca1400_ai_ci"
	}
	for _, collation := range []string{"utf8mb4_unicode_520_ci", newerCollation} {
		checkSortOrder(t, d, collation, func(c rune) bool { return c < 0x80 && c != '`' && c != '^' })
	}
}

func checkSortOrder(t *testing.T, d *storetest.DB, collation string, includeRune func(rune) bool) {
	d.Exec(t, "DROP TABLE IF EXISTS ids")
	d.Exec(t, "CREATE TABLE ids LIKE cats_v1_resource_template")
	d.Exec(t, "ALTER TABLE ids CONVERT TO CHARACTER SET utf8mb4 COLLATE "+collation)
	random := seed.Rand(t)
	var rows []store.Row
	for i := range 2000 {
		var id strings.Builder
		for range 1 + random.IntN(6) {
			// Use mostly characters from names, plus other ASCII and accented letters.
			switch random.IntN(8) {
			case 0:
				id.WriteByte(byte(' ' + random.IntN(95)))
			case 1:
				id.WriteRune([]rune("éÜßÉñ")[random.IntN(5)])
			default:
				id.WriteByte("aAbBz019-_.:;"[random.IntN(13)])
			}
		}
		if strings.ContainsFunc(id.String(), func(c rune) bool { return !includeRune(c) }) {
			continue
		}
		row := store.Row{ID: id.String() + "/" + strconv.Itoa(i%7), CachingAgent: []string{"a-b/K[1/1]", "aB/K[1/1]",
			"a.b/K[1/2]"}[i%3]}
		rows = append(rows, row)
		d.Exec(t, "INSERT INTO ids (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '', 1) ON DUPLICATE KEY UPDATE body = ''", row.ID, row.CachingAgent)
	}
	positions := map[string]int{}
	for i, id := range d.QueryStrings(t, "SELECT CONCAT(id, '\n', agent) FROM ids ORDER BY ids.id, ids.agent") {
		positions[id] = i
	}
	store.SortRows(rows)
	lastPosition, lastID := -1, ""
	for _, r := range rows {
		// Skip rows that the server treated as duplicates.
		if next, ok := positions[r.ID+"\n"+r.CachingAgent]; ok {
			if next < lastPosition {
				t.Fatalf("%s: %q comes before %q, which it should follow", collation, r.ID, lastID)
			}
			lastPosition, lastID = next, r.ID
		}
	}
}
