package store_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func testAuditSearchIgnoresCase(t *testing.T, d *storetest.DB) {
	s := d.Open(t)
	for _, actor := range []string{"Émile", "emile", "ИВАН_1", "ИВАН-1", "İpek", "GROẞ"} {
		d.Exec(t, `INSERT INTO fairlead_audit (at, actor, role, remote, bridge, action, target, detail, outcome)
 VALUES (1, ?, '', '', '', '', '', '', 'ok')`, actor)
	}
	for search, want := range map[string]string{"Émile": "Émile", "éMI": "Émile", "EMILE": "emile", "иван_": "ИВАН_1",
		"İpek": "İpek", "GROẞ": "GROẞ"} {
		found, err := s.AuditEntries(t.Context(), store.AuditFilter{Search: store.AuditSearch{Actor: search}, Limit: 9})
		must.NoError(t, err)
		if len(found) != 1 || found[0].Actor != want {
			t.Errorf("search for %s: got %+v, want only %s", search, found, want)
		}
	}
}
