package session_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestAttach_AboveFenceCompletesRepair(t *testing.T) {
	t.Parallel()
	d := storetest.Migrated(t)
	d.Exec(t, "INSERT INTO fairlead_fence (account, epoch, holder) VALUES ('a0', 5, '')")
	f := joinAccounts(startLossBridge(t, d, "before", 0, cache.Options{}), "a", 1)
	agent := f.agents[0]
	agent.bridge.Store(nil)
	f.service.Drain(t.Context(), "drill")

	// This database has not seen the agent's last attach, as if that had been on a copy.
	d.Exec(t, "UPDATE fairlead_fence SET epoch = 5")
	agent.put(newWorkload("new", 2)...)
	after := startLossBridge(t, d, "after", 0, cache.Options{})
	after.expectRepair("the return", func() { agent.bridge.Store(after) }, agent)

	lost, err := after.store.AccountsWithLostRows(t.Context())
	must.NoError(t, err)
	if len(lost) > 0 {
		t.Errorf("got the pending accounts %v after the repair", lost)
	}
}
