package dynamic

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
)

// simulatedBridge takes over an account from a dead bridge. It has only the information in the database: the row, its
// timer and the connected agents.
type simulatedBridge struct {
	account  Account
	due      time.Duration // time left on the timer; negative if there is none
	removing bool          // a removal is in progress, and will succeed
	served   bool          // an agent in the placement has declared the account
}

// runUntilSettled applies events until none occurs within the simulated time budget. It returns the final state.
func (s *simulatedBridge) runUntilSettled(t *testing.T, budget time.Duration) State {
	t.Helper()
	agents := []store.Agent{{SessionID: "s", Name: "agent", Zone: "eu", Placement: "zone eu",
		AccountPatterns: []string{"*"}}}
	for range 100 {
		obs := Observation{Agents: agents, TimerExpired: s.due == 0}
		if s.served = s.served || s.account.State == Activating || s.account.State == Orphaned; s.served &&
			s.account.State.isAssigned() {
			// Every bridge sends assignments to the agents of the placement, and these agents accept them.
			obs.Connected, obs.DeclaredRevision, obs.DeclaringAgent = true, s.account.Revision, "agent"
		}
		e, ok := NextEvent(s.account, obs)
		switch {
		case ok:
		case s.removing:
			e = Event{Kind: RemovalCompleted}
		case s.due > 0 && s.due <= budget:
			budget -= s.due
			s.due = 0
			continue
		default:
			return s.account.State
		}
		r, err := Step(s.account, e)
		if err != nil {
			t.Fatal(err)
		}
		if r.Deleted {
			return stateDeleted
		}
		if !r.Changed {
			return s.account.State
		}
		s.removing = e.Kind == TimerExpired && r.TimerDelay == RemovalTimeout
		s.account, s.due = r.Account, r.TimerDelay
	}
	t.Fatal("the account never settles")
	return ""
}

func TestStateMachine_CompletesAfterBridgeDies(t *testing.T) {
	for state, c := range map[State]struct {
		due  time.Duration // timer that the dead bridge left
		want State
	}{
		Inactive:     {noTimer, Inactive},
		ToMigrate:    {0, Active},
		Activating:   {ActivationTimeout, Active},
		Active:       {noTimer, Active},
		Orphaned:     {OrphanTimeout, Active},
		Failed:       {maxRetryDelay, Active},
		ToDeactivate: {0, Inactive},
		Deactivating: {RemovalTimeout, Inactive},
		Deleting:     {RemovalTimeout, stateDeleted},
		DeleteFailed: {maxRetryDelay, stateDeleted},
	} {
		t.Run(string(state), func(t *testing.T) {
			a := Account{Name: "prod", State: state, Zone: "eu", Revision: 3, Attempt: 2}
			if state != Inactive && state != ToMigrate {
				a.Placement, a.Agent = "zone eu", "agent"
			}
			s := &simulatedBridge{account: a, due: c.due, served: state == Active}
			if got := s.runUntilSettled(t, 10*time.Minute); got != c.want {
				t.Errorf("%s, want %s", got, c.want)
			}
		})
	}
	if n := len(States()); n != 10 {
		t.Errorf("there are %d states, but the test covers 10", n)
	}
}
