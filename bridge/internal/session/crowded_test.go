package session_test

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/session"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
)

func TestAnIdentityWithTooManySessionsLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	w := newWorldWith(t, storetest.Start(t).Database(t), "b", cache.Options{}, func(cfg *session.Config) {
		cfg.MaxSessions, cfg.MaxSessionsPerIdentity = 3, 2
	})
	refused := func(token, key string) {
		t.Helper()
		a := w.open("Bearer " + token)
		a.listen()
		if err := a.over(); status.Code(err) != codes.ResourceExhausted ||
			!strings.Contains(err.Error(), "raise "+key) {
			t.Errorf("%v, want a refusal that names %s", err, key)
		}
	}
	first := w.connect("first", "a")
	first.attached("a")
	w.connect("second", "b").attached("b")
	refused(w.token, "agents.maximumSessionsOfIdentity")

	_, other, err := w.tokens.Create(t.Context(), []string{"*"}, 0, "test")
	if err != nil {
		t.Fatal(err)
	}
	own := w.open("Bearer " + other)
	own.listen()
	own.say(hello("third", nil, "c"))
	own.attached("c")
	refused(other, "agents.maximumSessions")

	first.cut()
	w.until("a session has ended", func() bool { return len(w.service.Sessions()) == 2 })
	w.connect("next", "d").attached("d")
}
