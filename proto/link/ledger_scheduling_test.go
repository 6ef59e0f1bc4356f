package link

import (
	"strconv"
	"strings"
	"testing"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// newMultiAccountAgent returns an agent with three accounts, and a function that submits n operations to an account.
func newMultiAccountAgent(t *testing.T, cfg LedgerConfig) (a *Agent, now time.Time, submit func(account string,
	n int)) {
	t.Helper()
	a, now = newConnectedAgent(t, cfg)
	served := []Served{}
	for _, name := range []string{"hangs", "prod", "test"} {
		served = append(served, Served{Account: &linkv1.Account{Name: name}, Records: newFakeRecords(name)})
	}
	a.SetAccounts(now, served, nil)
	drainAgentActions(a)
	count := 0
	return a, now, func(account string, n int) {
		for range n {
			count++
			f := newStartFrame(account+strconv.Itoa(count), true, 0, 100)
			f.GetStart().Account = account
			a.ReceivedOperation(now, f)
		}
	}
}

// countStarted counts the newly started operations by account.
func countStarted(a *Agent) map[string]int {
	counts := map[string]int{}
	for _, action := range drainAgentActions(a) {
		if s, ok := action.(StartOperation); ok {
			counts[s.Account]++
		}
	}
	return counts
}

func TestLedger_HungAccountDoesNotBlockOthers(t *testing.T) {
	a, _, submit := newMultiAccountAgent(t, LedgerConfig{Running: 4, Waiting: 6, Each: 3, EachWaiting: 4})
	submit("hangs", 20)
	if n := countStarted(a)["hangs"]; n != 3 {
		t.Fatalf("%d operations of one account run, 3 may", n)
	}
	_, outcomes := drainOperationFrames(a)
	if len(outcomes) != 20-3-4 {
		t.Fatalf("%d operations were refused; 3 run and 4 wait of 20", len(outcomes))
	}
	for _, o := range outcomes {
		if o.GetState() != linkv1.Outcome_STATE_NOT_STARTED || !strings.Contains(o.GetReason(), "account hangs") {
			t.Fatalf("%v", o)
		}
	}
	// Even at the global limits, each other account can run one operation and queue another.
	submit("prod", 4)
	submit("test", 2)
	if counts := countStarted(a); counts["prod"] != 1 || counts["test"] != 1 {
		t.Fatalf("started operations: %v", counts)
	}
}

func TestLedger_PrefersAccountWithFewestRunning(t *testing.T) {
	a, now, submit := newMultiAccountAgent(t, LedgerConfig{Running: 4, Waiting: 100, Each: 4, EachWaiting: 50})
	submit("hangs", 30)
	submit("prod", 10)
	if counts := countStarted(a); counts["hangs"] != 4 || counts["prod"] != 1 {
		t.Fatalf("started operations: %v", counts)
	}
	// As the flood of operations finishes, the other account gets half of the slots.
	for _, id := range []string{"hangs1", "hangs2", "hangs3"} {
		a.Finish(now, id, &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	}
	if counts := countStarted(a); counts["prod"] != 1 || counts["hangs"] != 1 {
		t.Fatalf("started operations: %v", counts)
	}
}

func TestLedger_AppliesAccountLimitChanges(t *testing.T) {
	a, now, submit := newMultiAccountAgent(t, LedgerConfig{Running: 8, Waiting: 100, Each: 4, EachWaiting: 50})
	setLimit := func(limit uint32) {
		a.receiveAccountDecision(&linkv1.AccountVerdict{Account: "prod", Accepted: true,
			Settings: &linkv1.AccountSettings{OperationsAtOnce: limit}})
	}
	setLimit(1)
	submit("prod", 5)
	submit("test", 5)
	if counts := countStarted(a); counts["prod"] != 1 || counts["test"] != 4 {
		t.Fatalf("started operations: %v", counts)
	}
	setLimit(3) // waiting operations start immediately
	if counts := countStarted(a); counts["prod"] != 2 {
		t.Fatalf("started operations: %v", counts)
	}
	setLimit(1) // running operations continue
	a.Finish(now, "prod1", &linkv1.Outcome{State: linkv1.Outcome_STATE_DONE})
	if counts := countStarted(a); counts["prod"] != 0 {
		t.Fatalf("started operations: %v", counts)
	}
	setLimit(0)
	if counts := countStarted(a); counts["prod"] != 2 {
		t.Fatalf("started operations: %v", counts)
	}
}

// A repeated Start frame can extend a tombstone, but must not shorten it.
func TestLedger_KeepsTombstoneUntilLatestDeadline(t *testing.T) {
	const retention = time.Minute
	for _, deadlines := range [][]time.Duration{{time.Hour, time.Second}, {time.Second, time.Hour}} {
		cfg := LedgerConfig{Retain: retention}
		cfg.applyDefaults()
		ledger := newLedger(cfg, func(Action) {})
		for _, deadline := range deadlines {
			ledger.start(startTime, "id", &linkv1.Start{Mutation: true, DeadlineMs: toMilliseconds(deadline)}, true)
			ledger.releaseResult(startTime, "id")
		}
		if got := ledger.tombstones["id"].expiresAt.Sub(startTime); got != time.Hour+retention {
			t.Errorf("deadlines %v: the tombstone expires after %s, want %s", deadlines, got, time.Hour+retention)
		}
	}
}
