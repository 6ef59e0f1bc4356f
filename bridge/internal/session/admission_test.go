package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/cache"
	"github.com/fairlead/fairlead/bridge/internal/capacity"
	"github.com/fairlead/fairlead/bridge/internal/session"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/bridge/internal/store/storetest"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/testing/must"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

func TestAdmission_FullBridgeKeepsItsAgentsAndRejectsOthers(t *testing.T) {
	t.Parallel()
	w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{}, func(cfg *session.Config) {
		cfg.MemoryLimitBytes = 1 // A single agent always fits.
	})
	expectRejected := func(want string) {
		t.Helper()
		a := w.openAuthenticated()
		a.mustSend(helloFrame("newcomer", nil, "z"))
		if reason := a.awaitClose(linkv1.Close_CODE_RETRY); !strings.Contains(reason, want) {
			t.Errorf("rejected with %q, want %q", reason, want)
		}
	}
	isExhausted := func() bool {
		findings := w.service.CapacityFindings()
		return len(findings) == 1 && findings[0].Code == reasoncode.CapacityExceeded
	}

	old := w.connect("old", "a")
	old.awaitAttached("a")
	expectRejected("No other bridge has room")
	if !isExhausted() || w.registry.Has("z") {
		t.Errorf("findings: %v; the rejected account exists: %t", w.service.CapacityFindings(), w.registry.Has("z"))
	}

	replacement := w.connect("replacement", "a")
	old.disconnect()
	replacement.disconnect()
	w.waitFor("both sessions have ended", func() bool { return len(w.service.Sessions()) == 0 })
	expectRejected("bridge b is full")
	w.connect("replacement", "a")

	report := capacity.Report{Open: capacity.Load{Sessions: 1}}
	other := store.Bridge{Name: "c", Version: "1", CapacityJSON: report.Encode("1")}
	w.waitFor("the other bridge's room counts", func() bool {
		must.NoError(t, w.store.RecordBridgeHeartbeat(t.Context(), other))
		w.service.RefreshCapacity(time.Now())
		return !isExhausted()
	})
	expectRejected("Another bridge has room")
}
