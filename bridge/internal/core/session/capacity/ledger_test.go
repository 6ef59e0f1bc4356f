package capacity

import (
	"strconv"
	"testing"
	"time"
)

func providedLimits() Limits {
	return Limits{MemoryBytes: 640 << 20, MaxSessions: 20_000, FleetAccounts: 10_000}
}

func newAgent(i, accounts int) Agent {
	return Agent{Key: AgentKey{Account: strconv.Itoa(i)}, Accounts: accounts}
}

func fullLedger(limits Limits, accounts int) *Ledger {
	l := NewLedger()
	for i := 0; l.CanAdmit(limits, newAgent(i, accounts)); i++ {
		l.Add(newAgent(i, accounts))
	}
	return l
}

func TestLedger_DerivesLimitFromMemory(t *testing.T) {
	for name, c := range map[string]struct {
		limits                    Limits
		accounts, atLeast, atMost int
	}{
		"provided limit":  {providedLimits(), 1, 4000, 5000},
		"large agents":    {providedLimits(), 500, 20, 200},
		"no memory limit": {Limits{MaxSessions: 20_000}, 1, 20_000, 20_000},
		"lower setting":   {Limits{MemoryBytes: 640 << 20, MaxSessions: 7}, 1, 7, 7},
		"tiny limit":      {Limits{MemoryBytes: 64 << 20, FleetAccounts: 10_000}, 1, 10, 100},
		"oversized agent": {Limits{MemoryBytes: 64 << 20}, 10_000, 1, 1},
	} {
		open, _ := fullLedger(c.limits, c.accounts).Loads()
		if open.Sessions < c.atLeast || open.Sessions > c.atMost {
			t.Errorf("%s: admitted %d agents, want %d to %d", name, open.Sessions, c.atLeast, c.atMost)
		}
		if limit := (Report{Limits: c.limits, Open: open}).SessionLimit(); limit != open.Sessions {
			t.Errorf("%s: admitted %d agents, but reports a limit of %d", name, open.Sessions, limit)
		}
	}
}

func TestLedger_ReservesRoomForReturningAgent(t *testing.T) {
	for name, c := range map[string]struct {
		elapsed                 time.Duration
		isWaiting, wantReleased bool
	}{
		"waiting": {ReservationTTL, true, false},
		"expired": {ReservationTTL + 1, true, true},
		"moved":   {0, false, true},
	} {
		l := fullLedger(providedLimits(), 1)
		l.RemoveAndReserve(newAgent(0, 1), time.Time{})
		l.Prune(time.Time{}.Add(c.elapsed), func(string) bool { return c.isWaiting })

		if got := l.CanAdmit(providedLimits(), newAgent(-1, 1)); got != c.wantReleased {
			t.Errorf("%s: CanAdmit returned %t for another agent", name, got)
		}
		if !l.CanAdmit(providedLimits(), newAgent(0, 1)) {
			t.Errorf("%s: the agent cannot return", name)
		}
	}
}

func TestLedger_BoundsReplacements(t *testing.T) {
	l := fullLedger(providedLimits(), 1)
	before, _ := l.Loads()
	replaced := 0
	for ; l.CanAdmit(providedLimits(), newAgent(replaced, 1)); replaced++ {
		l.Add(newAgent(replaced, 1))
	}
	if replaced == 0 || replaced > before.Sessions*(surgePercent+1)/100 {
		t.Errorf("%d of %d pods can be replaced at once", replaced, before.Sessions)
	}

	for i := range replaced {
		l.RemoveAndReserve(newAgent(i, 1), time.Time{})
	}
	if open, reserved := l.Loads(); open != before || reserved != (Load{}) {
		t.Errorf("after the old pods have stopped, %v is open and %v is reserved", open, reserved)
	}
}

func TestLedger_RejectsLargerReplacement(t *testing.T) {
	l := fullLedger(providedLimits(), 1)
	if l.CanAdmit(providedLimits(), newAgent(0, 10_000)) {
		t.Error("a session with one account admits 10,000 accounts")
	}
	l.RemoveAndReserve(newAgent(0, 1), time.Time{})
	if l.CanAdmit(providedLimits(), newAgent(0, 10_000)) {
		t.Error("a reservation for one account admits 10,000 accounts")
	}
}

func TestLedger_AdmitsOneUnknownAgentForEachReservation(t *testing.T) {
	limits := Limits{MaxSessions: 1}
	ledger := NewLedger()
	owner := Agent{Key: AgentKey{Account: "a"}, Accounts: 1}
	ledger.Add(owner)
	if ledger.CanAdmit(limits, Agent{}) {
		t.Error("admitted without a reservation")
	}

	ledger.RemoveAndReserve(owner, time.Now())
	if !ledger.CanAdmit(limits, Agent{}) {
		t.Error("rejected despite a reservation")
	}
	ledger.Add(Agent{})
	if ledger.CanAdmit(limits, Agent{}) {
		t.Error("admitted two agents for one reservation")
	}
}
