package session_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/cache"
	"github.com/fairlead/fairlead/bridge/internal/core/session"
	"github.com/fairlead/fairlead/bridge/internal/core/session/capacity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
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
		findings := w.service.Admission.Findings()
		return len(findings) == 1 && findings[0].Code == reasoncode.CapacityExceeded
	}

	old := w.connect("old", "a")
	old.awaitAttached("a")
	expectRejected("No other bridge has room")
	if !isExhausted() || w.registry.Has("z") {
		t.Errorf("findings: %v; the rejected account exists: %t", w.service.Admission.Findings(), w.registry.Has("z"))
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

func declarationFrame(names ...string) *linkv1.SessionUp {
	declared := &linkv1.Accounts{Accounts: helloFrame("", nil, names...).GetHello().GetAccounts()}
	return &linkv1.SessionUp{Frame: &linkv1.SessionUp_Accounts{Accounts: declared}}
}

func TestAdmission_ChecksAccountsThatFollowHello(t *testing.T) {
	t.Parallel()
	w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{}, func(cfg *session.Config) {
		cfg.MemoryLimitBytes = 2 << 20
	})
	w.connect("small", "a")
	var names []string
	for i := range 500 {
		names = append(names, "large-"+strconv.Itoa(i))
	}

	hello := helloFrame("large", nil)
	hello.GetHello().AccountsFollow = true
	large := w.openAuthenticated()
	large.mustSend(hello)
	w.waitFor("the Hello is admitted", func() bool { return w.service.Admission.Capacity().Open.Sessions == 2 })
	large.mustSend(declarationFrame(names...))
	if reason := large.awaitClose(linkv1.Close_CODE_RETRY); !strings.Contains(reason, "is full") {
		t.Errorf("rejected with %q", reason)
	}
}

func TestAdmission_KeepsRoomForAccountsThatFollowHello(t *testing.T) {
	t.Parallel()
	for name, resumed := range map[string][]string{
		"no account was attached":            nil,
		"the first account was not attached": {"c"},
		"an account was removed":             {"b", "c", "d"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newFixtureWith(t, storetest.Migrated(t), "b", cache.Options{}, func(cfg *session.Config) {
				cfg.MemoryLimitBytes = 1
			})
			old := w.connect("large", "b", "c")
			old.awaitAttached("b")
			old.disconnect()
			w.waitFor("the room is reserved", func() bool {
				return w.service.Admission.Capacity().Reserved.Sessions == 1
			})

			hello := helloFrame("large", nil)
			hello.GetHello().AccountsFollow = true
			for _, account := range resumed {
				hello.GetHello().Resumes = append(hello.GetHello().Resumes, &linkv1.Resume{Account: account, Epoch: 1})
			}
			returning := w.openAuthenticated()
			returning.mustSend(hello)
			returning.mustSend(declarationFrame("b", "c"))
			returning.awaitAttached("b")
		})
	}
}

func TestFirstSync_DoesNotBlockOtherActions(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	resume := w.service.PauseFirstSyncs()
	a := w.connect("new", "a", "b", "c", "d", "e")
	a.mustSend(declarationFrame("a", "b", "c", "d", "e", "f"))
	w.waitFor("the added account is registered", func() bool { return w.registry.Has("f") })

	resume()
	a.awaitAttached("a")
}

func TestFirstSync_DoesNotDelayRestartedAgent(t *testing.T) {
	t.Parallel()
	w := newFixture(t, storetest.Migrated(t), "b", cache.Options{})
	old := w.connect("old", "a")
	old.awaitAttached("a")
	old.disconnect()
	w.waitFor("the account is cached and has no agent", func() bool {
		return len(w.service.Sessions()) == 0 && w.service.KnownEpoch("a") > 0
	})

	defer w.service.PauseFirstSyncs()()
	w.connect("restarted", "a").awaitAttached("a")
}
