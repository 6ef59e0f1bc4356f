package operations

import (
	"errors"
	"fmt"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// relayUpBytes is the output that may wait for another bridge. It reads as fast as it gave credit, unless it is
	// stuck.
	maxRelayOutputBytes = 64 << 20
	// relayFrames is how many frames of other bridges may wait for one agent.
	maxRelayFrames = 4096
	// relayRetain is how long after its deadline an operation may still be asked for (link.LedgerConfig.Retain).
	relayRetention = 10 * time.Minute
)

var (
	// ErrNoSession says that a session is not, or no longer, at this bridge.
	ErrNoSession = errors.New("the session is not connected to this bridge")
	// ErrSlow says that another bridge does not read what it asked for.
	ErrSlowPeer = errors.New("the peer bridge is not reading the command output fast enough")
)

// Relay is another bridge's way to the agent of a session of this bridge. Frames pass through; ids, credit and results
// are the other bridge's. When the relay breaks, what it asked for is kept by the agent until it is asked for again by
// the same id.
type Relay struct {
	// Wake gets a value when Next may have a frame, or the relay has ended.
	Wake chan struct{}
	// Instance is the agent's process.
	Instance string

	stream *Stream
	// Guarded by Router.mu.
	upQueue      []RelayUp
	upQueueBytes int
	closeErr     error
}

// RelayUp is what a relay gives back: a frame of the agent, or the id of an operation whose Start was not handed on.
type RelayUp struct {
	Frame      *linkv1.OperationUp
	ReturnedID string
}

// relayed is an operation of another bridge. relay is nil while that bridge is cut off.
type relayedOperation struct {
	relay     *Relay
	expiresAt time.Time
}

// Relay opens a way to the agent of a session. Errors: ErrNoSession.
func (r *Router) OpenRelay(session string) (*Relay, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.streams[session]
	if s == nil || s.draining {
		return nil, ErrNoSession
	}
	relay := &Relay{Wake: make(chan struct{}, 1), Instance: s.instance, stream: s}
	s.relays[relay] = true
	return relay, nil
}

// Received takes a frame for the agent. An error ends the relay.
func (rl *Relay) HandleFrame(frame *linkv1.OperationDown) error {
	s, r := rl.stream, rl.stream.router
	r.mu.Lock()
	defer r.mu.Unlock()
	id := frame.GetId()
	switch start := frame.GetStart(); {
	case rl.closeErr != nil:
		return rl.closeErr
	case id == "" || r.tracker.Knows(id):
		return fmt.Errorf("operation %q does not belong to the peer bridge", id)
	case len(s.downQueue) >= maxRelayFrames:
		return ErrSlowPeer
	case start != nil && s.draining:
		// Its own bridge asks again by the same id where the agent goes. What the agent does for that bridge goes on.
		rl.pushLocked(RelayUp{ReturnedID: id})
		return nil
	case start != nil:
		if !r.tracker.Serves(s.session, start.GetAccount()) {
			// The account has left the agent, or is still to come. Whether the agent began the operation before is for
			// its ledger to say, which needs the id alone.
			start.Operation = nil
		}
		s.relayed[id] = &relayedOperation{relay: rl,
			expiresAt: time.Now().Add(time.Duration(start.GetDeadlineMs())*time.Millisecond + relayRetention)}
	case frame.GetReceived() != nil:
		if s.relayed[id] == nil {
			return nil // of what was refused here, the agent knows nothing
		}
		delete(s.relayed, id)
	}
	s.downQueue = append(s.downQueue, frame)
	wake.Up(s.Wake)
	return nil
}

// Next returns what comes next for the other bridge, nil when there is nothing; an error when the relay has ended.
func (rl *Relay) Next() (*RelayUp, error) {
	r := rl.stream.router
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(rl.upQueue) == 0 {
		return nil, rl.closeErr
	}
	next := rl.upQueue[0]
	rl.upQueue = rl.upQueue[1:]
	rl.upQueueBytes -= len(next.Frame.GetOutput().GetData())
	return &next, nil
}

// Close ends the relay. What it asked for may be asked for again.
func (rl *Relay) Close() {
	rl.stream.router.mu.Lock()
	defer rl.stream.router.mu.Unlock()
	rl.closeLocked(ErrNoSession)
}

// end is Close with a reason. The lock is held.
func (rl *Relay) closeLocked(reason error) {
	if rl.closeErr == nil {
		rl.closeErr = reason
	}
	delete(rl.stream.relays, rl)
	for _, op := range rl.stream.relayed {
		if op.relay == rl {
			op.relay = nil
		}
	}
	wake.Up(rl.Wake)
}

// push hands something to the other bridge. The lock is held.
func (rl *Relay) pushLocked(next RelayUp) {
	rl.upQueue = append(rl.upQueue, next)
	if rl.upQueueBytes += len(next.Frame.GetOutput().GetData()); rl.upQueueBytes > maxRelayOutputBytes {
		rl.upQueue, rl.upQueueBytes = nil, 0
		rl.closeLocked(ErrSlowPeer)
	}
	wake.Up(rl.Wake)
}

// passUp hands a frame of the agent to the bridge that asked, and tells whether it was another one. While that is cut
// off the frame is dropped: it is asked for again. The lock is held.
func (s *Stream) forwardToRelay(frame *linkv1.OperationUp) bool {
	op := s.relayed[frame.GetId()]
	if op == nil {
		return false
	}
	if op.relay != nil {
		op.relay.pushLocked(RelayUp{Frame: frame})
	}
	return true
}

// nextRelayed returns the next frame of other bridges. The lock is held.
func (s *Stream) nextRelayedFrame() *linkv1.OperationDown {
	if len(s.downQueue) == 0 {
		return nil
	}
	frame := s.downQueue[0]
	s.downQueue = s.downQueue[1:]
	return frame
}

// relaying tells whether other bridges wait for operations. The lock is held.
func (s *Stream) isRelaying() bool {
	for _, op := range s.relayed {
		if op.relay != nil {
			return true
		}
	}
	return false
}

// forgetRelayed drops what nobody can ask for any more. The lock is held.
func (s *Stream) pruneRelayed(now time.Time) {
	for id, op := range s.relayed {
		if op.relay == nil && now.After(op.expiresAt) {
			delete(s.relayed, id)
		}
	}
}
