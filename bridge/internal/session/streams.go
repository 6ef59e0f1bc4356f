package session

import (
	"context"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// readLoop receives frames from the session stream until the stream ends.
func (sess *session) readLoop() {
	for {
		frame, err := sess.stream.Recv()
		if err != nil {
			sess.cancel()
			return
		}
		start := time.Now()
		if m := frame.GetMetrics(); m != nil {
			sess.storeAgentMetrics(m.GetText())
			sess.service.metrics.loopBusyTime.reader.Since(start)
			continue
		}
		if report := frame.GetProblemReport(); report != nil && sess.agentInfo() != nil {
			sess.receiveProblemReport(report)
		}
		if heartbeat := frame.GetHeartbeat(); heartbeat.GetAgent() != nil {
			sess.service.cfg.Directory.SetTrustedPins(sess.id, heartbeat.GetAgent().GetTrustedPins())
			heartbeat.Agent = nil // The reply does not repeat the pins.
		}
		if frame.GetHeartbeat() != nil && sess.tryBatchHeartbeat(frame) {
			sess.service.metrics.loopBusyTime.reader.Since(start)
			continue
		}
		if hello := frame.GetHello(); hello != nil {
			sess.receiveDatabaseMark(hello)
		}
		sess.updateStateMachine(func(now time.Time) {
			if hello := frame.GetHello(); hello != nil && sess.agent == nil {
				// Store the agent's details before the registry accepts its accounts, because the operations stream
				// opens earlier and needs them.
				sess.agent = hello.GetAgent()
				if sess.agent != nil {
					sess.agent.Capability = hello.GetCapability()
				}
				sess.service.unsupportedAgents.observeHello(hello, sess.remoteAddr, now)
			}
			if frame.GetGoodbye() != nil && !sess.draining {
				sess.agentStopping = true // A drained agent also sends Goodbye, but is not stopping.
			}
			sess.stateMachine.ReceivedSession(now, frame)
		})
		sess.service.metrics.loopBusyTime.reader.Since(start)
	}
}

// minBatchedHeartbeatInterval is the shortest heartbeat interval at which the replies to heartbeats are batched.
// Batching delays a reply by up to one second, which is too long for shorter intervals.
const minBatchedHeartbeatInterval = 5 * time.Second

// tryBatchHeartbeat processes a heartbeat without waking the goroutine that sends the reply. The session ticker later
// sends the replies of all sessions together, which is cheaper than one wakeup per heartbeat. tryBatchHeartbeat does
// nothing and returns false if the heartbeat interval is too short for batching.
func (sess *session) tryBatchHeartbeat(heartbeat *linkv1.SessionUp) bool {
	if sess.service.cfg.HeartbeatInterval < minBatchedHeartbeatInterval {
		return false
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.stateMachine.ReceivedSession(time.Now(), heartbeat)
	return true
}

// writeLoop sends frames on the session stream until the session ends.
func (sess *session) writeLoop() error {
	send := withCloseTimeout(sess, sess.sendSessionFrame)
	for {
		frame := sess.nextSessionFrame()
		if frame == nil {
			select {
			case <-sess.wakeSessionWriter:
				continue
			case <-sess.ctx.Done():
				return sess.flush(send)
			}
		}
		if err := send(frame); err != nil {
			return err
		}
	}
}

// flush sends the state machine's remaining frames, in particular its Close.
func (sess *session) flush(send func(*linkv1.SessionDown) error) error {
	for frame := sess.nextSessionFrame(); frame != nil; frame = sess.nextSessionFrame() {
		if err := send(frame); err != nil {
			return err
		}
	}
	return nil
}

func (sess *session) nextSessionFrame() *linkv1.SessionDown {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	frame := sess.stateMachine.NextSession()
	if welcome := frame.GetWelcome(); welcome != nil {
		welcome.AcceptsProblemReports = true
	}
	if frame == nil && sess.hangup == nil {
		frame, sess.pendingReportResponse = sess.pendingReportResponse, nil
	}
	return frame
}

// serveInventory moves frames between the inventory stream and the state machine.
func (sess *session) serveInventory(stream agentv1.AgentService_InventoryServer) error {
	defer sess.cancel() // The session ends with its inventory stream.
	sess.service.streamWG.Go(func() {
		for {
			frame, err := stream.Recv()
			if err != nil {
				sess.cancel()
				return
			}
			start := time.Now()
			sess.updateStateMachine(func(now time.Time) { sess.stateMachine.ReceivedInventory(now, frame) })
			sess.service.metrics.loopBusyTime.reader.Since(start)
		}
	})
	return sendLoop(sess.ctx, stream.Context(), sess.wakeInventoryWriter, sess.nextInventoryFrame,
		withCloseTimeout(sess,
			stream.Send))
}

// serveOperations moves frames between the operations stream and the router.
func (sess *session) serveOperations(stream agentv1.AgentService_OperationsServer) error {
	defer sess.cancel()
	sess.mu.Lock()
	capability := link.Capability(sess.agent.GetCapability())
	sess.mu.Unlock()
	s := sess.service.cfg.Router.OpenStream(sess.id, sess.processID(), capability)
	s.OnIgnoredFrame, s.AgentName = sess.recordIgnoredOperation, sess.agentName()
	relay := sess.service.metrics.loopBusyTime.relay
	// Close the router's stream here too, because cleanUp may have run before OpenStream.
	defer sess.service.cfg.Router.CloseStream(sess.id)
	sess.service.streamWG.Go(func() {
		for {
			frame, err := stream.Recv()
			if err != nil {
				sess.cancel()
				return
			}
			start := time.Now()
			err = s.HandleFrame(frame)
			sess.updateStateMachine(func(now time.Time) {
				sess.stateMachine.RecordActivity(now)
				if err != nil {
					sess.stateMachine.Close(now, linkv1.Close_CODE_PROTOCOL, err.Error(), 0)
				}
			})
			relay.Since(start)
		}
	})
	send := func(frame *linkv1.OperationDown) error { return stream.Send(sess.withDatabaseMark(frame)) }
	return sendLoop(sess.ctx, stream.Context(), s.FrameReady, s.NextFrame, withCloseTimeout(sess, send))
}

// recordIgnoredOperation counts a frame for an operation that the agent does not own. It logs a warning if the
// operation belongs to another agent.
func (sess *session) recordIgnoredOperation(operation string, foreign bool) {
	if !foreign {
		sess.service.rejections.WithLabelValues(rejectedLateFrame).Inc()
		sess.log.Debug("ignoring a frame for an operation that is no longer awaited", "operation", operation)
		return
	}
	sess.recordRejection(rejectedOperation, "", "the operation is assigned to another agent", "operation", operation)
}

// sendLoop sends the frames that next returns until the session or the stream ends.
func sendLoop[F any](session, stream context.Context, wakeup <-chan struct{}, next func() *F,
	send func(*F) error) error {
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
