package operations

import (
	"time"

	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// Stream is the router's end of one session's operations stream. The session handler sends and receives its frames.
type Stream struct {
	// FrameReady is signaled when NextFrame may have a frame to return, unless the stream has a writer.
	FrameReady chan struct{}
	// OnIgnoredFrame is called for a frame about an operation that is not assigned to this agent. If foreign is true,
	// the operation belongs to another agent. Otherwise the frame arrived late, and no caller is waiting for it.
	// OnIgnoredFrame may be nil. Set it before the first call to HandleFrame.
	OnIgnoredFrame func(operation string, foreign bool)
	// AgentName is the agent name that the history records for the operations of this stream. Set it before the first
	// call to NextFrame.
	AgentName string

	router                   *Router
	sessionID, agentInstance string
	capability               link.Capability
	// writer is guarded by Router.mu, and may be nil.
	writer *wake.Worker

	// These fields hold the state of relays through this session (see relay.go). They are guarded by Router.mu.
	draining          bool
	relays            map[*Relay]bool
	relayedOps        map[string]*relayedOperation
	relayedFrameQueue []*linkv1.OperationDown
	preferRelayed     bool
}

// OpenStream registers the operations stream of a session. instance identifies the agent's process.
func (r *Router) OpenStream(session, instance string, capability link.Capability) *Stream {
	s := &Stream{
		FrameReady:    make(chan struct{}, 1),
		router:        r,
		sessionID:     session,
		agentInstance: instance,
		capability:    capability,
		relays:        map[*Relay]bool{},
		relayedOps:    map[string]*relayedOperation{},
	}
	r.updateTracker(func(now time.Time) {
		r.streams[session] = s
		r.operationTracker.SetCapability(session, capability)
		r.operationTracker.Open(now, session, instance)
	})
	return s
}

// SetWriter makes the stream notify a worker instead of FrameReady, so that no goroutine has to wait for frames.
func (s *Stream) SetWriter(writer *wake.Worker) {
	s.router.mu.Lock()
	defer s.router.mu.Unlock()
	s.writer = writer
	s.notify()
}

// notify signals that NextFrame may have a frame to return. The caller holds Router.mu.
func (s *Stream) notify() {
	if s.writer != nil {
		s.writer.Notify()
		return
	}
	wake.Notify(s.FrameReady)
}

// NextFrame returns the next frame to send to the agent, or nil if there is none.
func (s *Stream) NextFrame() *linkv1.OperationDown {
	s.router.mu.Lock()
	defer s.router.mu.Unlock()
	// Alternate between this bridge's own operations and those that other bridges relay, so that neither is starved.
	if s.preferRelayed = !s.preferRelayed; s.preferRelayed {
		if frame := s.nextRelayedFrame(); frame != nil {
			return frame
		}
	}
	if frame := s.router.operationTracker.Next(time.Now(), s.sessionID); frame != nil {
		if c := s.router.pendingCalls[frame.GetId()]; c != nil && frame.GetStart() != nil {
			// Record the agent's name now, because the session may be gone when the operation ends.
			c.agentName = s.AgentName
			// A resumed rollout repeats the operation IDs of its previous owner, which this bridge may have relayed.
			delete(s.relayedOps, frame.GetId())
		}
		return frame
	}
	return s.nextRelayedFrame()
}

// HandleFrame processes a frame from the agent. An error means a protocol violation, and the caller must close the
// session.
func (s *Stream) HandleFrame(frame *linkv1.OperationUp) error {
	var err error
	var late, foreign bool
	var acknowledging *Stream
	if frame.GetOutcome().GetState() == linkv1.Outcome_STATE_DONE { // Other outcomes can start the operation again.
		acknowledging = s
	}
	s.router.updateTrackerWithAck(acknowledging, func(now time.Time) {
		if !s.forwardToRelay(frame) {
			late, foreign = s.router.operationTracker.Ignores(s.sessionID, frame)
			err = s.router.operationTracker.Received(now, s.sessionID, frame)
		}
	})
	if (late || foreign) && s.OnIgnoredFrame != nil {
		s.OnIgnoredFrame(frame.GetId(), foreign)
	}
	return err
}

// AddRoute routes an account's operations to a session. preferred is true if the session also caches the account.
func (r *Router) AddRoute(session, account string, preferred bool) {
	r.updateTracker(func(now time.Time) { r.operationTracker.Serve(now, session, account, preferred) })
}

// RemoveRoute stops routing an account's operations to a session.
func (r *Router) RemoveRoute(session, account string) {
	r.updateTracker(func(now time.Time) { r.operationTracker.Withdraw(now, session, account) })
}

// Drain stops sending new operations to a session.
func (r *Router) Drain(session string) {
	r.updateTracker(func(now time.Time) {
		if s := r.streams[session]; s != nil {
			s.draining = true
		}
		r.operationTracker.Drain(now, session)
	})
}

// CloseStream removes a session that has ended. Its operations wait for the same agent process to reconnect.
func (r *Router) CloseStream(session string) {
	r.updateTracker(func(now time.Time) {
		if s := r.streams[session]; s != nil {
			for relay := range s.relays {
				relay.closeLocked(ErrNoSession)
			}
		}
		delete(r.streams, session)
		r.operationTracker.Lost(now, session)
	})
}

// HandleReturnedOperation handles an operation that a peer bridge sent back instead of forwarding it to the agent. The
// peer does that while the agent's session is draining, so this stream also stops getting new operations.
func (s *Stream) HandleReturnedOperation(id string) {
	s.router.updateTracker(func(now time.Time) { s.router.operationTracker.Returned(now, s.sessionID, id) })
}

// IsBusy reports whether a session has operations in progress.
func (r *Router) IsBusy(session string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.streams[session]
	return r.operationTracker.Busy(session) || s != nil && s.isRelaying()
}
