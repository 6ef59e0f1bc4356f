package session_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func testListFailuresFollowAttachedReplica(t *testing.T, d *storetest.DB) {
	w := newFixture(t, d, "b", cache.Options{})
	holder := w.connect("holder", "a")
	holder.awaitAttached("a")
	standby := w.connect("standby", "a")
	standby.awaitStandby("a")
	awaitFacts := func(what, version, problem string, failures int) {
		t.Helper()
		w.waitFor(what, func() bool {
			a, _ := w.registry.Get("a")
			return a.Facts.GetServerVersion() == version && a.Facts.GetProblem() == problem &&
				len(a.Facts.GetListFailures()) == failures && len(a.Facts.GetCacheProblems()) == failures
		})
	}
	holder.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "a",
		Namespaces: []string{"shop"}, ServerVersion: "v1", Problem: "cannot cache pod",
		CacheProblems: []*linkv1.CacheProblem{{ReasonCode: "ResourcesOmitted"}},
		ListFailures:  []*linkv1.ListFailure{{Type: "pod"}}}}})
	awaitFacts("the failure is stored", "v1", "cannot cache pod", 1)
	standby.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{Facts: &linkv1.Facts{Account: "a",
		Namespaces: []string{"shop"}, ServerVersion: "v2"}}})
	awaitFacts("the failure outlives the standby's report", "v2", "cannot cache pod", 1)
	holder.disconnect()
	standby.awaitAttached("a")
	awaitFacts("the failure ends with the replica that had it", "v2", "", 0)
}
