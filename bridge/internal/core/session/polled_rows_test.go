package session_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/builtin"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// A poll with several threads overwrites none of the agent's rows, so no comparison reveals it.
func TestHandover_DeletesRowsOfLastPollBeforePeriodicCheck(t *testing.T) {
	t.Parallel()
	const account = "a0"
	d := storetest.Migrated(t)
	w := startLossBridge(t, d, "b", smallFleet, cache.Options{})
	fleet := joinAccounts(w, "a", 1)
	must.NoError(t, w.store.AddReservations(t.Context(), []store.ReservationKey{{Name: account}},
		builtin.ReasonMigrated))
	report := builtin.Report{Accounts: []builtin.Account{{Name: account, Provider: "kubernetes"}}}
	_, err := w.registry.BuiltIn().Record(t.Context(), "clouddriver", report, nil)
	must.NoError(t, err)
	poll := func() { insertPolledRow(t, d, account, "KubernetesCoreCachingAgent[1/2]", "pod", "polled") }
	isDeleted := func() bool { return d.CountRows(t, "cats_v1_pod", "id LIKE '%:polled'") == 0 }

	// With the reservation, the next full attach counts as a handover.
	agent := fleet.agents[0]
	epoch, _, err := w.store.Attach(t.Context(), account, "another process", 0)
	must.NoError(t, err)
	poll()
	agent.put(newWorkload("web", 4)...)
	w.waitFor("the agent attaches again", func() bool { return agent.lastEpoch() > epoch })
	w.waitFor("the row of an earlier poll is deleted", isDeleted)
	fleet.waitForRepair("after the handover")

	// The deletion that follows the agent's first sync could still catch the first poll.
	for range 2 {
		poll()
		w.waitFor("the row of the last poll is deleted", isDeleted)
	}
	fleet.waitForRepair("after the last poll")
}
