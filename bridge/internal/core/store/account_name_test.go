package store_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/limits"
	"github.com/fairlead/fairlead/internal/testing/must"
	"github.com/fairlead/fairlead/proto/cats"
)

// A rebuilt table or index gets a new ID. If all IDs stay, the migration's duration does not depend on table sizes.
func TestMigrate_WidensNamesWithoutRebuildingTables(t *testing.T) {
	d := storetest.StartMySQL(t).NewDatabase(t)
	s, err := store.Open(store.Options{DSN: d.DSN, Log: slog.New(slog.DiscardHandler)})
	must.NoError(t, err)
	defer s.Close()
	files := fstest.MapFS{}
	migrateUpTo := func(next string) {
		for _, m := range store.Migrations() {
			if m.File < next {
				files[m.File] = &fstest.MapFile{Data: m.Content}
			}
		}
		must.NoError(t, s.MigrateWithFiles(t.Context(), files))
	}
	migrateUpTo("00034")
	// This store stands in for an older bridge, whose connections stay open during the migration.
	_, err = s.PutAccount(t.Context(), "Prod_EU.1", "{}", "agent", store.AccountPreconditions{})
	must.NoError(t, err)

	catalog := "innodb_"
	if strings.Contains(d.QueryStrings(t, "SELECT VERSION()")[0], "MariaDB") {
		catalog = "innodb_sys_"
	}
	indexIDs := `SELECT CONCAT_WS(' ', t.name, t.table_id, i.name, i.index_id) FROM information_schema.` + catalog +
		`tables t JOIN information_schema.` + catalog + `indexes i USING (table_id)
 WHERE t.name LIKE CONCAT(DATABASE(), '/fairlead%') ORDER BY 1`
	const definitions = `SELECT CONCAT_WS(' ', table_name, column_name, is_nullable, column_default, collation_name,
 column_comment) FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name LIKE 'fairlead%' ORDER BY 1`
	snapshot := func() []string {
		return slices.Concat(d.QueryStrings(t, indexIDs), d.QueryStrings(t, definitions),
			d.QueryStrings(t, "SELECT CONCAT_WS(' ', name, folded, revision) FROM fairlead_account"))
	}
	before := snapshot()
	if len(d.QueryStrings(t, indexIDs)) == 0 {
		t.Fatal("the server lists no indexes")
	}
	migrateUpTo("00035")
	for _, line := range snapshot() {
		if !slices.Contains(before, line) {
			t.Errorf("the migration changed %s", line)
		}
	}
	if narrow := d.QueryStrings(t, `SELECT CONCAT(table_name, '.', column_name) FROM information_schema.columns
 WHERE table_schema = DATABASE() AND character_maximum_length = 90`); len(narrow) > 0 {
		t.Errorf("columns that were not widened: %v", narrow)
	}

	// The second name becomes longer when it is folded.
	for _, name := range []string{strings.Repeat("n", limits.AccountNameBytes), strings.Repeat("㎯", 80), "zürich"} {
		_, err := s.PutAccount(t.Context(), name, "{}", "agent", store.AccountPreconditions{})
		must.NoError(t, err)
	}
	for name, want := range map[string]string{"prod_eu.1": "Prod_EU.1", "ZURICH": "zürich", "zuerich": ""} {
		if got, err := s.FindAccountName(t.Context(), name); err != nil || got != want {
			t.Errorf("FindAccountName(%q) = %q, %v; want %q", name, got, err, want)
		}
	}
}

// Fiat compares names with Java's equalsIgnoreCase, so it would grant the permissions of one account on the other.
func TestPutAccount_RejectsNamesThatFiatTreatsAsEqual(t *testing.T) {
	s := storetest.Migrated(t).Open(t)
	_, err := s.PutAccount(t.Context(), "admin", "{}", "agent", store.AccountPreconditions{})
	must.NoError(t, err)
	_, err = s.PutAccount(t.Context(), "admın", "{}", "agent", store.AccountPreconditions{})
	if !errors.Is(err, store.ErrNameConflict) {
		t.Errorf("got %v, want a name conflict", err)
	}
	must.NoError(t, s.CreateGroup(t.Context(), store.Group{Name: "canlı", Definition: "{}"}))
	for name, want := range map[string]string{"CANLI": "canlı", "canl": ""} {
		if got, err := s.FindGroupName(t.Context(), name); err != nil || got != want {
			t.Errorf("FindGroupName(%q) = %q, %v; want %q", name, got, err, want)
		}
	}
}

func TestConflictingCachedNames_FindsShortenedNames(t *testing.T) {
	d := storetest.Migrated(t)
	s := d.Open(t)
	const applications, clusters = "cats_v1_applications", "cats_v1_clusters"
	prefix := "eks:" + strings.Repeat("n", 100)
	cached := prefix + "-prod"
	for table, id := range map[string]string{applications: "kubernetes.v2:logical:applications:web",
		clusters: "kubernetes.v2:logical:clusters:" + cats.IDPart(cached) + ":web:service web"} {
		must.NoError(t, s.EnsureTables(t.Context(), table))
		d.Exec(t, "INSERT INTO "+table+" (id, agent, body_hash, body, last_updated) VALUES (?, ?, '', '', 0)", id,
			d.Dialect().AgentName(cached, cats.Clusters, false))
	}
	for name, want := range map[string][]string{prefix + "-PRÖD": {cached}, cached: nil, prefix + "-test": nil} {
		got, err := s.ConflictingCachedNames(t.Context(), applications, clusters, name)
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
}
