package accounthealth

import (
	"slices"
	"strings"

	adminv1 "github.com/fairlead/fairlead/proto/gen/fairlead/admin/v1"
)

// State is the value of the state field of an account. A dynamic account that no agent has declared has its
// own state in lowercase, such as "inactive". The diagram in docs/reference/accounts.md shows every state.
type State string

// These are the values of State, except for those of dynamic accounts.
const (
	StateConnected State = "connected"
	StatePaused    State = "paused"
	StateStale     State = "stale"
	StateReturned  State = "released"
	StateRejected  State = "refused"
	// StateWaiting means that the built-in provider serves the account, and that an agent waits for the handover.
	StateWaiting State = "waiting"
	// StateReturning lasts from the start of a return until Clouddriver has polled the built-in account.
	StateReturning State = "returning"
)

// stateInactive is the state of a dynamic account that no agent is meant to serve.
const stateInactive State = "inactive"

// States returns every value, except for those of dynamic accounts.
func States() []State {
	return []State{StateConnected, StatePaused, StateStale, StateReturned, StateRejected, StateWaiting, StateReturning}
}

// Label returns the state's name in the manual, the CLI and the console.
func (s State) Label() string {
	switch {
	case s == StateStale:
		return "Disconnected"
	case s == StateRejected:
		return "Rejected"
	case slices.Contains(States(), s):
		return capitalize(string(s))
	}
	return strings.ToUpper(string(s))
}

// IsMoving reports whether the state is a normal step of a move to or from the built-in provider.
func (s State) IsMoving() bool { return s == StateWaiting || s == StateReturning }

func (o *Observation) state() State {
	switch {
	case !o.ReturningSince.IsZero():
		return StateReturning
	case o.isWaiting():
		return StateWaiting
	}
	return o.basicState()
}

// isWaiting reports whether the handover is all that an account lacks. A rejected second agent or a failed dynamic
// account is a problem, which a waiting agent must not hide.
func (o *Observation) isWaiting() bool {
	if o.WaitingAgent == nil || o.Rejection != nil {
		return false
	}
	basic := o.basicState()
	return basic == StateRejected || basic == stateInactive
}

// basicState returns the state without regard to a move.
func (o *Observation) basicState() State {
	switch {
	case o.IsConnected() && !o.PausedAt.IsZero():
		return StatePaused
	case o.IsConnected():
		return StateConnected
	case o.Registered != nil:
		return StateStale
	case !o.ReturnedAt.IsZero():
		return StateReturned
	case o.Dynamic != nil:
		return State(strings.ToLower(o.Dynamic.State))
	case o.unservedAgent() != nil:
		return StateRejected
	}
	return StateReturned // Only the account's return is left.
}

// StateOf returns the state of an account in the API.
func StateOf(a *adminv1.Account) State { return State(a.GetState()) }

func capitalize(word string) string {
	if word == "" {
		return ""
	}
	return strings.ToUpper(word[:1]) + word[1:]
}
