package dynamic

import (
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/store"
)

// survivor is a bridge that knows nothing but what the database has: the row, when it is due, and which agents are
// connected. Whoever wrote the row is dead.
type simulatedBridge struct {
	account  Account
	due      time.Duration // from now on; negative: never
	removing bool          // it works on an account's leaving, which succeeds
	served   bool          // an agent of the account's place has declared it
}

// goesOn lets happen what is to happen, until nothing does any more within the time. It returns the last state.
func (s *simulatedBridge) runUntilSettled(t *testing.T, budget time.Duration) State {
	t.Helper()
	agents := []store.Agent{{Session: "s", Agent: "agent", Zone: "eu", Placement: "zone eu",
		Patterns: []string{"*"}}}
	for range 100 {
		obs := Observation{Agents: agents, Due: s.due == 0}
		if s.served = s.served || s.account.State == Activating || s.account.State == Orphaned; s.served &&
			s.account.State.isAssigned() {
			// Every bridge gives the agents of an account's place what is theirs: these answer.
			obs.Connected, obs.Revision, obs.Agent = true, s.account.Revision, "agent"
		}
		e, ok := Next(s.account, obs)
		switch {
		case ok:
		case s.removing:
			e = Event{Kind: Removed}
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
			return deleted
		}
		if !r.Changed {
			return s.account.State
		}
		s.removing = e.Kind == Due && r.DueAfter == RemovalTimeout
		s.account, s.due = r.Account, r.DueAfter
	}
	t.Fatal("the account never settles")
	return ""
}

func TestStateMachine_CompletesAfterBridgeDies(t *testing.T) {
	for state, c := range map[State]struct {
		due  time.Duration // as the dead bridge left it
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
		Deleting:     {RemovalTimeout, deleted},
		DeleteFailed: {maxRetryDelay, deleted},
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
