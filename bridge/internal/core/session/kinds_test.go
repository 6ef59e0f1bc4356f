package session_test

import (
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestKinds_StayPendingUntilLive(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	a := w.connect("agent", "a")
	epoch := a.awaitAttached("a").GetEpoch()
	report := func(pending ...string) {
		a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_SyncProgress{
			SyncProgress: &linkv1.SyncProgress{Account: "a", Epoch: epoch, PendingTypes: pending}}})
	}
	expectPending := func(step string, want ...string) {
		t.Helper()
		w.waitFor(step, func() bool {
			_, pending := w.service.KindStatus("a")
			account, _ := w.registry.Get("a")
			stored := account.Facts.GetPendingKinds()
			return slices.Equal(pending, want) && stored != nil && slices.Equal(stored.GetTypes(), want)
		})
	}

	expectPending("an agent without reports is listing", "applications", "clusters")
	a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Compared{Compared: &linkv1.Compared{Account: "a",
		Epoch: epoch, Agreed: []*linkv1.Group{{Type: "applications"}, {Type: "clusters"}, {Type: "pod"}}}}})
	expectPending("an agent without reports has listed all built-in kinds")

	report("Widget.example.com", "pod")
	expectPending("the agent lists two kinds", "Widget.example.com", "pod")
	if live, _ := w.service.KindStatus("a"); slices.Contains(live, "pod") {
		t.Error("a kind that is being listed is live")
	}
	report()
	expectPending("the lists are complete")

	for _, list := range [][]*linkv1.Account{nil, {{Name: "a"}}} {
		a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: &linkv1.Accounts{Accounts: list}}})
	}
	expectPending("the account restarts with other settings", "applications", "clusters")
}
