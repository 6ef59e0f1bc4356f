package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Request is an operation that a caller waits for.
type Request struct {
	// ID identifies the operation. It must never be reused for another operation.
	ID        string
	Account   string
	Operation *linkv1.Operation
	// Mutation is true if the operation may change something. A mutation starts at most once.
	Mutation bool
	// Deadline is when the operation times out, according to the bridge's clock.
	Deadline time.Time
	// AgentWaitTimeout is how long the operation may wait for a session that serves the account. If it is zero,
	// the operation does not wait.
	AgentWaitTimeout time.Duration
	// Spread sends the operation to the session with the fewest operations. If Spread is false, sessions that were
	// marked as preferred in Operations.Serve are chosen first.
	Spread bool
	// Session, if set, is the only session that may start the operation. It also matches "BRIDGE/SESSION", which is the
	// ID of a relay to that session.
	Session string
	// MinimumCapability is the level that the agent needs. The operation fails instead of starting in an older agent.
	MinimumCapability Capability
}

// Event reports the progress of an operation to its caller. It is either Output or Finished.
type Event interface{ event() }

// Output is the next chunk of an operation's output. Call Operations.Consumed to receive more.
type Output struct {
	ID   string
	Data []byte
}

// Finished is an operation's last event. It follows all output.
type Finished struct {
	ID string
	// Outcome comes from the agent. If the agent sent none, the bridge reports NOT_STARTED, RESULT_LOST, CANCELLED or
	// UNKNOWN.
	Outcome *linkv1.Outcome
	// Absent is true if the operation never started because no session served the account in time.
	Absent bool
	// Instance is the agent process that the operation was sent to, if any.
	Instance string
	// Sent is when the operation was first sent to an agent, and Told is when an agent reported its outcome. Each is
	// zero if that never happened.
	Sent, Told time.Time
}

func (Output) event() {}

func (Finished) event() {}
