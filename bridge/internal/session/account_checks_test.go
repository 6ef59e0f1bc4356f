package session_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAccessReport_FollowsAttachedReplica(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	awaitFailure := func(want string) {
		t.Helper()
		w.waitFor("the report "+want, func() bool {
			account, _ := w.registry.Get("a")
			return account.Facts.GetAccess().GetFailure() == want
		})
	}
	report := func(a *fakeAgent, failure string) {
		t.Helper()
		a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "a",
			Namespaces: []string{"shop"}, Access: &linkv1.AccessReport{Failure: failure}}}})
		awaitFailure(failure)
	}
	holder := w.connect("holder", "a")
	holder.awaitAttached("a")
	standby := w.connect("standby", "a")
	standby.awaitStandby("a")

	report(standby, "of the standby")
	report(holder, "of the holder")
	holder.disconnect()
	awaitFailure("of the standby")
}
