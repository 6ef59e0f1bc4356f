package operations

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrUnknownAccount means that no agent has ever declared the account.
var ErrUnknownAccount = errors.New("no agent has declared this account")

// errLoading means that the bridge cannot tell yet whether the account exists.
var errLoading = errors.New(`the bridge has not loaded all accounts from its database yet; run "fairlead doctor"`)

// DisconnectedError means that an operation did not start because no agent for its account connected in time.
type DisconnectedError struct {
	Account string
	// Agent is the agent that last declared the account.
	Agent string
	// LastSeen is when an agent of the account was last connected. It is zero if no session of the account has ended
	// yet.
	LastSeen time.Time
	// OtherBridgesWithAgent lists the other bridges to which an agent of the account is connected.
	OtherBridgesWithAgent []string
	// SinceLastSeen is the time elapsed since LastSeen.
	SinceLastSeen time.Duration
	// IsAgentExpected is true if the agent disconnected less than Config.AgentWaitTimeout ago.
	IsAgentExpected bool
}

func (e *DisconnectedError) describeLastSeen() string {
	if e.LastSeen.IsZero() {
		return "never seen"
	}
	return fmt.Sprintf("last seen %s ago", e.SinceLastSeen.Round(time.Second))
}

// DescribeAgent returns a sentence about the agent for a user who has not requested a change.
func (e *DisconnectedError) DescribeAgent() string {
	if len(e.OtherBridgesWithAgent) > 0 {
		return fmt.Sprintf("Agent %q of account %q is connected to an unreachable bridge.", e.Agent, e.Account)
	}
	return fmt.Sprintf("Agent %q of account %q is disconnected (%s).", e.Agent, e.Account, e.describeLastSeen())
}

// Error describes only the command, because earlier commands of the same stage may have changed the cluster.
func (e *DisconnectedError) Error() string {
	if len(e.OtherBridgesWithAgent) > 0 {
		return fmt.Sprintf("agent for account %q is connected to bridge %s, which is unreachable from this bridge; "+
			"this command was not started. Check peers.address and peers.advertise on that bridge",
			e.Account, strings.Join(e.OtherBridgesWithAgent, ", "))
	}
	return fmt.Sprintf("agent for account %q is not connected (%s); this command was not started", e.Account,
		e.describeLastSeen())
}

// NotStarted returns true, because the operation is safe to retry.
func (e *DisconnectedError) NotStarted() bool { return true }

// overloadedError means that the bridge has reached its limit of concurrent operations.
type overloadedError struct{ err error }

func (e *overloadedError) Error() string {
	return "the operation was not started because this bridge is overloaded: " + e.err.Error()
}
func (e *overloadedError) Unwrap() error    { return e.err }
func (e *overloadedError) NotStarted() bool { return true }
