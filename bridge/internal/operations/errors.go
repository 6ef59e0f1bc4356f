package operations

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrUnknownAccount says that no agent ever declared the account.
var ErrUnknownAccount = errors.New("no agent has declared this account")

// AbsentError says that an operation never began, because no agent that serves its account was connected in time.
type DisconnectedError struct {
	Account string
	// LastSeen is zero when no session of the account has ended yet.
	LastSeen time.Time
	// Elsewhere are other bridges that have an agent of the account.
	OtherBridges []string
	// Since is how long ago LastSeen was; Waited how long the operation waited.
	Since, Waited time.Duration
}

func (e *DisconnectedError) Error() string {
	seen := "never seen"
	if !e.LastSeen.IsZero() {
		seen = fmt.Sprintf("last seen %s ago", e.Since.Round(time.Second))
	}
	waited := "; did not wait"
	if e.Waited >= time.Second {
		waited = fmt.Sprintf("; waited %s", e.Waited.Round(time.Second))
	}
	if len(e.OtherBridges) > 0 {
		return fmt.Sprintf("agent for account %q is connected to bridge %s, which is unreachable from this bridge%s; "+
			"nothing was changed. Check peers.address and peers.advertise on that bridge",
			e.Account, strings.Join(e.OtherBridges, ", "), waited)
	}
	return fmt.Sprintf("agent for account %q is not connected (%s)%s; nothing was changed", e.Account, seen, waited)
}

// NotStarted is true: the operation may be given to somebody again.
func (e *DisconnectedError) NotStarted() bool { return true }

// busyError says that the bridge has as many operations as it may.
type overloadedError struct{ err error }

func (e *overloadedError) Error() string {
	return "the operation was not started because this bridge is overloaded: " + e.err.Error()
}
func (e *overloadedError) Unwrap() error    { return e.err }
func (e *overloadedError) NotStarted() bool { return true }
