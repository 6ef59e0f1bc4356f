package rejected_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/fairlead/fairlead/bridge/internal/core/accounts/rejected"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// startTracker runs a Tracker for a bridge until the test ends or stop is called.
func startTracker(t *testing.T, s *store.Store, bridge string) (a *rejected.Tracker, stop func()) {
	t.Helper()
	if err := s.RegisterBridge(t.Context(), store.Bridge{Name: bridge}); err != nil {
		t.Fatal(err)
	}
	a = rejected.New(s, bridge, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() { _ = a.Run(ctx) })
	stop = func() { cancel(); running.Wait() }
	t.Cleanup(stop)
	return a, stop
}

func TestTracker_DropsDeadBridgeAndKeepsStartTime(t *testing.T) {
	d := storetest.Migrated(t)
	s := d.Open(t)
	one, kill := startTracker(t, s, "one")
	two, _ := startTracker(t, s, "two")
	one.SetRejections("s1", "token a", "agent-1", []rejected.Account{{Name: "prod", Reason: "why"}})
	must.Eventually(t, time.Minute, "the other bridge lists the rejection", func() bool { return len(two.List()) == 1 })
	since := two.List()[0].Since

	kill()
	d.Exec(t, "UPDATE fairlead_bridge SET heartbeat = heartbeat - 60000 WHERE name = 'one'")
	must.Eventually(t, time.Minute, "the dead bridge's rejection is dropped", func() bool {
		return len(two.List()) == 0 && d.CountRows(t, "fairlead_refused", "TRUE") == 0
	})
	two.SetRejections("s2", "token a", "agent-1", []rejected.Account{{Name: "prod", Reason: "why"}})
	must.Eventually(t, time.Minute, "the agent's new bridge lists the rejection", func() bool { return len(two.List()) == 1 })
	if current := two.List()[0]; !current.Since.Equal(since) || current.Bridge != "two" {
		t.Errorf("got %+v, want start time %s", current, since)
	}
	two.OnSessionClosed("s2")
	must.Eventually(t, time.Minute, "no rejections are left", func() bool { return len(two.List()) == 0 })
}

func TestTracker_SharesEveryWaitingAccount(t *testing.T) {
	s := storetest.Migrated(t).Open(t)
	one, _ := startTracker(t, s, "one")
	two, _ := startTracker(t, s, "two")
	blockers := []string{"access", "namespaces"}
	var declared []rejected.Account
	for i := range 150 {
		declared = append(declared,
			rejected.Account{Name: fmt.Sprint("prod-", i), Reason: "why", IsWaiting: true, Blockers: blockers},
			rejected.Account{Name: fmt.Sprint("typo-", i), Reason: "why"})
	}
	one.SetRejections("s1", "token a", "agent-1", declared)
	must.Eventually(t, time.Minute, "the other bridge lists 150 waiting and 100 rejected accounts",
		func() bool { return len(two.List()) == 250 })

	for _, a := range two.List() {
		isWaiting := strings.HasPrefix(a.Name, "prod-")
		if a.IsWaiting != isWaiting || slices.Equal(a.Blockers, blockers) != isWaiting {
			t.Errorf("got %+v", a)
		}
	}
}
