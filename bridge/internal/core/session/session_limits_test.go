package session_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
)

func TestSession_EnforcesIdentityAndTotalLimits(t *testing.T) {
	t.Parallel()
	w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{}, func(cfg *session.Config) {
		cfg.MaxSessions, cfg.MaxSessionsPerIdentity = 3, 2
	})
	expectRejected := func(token, key string) {
		t.Helper()
		a := w.open("Bearer " + token)
		a.listen()
		_ = a.send(helloFrame("rejected", nil, "z")) // The stream may already have ended.
		if err := a.awaitEnd(); status.Code(err) != codes.ResourceExhausted ||
			!strings.Contains(err.Error(), key) {
			t.Errorf("%v, want a refusal that names %s", err, key)
		}
	}
	first := w.connect("first", "a")
	first.awaitAttached("a")
	w.connect("second", "b").awaitAttached("b")
	expectRejected(w.token, "agents.maximumSessionsPerIdentity")

	_, other, err := w.tokens.Create(t.Context(), []string{"*"}, 0, "test")
	if err != nil {
		t.Fatal(err)
	}
	third := w.open("Bearer " + other)
	third.listen()
	third.mustSend(helloFrame("third", nil, "c"))
	third.awaitAttached("c")
	expectRejected(other, "agents.maximumSessions")

	first.disconnect()
	w.waitFor("a session has ended", func() bool { return len(w.service.Sessions()) == 2 })
	expectRejected(other, "agents.maximumSessions") // The room is reserved for the agent of "a".
	w.connect("next", "a").awaitAttached("a")
}
