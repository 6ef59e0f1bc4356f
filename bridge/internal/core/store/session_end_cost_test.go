package store_test

import (
	"fmt"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// Statistics from a small table make the index of a bridge's sessions look selective.
func TestSessionQueries_ScanNoOtherSessions(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	s := d.Open(t)
	ctx := t.Context()
	must.NoError(t, s.RecordBridgeHeartbeat(ctx, store.Bridge{Name: "only"}))

	const sessions, maxRows = 2000, 100
	agents := make([]store.Agent, sessions)
	for n := range agents {
		agents[n] = store.Agent{SessionID: fmt.Sprint(n), BridgeName: fmt.Sprint(n), Accounts: []string{fmt.Sprint(n)}}
	}
	must.NoError(t, s.PutAgents(ctx, agents))
	d.Exec(t, `INSERT INTO fairlead_account SELECT account, account, '{}', '{}', '', 0, FALSE, 1 FROM fairlead_session`)
	d.Exec(t, d.Pick("ALTER TABLE fairlead_session STATS_AUTO_RECALC = 0", "SELECT 1"))
	d.Exec(t, d.Pick("ANALYZE TABLE fairlead_session, fairlead_account", "SELECT 1"))
	d.Exec(t, "UPDATE fairlead_session SET bridge = 'only'")
	d.Exec(t, d.Pick("SELECT 1", "ANALYZE"))

	before, err := s.RowsScanned(ctx)
	must.NoError(t, err)
	_, err = s.AgentsForAccounts(ctx, []string{"1", "2", "3"})
	must.NoError(t, err)
	must.NoError(t, s.ReplaceAgents(ctx, []string{"1", "2", "3"}, nil))
	after, err := s.RowsScanned(ctx)
	must.NoError(t, err)
	if after-before > maxRows {
		t.Errorf("scanned %d rows, want at most %d", after-before, maxRows)
	}
}
