package session

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// read takes the session stream's frames until it ends.
func (e *session) read() {
	for {
		frame, err := e.stream.Recv()
		if err != nil {
			e.cancel()
			return
		}
		began := time.Now()
		if m := frame.GetMetrics(); m != nil {
			e.measured(m.GetText())
			e.service.counts.loops.reader.Since(began)
			continue
		}
		if frame.GetHeartbeat() != nil && e.echoesLater(frame) {
			e.service.counts.loops.reader.Since(began)
			continue
		}
		e.step(func(now time.Time) {
			if hello := frame.GetHello(); hello != nil && e.agent == nil {
				e.agent = hello.GetAgent() // the operations stream opens before the registry has answered
				if e.agent != nil {
					e.agent.Capability = hello.GetCapability()
				}
				e.service.outdated.heard(hello, e.remote, now)
			}
			if frame.GetGoodbye() != nil && !e.draining {
				e.goodbye = true // one that is sent elsewhere says so too
			}
			e.core.ReceivedSession(now, frame)
		})
		e.service.counts.loops.reader.Since(began)
	}
}

// patientHeartbeat is the shortest heartbeat whose echo may be a second late.
const patientHeartbeat = 5 * time.Second

// echoesLater takes a heartbeat and wakes nobody: the clock's next tick sends its echo, together with those of other
// sessions, which costs less than waking up for each. It tells whether it took the heartbeat.
func (e *session) echoesLater(heartbeat *linkv1.SessionUp) bool {
	if e.service.cfg.Heartbeat < patientHeartbeat {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.core.ReceivedSession(time.Now(), heartbeat)
	return true
}

// write sends the session stream's frames until the session is over.
func (e *session) write() error {
	send := whileOpen(e, e.stream.Send)
	for {
		frame := e.nextSession()
		if frame == nil {
			select {
			case <-e.wakeSession:
				continue
			case <-e.ctx.Done():
				return e.flush(send)
			}
		}
		if err := send(frame); err != nil {
			return err
		}
	}
}

// flush sends what the machine still has to say: its Close.
func (e *session) flush(send func(*linkv1.SessionDown) error) error {
	for frame := e.nextSession(); frame != nil; frame = e.nextSession() {
		if err := send(frame); err != nil {
			return err
		}
	}
	return nil
}

func (e *session) nextSession() *linkv1.SessionDown {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.core.NextSession()
}

// inventory moves the inventory stream's frames.
func (e *session) inventory(stream agentv1.AgentService_InventoryServer) error {
	defer e.cancel() // without its inventory a session is over
	e.service.readers.Go(func() {
		for {
			frame, err := stream.Recv()
			if err != nil {
				e.cancel()
				return
			}
			began := time.Now()
			e.step(func(now time.Time) { e.core.ReceivedInventory(now, frame) })
			e.service.counts.loops.reader.Since(began)
		}
	})
	return pump(e.ctx, stream.Context(), e.wakeInventory, e.nextInventory, whileOpen(e, stream.Send))
}

// operations moves the operations stream's frames.
func (e *session) operations(stream agentv1.AgentService_OperationsServer) error {
	defer e.cancel()
	s := e.service.cfg.Router.Open(e.id, e.process())
	s.Ignored, s.AgentName = e.ignoredOperation, e.name()
	relay := e.service.counts.loops.relay
	// The session may have left the routing before it was opened here.
	defer e.service.cfg.Router.Lost(e.id)
	e.service.readers.Go(func() {
		for {
			frame, err := stream.Recv()
			if err != nil {
				e.cancel()
				return
			}
			began := time.Now()
			err = s.Received(frame)
			e.step(func(now time.Time) {
				e.core.Heard(now)
				if err != nil {
					e.core.Close(now, linkv1.Close_CODE_PROTOCOL, err.Error(), 0)
				}
			})
			relay.Since(began)
		}
	})
	return pump(e.ctx, stream.Context(), s.Wake, s.Next, whileOpen(e, stream.Send))
}

// ignoredOperation counts frames about operations that the agent does not have. The log hears of those that are another
// agent's.
func (e *session) ignoredOperation(operation string, foreign bool) {
	if !foreign {
		e.service.refusals.WithLabelValues(refusedLate).Inc()
		e.log.Debug("ignoring a frame for an operation that is no longer awaited", "operation", operation)
		return
	}
	e.refuse(refusedOperation, "", "the operation is assigned to another agent", "operation", operation)
}

// pump sends what next gives until the session or the stream is over.
func pump[F any](session, stream context.Context, wakeup <-chan struct{}, next func() *F, send func(*F) error) error {
	for {
		frame := next()
		if frame != nil {
			if err := send(frame); err != nil {
				return err
			}
			continue
		}
		select {
		case <-wakeup:
		case <-session.Done():
			return status.Error(codes.Unavailable, "the session has ended")
		case <-stream.Done():
			return stream.Err()
		}
	}
}
