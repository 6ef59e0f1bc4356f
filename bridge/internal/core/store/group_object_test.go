package store_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// insertGroupObjects inserts "secret/n/0000" and so on, oldest first. Every seven objects share a timestamp.
func insertGroupObjects(t *testing.T, d *storetest.DB, group string, count int) {
	t.Helper()
	start := time.Now().Add(-time.Minute).UnixMilli()
	rows := make([]string, count)
	for i := range rows {
		rows[i] = fmt.Sprintf("('%s', 'secret/n/%04d', 'old', 0, '', %d)", group, i, start+int64(i/7))
	}
	d.Exec(t, "INSERT INTO fairlead_group_object (grp, object, sealed, stale, user, told) VALUES "+
		strings.Join(rows, ","))
}

func testGroupObjectsBoundedByCount(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	insertGroupObjects(t, d, "large", 1250)
	insertGroupObjects(t, d, "full", 1000)
	newest, err := s.GroupObjects(t.Context(), "large", 1000)
	must.NoError(t, err)

	must.NoError(t, s.PruneGroupObjects(t.Context(), 24*time.Hour, 100))
	kept, err := s.GroupObjects(t.Context(), "large", 2000)
	must.NoError(t, err)
	if len(kept) != len(newest) {
		t.Fatalf("kept %d objects, want %d", len(kept), len(newest))
	}
	for i := range kept {
		if kept[i].Object != newest[i].Object {
			t.Fatalf("kept %s, want %s", kept[i].Object, newest[i].Object)
		}
	}
	if n := d.CountRows(t, "fairlead_group_object", "grp = 'full'"); n != 1000 {
		t.Errorf("the group at the limit has %d objects, want 1000", n)
	}
}

func testGroupObjectReplacedByKey(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	const objects = 4000
	insertGroupObjects(t, d, "shops", objects)
	if d.IsPostgres { // Until autovacuum has done this, both indexes on grp look equally good.
		d.Exec(t, "ANALYZE fairlead_group_object")
	}
	before, err := s.RowsScanned(t.Context())
	must.NoError(t, err)

	const name = store.GroupObjectSecretPrefix + "shops/secret/n/0010"
	if replaced, err := s.ReplaceSecret(t.Context(), name, []byte("old"), []byte("new")); !replaced || err != nil {
		t.Errorf("got %t, %v, want the row to be replaced", replaced, err)
	}
	after, err := s.RowsScanned(t.Context())
	must.NoError(t, err)
	if after-before > objects/2 { // Reading the counters also scans some rows.
		t.Errorf("scanned %d rows to replace one", after-before)
	}
}

func testGroupObjectsStreamed(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	insertGroupObjects(t, d, "a", 510)
	insertGroupObjects(t, d, "b", 20)
	visits := map[string]int{}
	must.NoError(t, s.ForEachEncryptedValue(t.Context(), func(name string, encrypted []byte) error {
		if len(visits) == 0 {
			// The iteration sees these changes only if it did not load all manifests in advance.
			d.Exec(t, "UPDATE fairlead_group_object SET sealed = 'new'")
			d.Exec(t, "DELETE FROM fairlead_group_object WHERE grp = 'a' AND object = 'secret/n/0001'")
		} else if string(encrypted) != "new" {
			return fmt.Errorf("%s was loaded in advance", name)
		}
		if visits[name]++; visits[name] > 1 {
			return fmt.Errorf("%s was visited twice", name)
		}
		return nil
	}))
	if len(visits) != 529 {
		t.Errorf("visited %d objects, want 529", len(visits))
	}
}

func testStableGroupObjectsAreKept(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	must.NoError(t, s.CreateGroup(t.Context(), store.Group{Name: "shops", Definition: "{}"}))
	must.NoError(t, s.CreateGroup(t.Context(), store.Group{Name: "busy", Definition: "{}"}))
	now := time.Now().UnixMilli()
	rows := []string{
		"('shops', 'deployment/n/web', '', 0, '', 1)", "('shops', 'secret/n/a-v001', '', 0, '', 2)",
		"('shops', 'secret/n/a-v000', '', 0, '', 3)", "('removed', 'deployment/n/web', '', 0, '', 1)",
		fmt.Sprintf("('busy', 'deployment/n/web', '', 0, '', %d)", now-1),
	}
	for i := range int64(store.MaxGroupObjects) {
		rows = append(rows, fmt.Sprintf("('busy', 'secret/n/a-v%03d', '', 0, '', %d)", i, now+i))
	}
	d.Exec(t, "INSERT INTO fairlead_group_object (grp, object, sealed, stale, user, told) VALUES "+
		strings.Join(rows, ","))
	d.Exec(t, "INSERT INTO fairlead_group_object (grp, object, sealed, stale, user, told) VALUES "+
		"('configured', 'deployment/n/web', '', 0, '', 1)")
	must.NoError(t, s.PruneGroupObjects(t.Context(), time.Hour, 1000, "configured"))
	for condition, want := range map[string]int{
		"grp = 'configured'": 1,
		"grp = 'shops'":      2, "grp = 'shops' AND object = 'secret/n/a-v001'": 0, "grp = 'removed'": 0,
		"grp = 'busy'": 900, "grp = 'busy' AND object IN ('deployment/n/web', 'secret/n/a-v999')": 2,
	} {
		if n := d.CountRows(t, "fairlead_group_object", condition); n != want {
			t.Errorf("%s: got %d rows, want %d", condition, n, want)
		}
	}
}
