package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts"
	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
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

func TestShortSession_CountsOnlyIfBridgeDidNotCauseIt(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		maxSessionAge    time.Duration
		isClosedByBridge bool
	}{
		"closed by the bridge": {isClosedByBridge: true},
		"low maximum age":      {maxSessionAge: 89 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{}, func(cfg *session.Config) {
				cfg.MaxSessionAge = c.maxSessionAge
			})
			shortSessions := func(name string) *linkv1.ShortSessions {
				account, _ := w.registry.Get(name)
				return account.Facts.GetShortSessions()
			}
			a := w.connect("i", "a", "control")
			for _, account := range []string{"a", "control"} {
				a.awaitAttached(account)
				a.mustSend(&linkv1.SessionUp{Frame: &linkv1.SessionUp_Facts{
					Facts: &linkv1.Facts{Account: account, Namespaces: []string{"shop"}}}})
				w.waitFor("the cluster info is stored", func() bool {
					stored, _ := w.registry.Get(account)
					return len(stored.Facts.GetNamespaces()) > 0
				})
			}

			if c.isClosedByBridge {
				_, err := w.directory.Disconnect(t.Context(), "agent-i")
				must.NoError(t, err)
				a.awaitClose(linkv1.Close_CODE_RETRY)
			}
			a.disconnect()
			w.waitFor("the session ends", func() bool { return len(w.directory.LocalSessions("a")) == 0 })

			// The registry writes this later observation no earlier than an observation of the session above.
			endedAt := time.Now().Add(time.Second)
			w.registry.ObserveSessionEnd(accounts.EndedSession{Accounts: []string{"control"}, StartedAt: endedAt,
				EndedAt: endedAt})
			w.waitFor("the later observation is stored", func() bool {
				return shortSessions("control").GetLastEndedAtMs() == endedAt.UnixMilli()
			})
			if got := shortSessions("a"); got != nil {
				t.Errorf("the session counts toward a crash loop: %v", got)
			}
		})
	}
}

func TestRejection_IsUpdatedWhenItsReasonChanges(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	enrollAgent := func() func() *fakeAgent {
		key, chain := w.enroll(t, w.token)
		return func() *fakeAgent { return w.openWithProof(t, key, chain) }
	}
	openAsOwner, openAsOther := enrollAgent(), enrollAgent()
	w.openAuthenticated = openAsOwner
	owner := w.connect("owner", sharedTokenAccount)
	owner.awaitAttached(sharedTokenAccount)

	w.openAuthenticated = openAsOther
	rejected := w.connect("other", sharedTokenAccount)
	awaitRejectionNaming := func(agent string) {
		t.Helper()
		rejected.awaitFrame("a rejection that names "+agent, func(f *linkv1.SessionDown) bool {
			return strings.Contains(f.GetVerdict().GetReason(), agent)
		})
	}
	awaitRejectionNaming("agent-owner")

	w.openAuthenticated = openAsOwner
	owner.disconnect()
	w.connect("renamed", sharedTokenAccount).awaitAttached(sharedTokenAccount)
	awaitRejectionNaming("agent-renamed")
}
