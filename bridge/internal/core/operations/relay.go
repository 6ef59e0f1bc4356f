package operations

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/internal/wake"
	"github.com/fairlead/fairlead/proto/link"
)

const (
	// maxRelayOutputBytes limits the output buffered for a peer bridge. Only a stuck peer reaches the limit, because
	// the agent sends no more output than the peer has granted flow control credit for.
	maxRelayOutputBytes = 64 << 20
	// maxRelayFrames limits the frames from peer bridges that are queued for one agent.
	maxRelayFrames = 4096
	// relayRetention is how long after its deadline a relayed operation can still be retried. It corresponds to how
	// long an agent keeps results (link.LedgerConfig.Retain).
	relayRetention = 10 * time.Minute
)

var (
	// ErrNoSession means that a session is not connected to this bridge.
	ErrNoSession = errors.New("the session is not connected to this bridge")
	// ErrSlowPeer means that a peer bridge is not reading the output that it requested.
	ErrSlowPeer = errors.New("the peer bridge is not reading the command output fast enough")
)

// Relay connects a peer bridge to the agent of one of this bridge's sessions. A Relay only forwards frames. The peer
// bridge manages the operation IDs, the flow control and the results. If the relay breaks, the agent keeps the results
// until the peer retries with the same IDs.
type Relay struct {
	// MessageReady is signaled when NextMessage may have a message to return or the relay has closed.
	MessageReady chan struct{}
	// AgentInstance identifies the agent's process.
	AgentInstance   string
	AgentCapability link.Capability

	stream *Stream
	// These fields are guarded by Router.mu. The frames of reads wait in readQueue until changeQueue, which has all
	// other messages, is empty.
	changeQueue, readQueue []RelayMessage
	peerQueueBytes         int
	closeErr               error
}

// RelayMessage is a message for the peer bridge, with one of its two fields set. Frame is a frame from the agent.
// ReturnedOperationID is the ID of an operation that this bridge sends back instead of forwarding it to the agent.
type RelayMessage struct {
	Frame               *linkv1.OperationUp
	ReturnedOperationID string
}

// relayedOperation is an operation of a peer bridge. Its relay is nil while the peer is disconnected.
type relayedOperation struct {
	relay     *Relay
	expiresAt time.Time
	// writes is the account's counter if the operation is a mutation, and otherwise nil.
	writes *atomic.Uint32
}

// OpenRelay opens a relay to the agent of a session. It returns ErrNoSession if the session is unknown or draining.
func (r *Router) OpenRelay(session string) (*Relay, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.streams[session]
	if s == nil || s.draining {
		return nil, ErrNoSession
	}
	relay := &Relay{MessageReady: make(chan struct{}, 1), AgentInstance: s.agentInstance,
		AgentCapability: s.capability, stream: s}
	s.relays[relay] = true
	return relay, nil
}

// HandleFrame queues a frame for the agent. After an error, the relay must be closed.
func (rl *Relay) HandleFrame(frame *linkv1.OperationDown) error {
	s, r := rl.stream, rl.stream.router
	r.mu.Lock()
	defer r.mu.Unlock()
	id := frame.GetId()
	switch start := frame.GetStart(); {
	case errors.Is(rl.closeErr, ErrNoSession):
		// The frame was in transit when the session ended. Send an operation back, because the peer would otherwise
		// have to assume that the agent started it.
		if start != nil {
			rl.pushLocked(&rl.changeQueue, RelayMessage{ReturnedOperationID: id})
		}
		return nil
	case rl.closeErr != nil:
		return rl.closeErr
	case id == "" || r.operationTracker.HasOperation(id):
		return fmt.Errorf("operation %q does not belong to the peer bridge", id)
	case len(s.relayedFrameQueue) >= maxRelayFrames:
		return ErrSlowPeer
	case start != nil && s.draining:
		// Send the operation back to the peer, because the session is draining. The peer retries the operation with the
		// same ID after the agent reconnects. The relay stays open for operations that are already running.
		rl.pushLocked(&rl.changeQueue, RelayMessage{ReturnedOperationID: id})
		return nil
	case start != nil:
		if !r.operationTracker.Serves(s.sessionID, start.GetAccount()) {
			// The agent does not currently serve the account, so forward only the operation's ID. The agent cannot run
			// the operation, but it can still report whether it started an operation with that ID earlier.
			start.Operation = nil
		}
		op := &relayedOperation{relay: rl,
			expiresAt: time.Now().Add(time.Duration(start.GetDeadlineMs())*time.Millisecond + relayRetention)}
		if start.GetMutation() {
			op.writes = r.writes.forAccount(start.GetAccount())
			op.writes.Add(1)
		}
		s.relayedOps[id] = op
	case frame.GetReceived() != nil:
		if s.relayedOps[id] == nil {
			return nil // Drop the acknowledgment, because this bridge never forwarded the operation to the agent.
		}
		delete(s.relayedOps, id)
	}
	s.relayedFrameQueue = append(s.relayedFrameQueue, frame)
	s.notify()
	return nil
}

// NextMessage returns the next message for the peer bridge, or nil if there is none. It returns an error if the relay
// has closed and has no message left.
func (rl *Relay) NextMessage() (*RelayMessage, error) {
	r := rl.stream.router
	r.mu.Lock()
	defer r.mu.Unlock()
	queue := &rl.changeQueue
	if len(*queue) == 0 {
		queue = &rl.readQueue
	}
	if len(*queue) == 0 {
		return nil, rl.closeErr
	}
	next := (*queue)[0]
	*queue = (*queue)[1:]
	rl.peerQueueBytes -= len(next.Frame.GetOutput().GetData())
	return &next, nil
}

// Close closes the relay. The peer can retry its operations on a new relay.
func (rl *Relay) Close() {
	rl.stream.router.mu.Lock()
	defer rl.stream.router.mu.Unlock()
	rl.closeLocked(ErrNoSession)
}

// closeLocked closes the relay with a reason. Router.mu must be held.
func (rl *Relay) closeLocked(reason error) {
	if rl.closeErr == nil {
		rl.closeErr = reason
	}
	delete(rl.stream.relays, rl)
	for _, op := range rl.stream.relayedOps {
		if op.relay == rl {
			op.relay = nil
		}
	}
	wake.Notify(rl.MessageReady)
}

// pushLocked queues a message for the peer bridge. Router.mu must be held.
func (rl *Relay) pushLocked(queue *[]RelayMessage, next RelayMessage) {
	*queue = append(*queue, next)
	if rl.peerQueueBytes += len(next.Frame.GetOutput().GetData()); rl.peerQueueBytes > maxRelayOutputBytes {
		rl.changeQueue, rl.readQueue, rl.peerQueueBytes = nil, nil, 0
		rl.closeLocked(ErrSlowPeer)
	}
	wake.Notify(rl.MessageReady)
}

// forwardToRelay reports whether an agent's frame belongs to a peer bridge's operation, and if so forwards the frame.
// While the peer is disconnected, the frame is dropped, because the peer will retry. Router.mu must be held.
func (s *Stream) forwardToRelay(frame *linkv1.OperationUp) bool {
	op := s.relayedOps[frame.GetId()]
	if op == nil {
		return false
	}
	if op.writes != nil && frame.GetOutcome() != nil {
		op.writes.Add(1)
	}
	if op.relay == nil {
		return true
	}
	queue := &op.relay.readQueue
	if op.writes != nil {
		queue = &op.relay.changeQueue
	}
	op.relay.pushLocked(queue, RelayMessage{Frame: frame})
	return true
}

// nextRelayedFrame returns the next frame from a peer bridge, or nil if there is none. Router.mu must be held.
func (s *Stream) nextRelayedFrame() *linkv1.OperationDown {
	if len(s.relayedFrameQueue) == 0 {
		return nil
	}
	frame := s.relayedFrameQueue[0]
	s.relayedFrameQueue = s.relayedFrameQueue[1:]
	return frame
}

// isRelaying reports whether a connected peer bridge has operations in progress. Router.mu must be held.
func (s *Stream) isRelaying() bool {
	for _, op := range s.relayedOps {
		if op.relay != nil {
			return true
		}
	}
	return false
}

// pruneRelayed deletes relayed operations that can no longer be retried. Router.mu must be held.
func (s *Stream) pruneRelayed(now time.Time) {
	for id, op := range s.relayedOps {
		if op.relay == nil && now.After(op.expiresAt) {
			delete(s.relayedOps, id)
		}
	}
}
