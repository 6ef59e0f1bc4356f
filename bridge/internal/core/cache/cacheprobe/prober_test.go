package cacheprobe

import (
	"slices"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

const markerTable = "cats_v1_prod_fairleadmarker"

func mustWrite(t *testing.T, p *Prober) {
	t.Helper()
	types, err := p.writeMarker(t.Context())
	must.NoError(t, err)
	p.recordWrite(types, nil)
}

func TestProber_KeepsOneMarkerAndReplacesALostOne(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	p := New(Options{Store: d.Open(t), TableNamespace: "prod"})
	for range 13 {
		mustWrite(t, p)
	}
	bodies := d.QueryStrings(t, "SELECT body FROM "+markerTable)
	if len(bodies) != 1 || !strings.Contains(bodies[0], `"sequence":13`) {
		t.Errorf("got the markers %q", bodies)
	}

	for _, damage := range []string{
		"TRUNCATE " + markerTable,
		"DROP TABLE " + markerTable,
		"DROP TABLE " + markerTable + "_rel",
		"UPDATE " + markerTable + " SET id = 'stopped', agent = 'stopped', last_updated = 1",
	} {
		d.Exec(t, damage)
		mustWrite(t, p)
		ids := d.QueryStrings(t, "SELECT id FROM "+markerTable+" UNION ALL SELECT id FROM "+markerTable+"_rel")
		if !slices.Equal(ids, []string{p.Probe().GetRowId()}) {
			t.Errorf("after %s: got the rows %q", damage, ids)
		}
	}
}

func TestProber_NamesExistingTablesAndOwnsOnlyItsOwn(t *testing.T) {
	t.Parallel()
	s := storetest.Migrated(t).Open(t)
	p := New(Options{Store: s, TableNamespace: "prod"})
	rows, links := p.tables("replicaSet")
	must.NoError(t, s.EnsureTables(t.Context(), rows, links, "cats_v1_pod", "cats_v1_pod_rel"))
	mustWrite(t, p)

	if got := p.Probe().GetTableTypes(); !slices.Equal(got, []string{"replicaSet", string(store.MarkerType)}) {
		t.Errorf("got the types %q", got)
	}
	checked, _, err := s.CacheTables(t.Context())
	must.NoError(t, err)
	if slices.Contains(checked, markerTable) {
		t.Errorf("cache checks would read the markers: %q", checked)
	}
	owned, err := s.FairleadTables(t.Context())
	must.NoError(t, err)
	if !slices.Contains(owned, markerTable) || slices.Contains(owned, rows) {
		t.Errorf("an uninstall would drop %q", owned)
	}
}
