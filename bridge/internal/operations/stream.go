package operations

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// Stream is the operations stream of one session, as the session's shell sees it.
type Stream struct {
	// Wake gets a value when Next may have a frame.
	Wake chan struct{}
	// Ignored is told of frames about operations that the agent does not have: late, nobody waits for it any more;
	// foreign, it is another agent's. May be nil; set it before the first Received.
	OnIgnored func(operation string, foreign bool)
	// AgentName is recorded in the history of the operations that the stream sends. Set it before the first Next.
	AgentName string

	router            *Router
	session, instance string

	// Guarded by Router.mu: what other bridges send through this session (relay.go).
	draining      bool
	relays        map[*Relay]bool
	relayed       map[string]*relayedOperation
	downQueue     []*linkv1.OperationDown
	preferRelayed bool
}

// Open tells that a session's operations stream is up; instance names its agent's process.
func (r *Router) OpenStream(session, instance string) *Stream {
	s := &Stream{
		Wake:     make(chan struct{}, 1),
		router:   r,
		session:  session,
		instance: instance,
		relays:   map[*Relay]bool{},
		relayed:  map[string]*relayedOperation{},
	}
	r.updateTracker(func(now time.Time) {
		r.streams[session] = s
		r.tracker.Open(now, session, instance)
	})
	return s
}

// Next returns the next frame to send, nil when there is none.
func (s *Stream) Next() *linkv1.OperationDown {
	s.router.mu.Lock()
	defer s.router.mu.Unlock()
	// This bridge's operations and those of others take turns.
	if s.preferRelayed = !s.preferRelayed; s.preferRelayed {
		if frame := s.nextRelayedFrame(); frame != nil {
			return frame
		}
	}
	if frame := s.router.tracker.Next(time.Now(), s.session); frame != nil {
		// The name is recorded now, because the session may be gone when the operation ends.
		if c := s.router.calls[frame.GetId()]; c != nil && frame.GetStart() != nil {
			c.agentName = s.AgentName
		}
		return frame
	}
	return s.nextRelayedFrame()
}

// Received takes a frame from the agent. An error means that it broke the protocol: close the session.
func (s *Stream) HandleFrame(frame *linkv1.OperationUp) error {
	var err error
	var late, foreign bool
	s.router.updateTracker(func(now time.Time) {
		if !s.forwardToRelay(frame) {
			late, foreign = s.router.tracker.Ignores(s.session, frame)
			err = s.router.tracker.Received(now, s.session, frame)
		}
	})
	if (late || foreign) && s.OnIgnored != nil {
		s.OnIgnored(frame.GetId(), foreign)
	}
	return err
}

// Serve tells that a session takes operations for an account; preferred, when it caches it too.
func (r *Router) Serve(session, account string, preferred bool) {
	r.updateTracker(func(now time.Time) { r.tracker.Serve(now, session, account, preferred) })
}

// Withdraw tells that a session no longer takes operations for an account.
func (r *Router) Withdraw(session, account string) {
	r.updateTracker(func(now time.Time) { r.tracker.Withdraw(now, session, account) })
}

// Drain tells that nothing new shall go to a session.
func (r *Router) Drain(session string) {
	r.updateTracker(func(now time.Time) {
		if s := r.streams[session]; s != nil {
			s.draining = true
		}
		r.tracker.Drain(now, session)
	})
}

// Lost tells that a session is over. Operations that it had wait for the same agent process to come back.
func (r *Router) CloseStream(session string) {
	r.updateTracker(func(now time.Time) {
		if s := r.streams[session]; s != nil {
			for relay := range s.relays {
				relay.closeLocked(ErrNoSession)
			}
		}
		delete(r.streams, session)
		r.tracker.Lost(now, session)
	})
}

// Returned tells that a session of another bridge did not hand an operation's Start on, and takes nothing new.
func (s *Stream) HandleReturned(id string) {
	s.router.updateTracker(func(now time.Time) { s.router.tracker.Returned(now, s.session, id) })
}

// Busy reports whether operations of a session are open.
func (r *Router) IsBusy(session string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.streams[session]
	return r.tracker.Busy(session) || s != nil && s.isRelaying()
}
