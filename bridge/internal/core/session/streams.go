package session

import (
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/operations"
	"github.com/fairlead/fairlead/bridge/internal/core/session/agentversion"
	agentv1 "github.com/fairlead/fairlead/proto/gen/fairlead/agent/v1"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// handleSessionFrame processes a frame from the session stream.
func (sess *session) handleSessionFrame(frame *linkv1.SessionUp) {
	if !sess.isAdmitted && !sess.requestAdmission(frame.GetHello()) {
		return
	}
	sess.isAdmitted = true

	defer sess.service.metrics.loopBusyTime.reader.Since(time.Now())
	if m := frame.GetMetrics(); m != nil {
		sess.storeAgentMetrics(m.GetText())
		return
	}
	if report := frame.GetProblemReport(); report != nil && sess.AgentInfo() != nil {
		sess.receiveProblemReport(report)
	}
	if heartbeat := frame.GetHeartbeat(); heartbeat.GetAgent() != nil {
		sess.service.cfg.Directory.SetTrustedPins(sess.id, heartbeat.GetAgent().GetTrustedPins())
		heartbeat.Agent = nil // The reply does not repeat the pins.
	}
	if frame.GetHeartbeat() != nil && sess.tryBatchHeartbeat(frame) {
		return
	}
	if hello := frame.GetHello(); hello != nil {
		sess.receiveDatabaseMark(hello)
	}
	if declared := frame.GetAccounts(); declared != nil && !sess.requestResize(declared.GetAccounts()) {
		return
	}
	sess.updateStateMachine(func(now time.Time) {
		if hello := frame.GetHello(); hello != nil && sess.agent == nil {
			// Store the agent's details before the registry accepts its accounts, because the operations stream
			// opens earlier and needs them.
			sess.agent = hello.GetAgent()
			if sess.agent != nil {
				sess.agent.Capability = hello.GetCapability()
				sess.isTooOld = agentversion.Check(sess.agent) != nil
			}
			sess.service.UnsupportedAgents.ObserveHello(hello, sess.remoteAddr, now)
		}
		if frame.GetGoodbye() != nil && !sess.draining {
			sess.agentStopping = true // A drained agent also sends Goodbye, but is not stopping.
		}
		sess.stateMachine.ReceivedSession(now, frame)
	})
}

// receiveProblemReport passes on an agent's problems, and queues the response.
func (sess *session) receiveProblemReport(report *linkv1.ProblemReport) {
	response := sess.service.Problems.Receive(sess, report)
	if response == nil {
		return
	}
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.pendingReportResponse = &linkv1.SessionDown{
		Frame: &linkv1.SessionDown_ServedElsewhere{ServedElsewhere: response}}
	sess.sessionWriter.Notify()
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
	sess.requestTick()
	return true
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

// openInventory returns the loop that moves frames between the inventory stream and the state machine.
func (sess *session) openInventory(stream agentv1.AgentService_InventoryServer) streamLoop {
	writer := newFrameWriter(sess, sess.nextInventoryFrame, stream.Send)
	sess.inventoryWriter.Store(writer)
	writer.Notify()

	return newReceiveLoop(sess, stream, sess.handleInventoryFrame, func() error {
		sess.stopWriter(writer)
		return errSessionEnded
	})
}

func (sess *session) handleInventoryFrame(frame *linkv1.InventoryUp) {
	defer sess.service.metrics.loopBusyTime.reader.Since(time.Now())
	sess.updateStateMachine(func(now time.Time) { sess.stateMachine.ReceivedInventory(now, frame) })
}

// openOperations returns the loop that moves frames between the operations stream and the router.
func (sess *session) openOperations(stream agentv1.AgentService_OperationsServer) streamLoop {
	router := sess.service.cfg.Router
	routed := router.OpenStream(sess.id, sess.ProcessID(), link.Capability(sess.AgentInfo().GetCapability()))
	routed.OnIgnoredFrame = sess.recordIgnoredOperation
	routed.AgentName = sess.AgentName()

	writer := newFrameWriter(sess, routed.NextFrame, func(frame *linkv1.OperationDown) error {
		return stream.Send(sess.withDatabaseMark(frame))
	})
	routed.SetWriter(writer)

	handle := func(frame *linkv1.OperationUp) { sess.handleOperationFrame(routed, frame) }
	return newReceiveLoop(sess, stream, handle, func() error {
		sess.stopWriter(writer)
		router.CloseStream(sess.id) // cleanUp may have run before OpenStream.
		return errSessionEnded
	})
}

func (sess *session) handleOperationFrame(routed *operations.Stream, frame *linkv1.OperationUp) {
	defer sess.service.metrics.loopBusyTime.relay.Since(time.Now())
	err := routed.HandleFrame(frame)
	sess.updateStateMachine(func(now time.Time) {
		sess.stateMachine.RecordActivity(now)
		if err != nil {
			sess.stateMachine.Close(now, linkv1.Close_CODE_PROTOCOL, err.Error(), 0)
		}
	})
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
