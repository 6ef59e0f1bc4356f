package link

import (
	"strconv"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file handles the frames that agents send about operations.

// Ignores reports whether Received would ignore a session's frame, and why. late is true if no caller is waiting for
// the frame's operation, or if this agent process has already rejected it. foreign is true if the operation belongs to
// another agent process.
func (o *Operations) Ignores(session string, frame *linkv1.OperationUp) (late, foreign bool) {
	s := o.sessions[session]
	if s == nil {
		return true, false
	}
	op := o.byWireID[frame.GetId()]
	if op == nil || op.rejectionsByInstance[s.instance] != nil {
		return true, false
	}
	return false, !op.belongsTo(s)
}

// Received handles a frame from a session's operations stream. An error means that the agent violated the protocol, and
// the host program must close the session.
func (o *Operations) Received(now time.Time, session string, frame *linkv1.OperationUp) error {
	s := o.sessions[session]
	if s == nil {
		return nil
	}
	op := o.byWireID[frame.GetId()]
	owned := op != nil && op.belongsTo(s)
	switch f := frame.GetFrame().(type) {
	case *linkv1.OperationUp_Output:
		if !owned {
			return nil
		}
		return o.handleOutput(op, f.Output)
	case *linkv1.OperationUp_Outcome:
		// Acknowledge the outcome even if no caller is waiting for it, so that the agent can free the result.
		if s.sendQueue.len() < 4*o.cfg.Open {
			o.enqueue(s, queuedFrame{kind: frameOutcomeAck, wireID: frame.GetId()})
		}
		if owned {
			o.handleOutcome(now, s, op, f.Outcome)
			o.removeFinished()
		}
	}
	return nil
}

// handleOutput delivers each byte to the caller exactly once. A resumed operation may resend output that was already
// received.
func (o *Operations) handleOutput(op *openOperation, out *linkv1.Output) error {
	data, offset := out.GetData(), out.GetOffset()
	switch {
	case offset > op.receivedBytes:
		return &ProtocolError{Operation: op.ID, What: "output is missing: " +
			strconv.FormatUint(offset-op.receivedBytes,
				10) + " bytes"}
	case offset+uint64(len(data)) > op.grantedBytes:
		return &ProtocolError{Operation: op.ID, What: "output exceeds the flow control window"}
	case offset+uint64(len(data)) <= op.receivedBytes:
		return nil
	}
	data = data[op.receivedBytes-offset:]
	op.receivedBytes += uint64(len(data))
	o.events.push(Output{ID: op.ID, Data: data})
	return nil
}

// handleOutcome finishes an operation with the outcome that the agent reported. In two cases it tries to reassign the
// operation instead:
//   - The agent did not start the operation.
//   - The agent lost the result of a read before any output was delivered.
func (o *Operations) handleOutcome(now time.Time, s *operationSession, op *openOperation, outcome *linkv1.Outcome) {
	op.outcomeReceivedAt = now
	switch state := outcome.GetState(); {
	case state == linkv1.Outcome_STATE_NOT_STARTED && op.receivedBytes == 0:
		if op.rejectionsByInstance == nil {
			op.rejectionsByInstance = make(map[string]*linkv1.Outcome)
		}
		op.rejectionsByInstance[s.instance] = outcome
		o.markNotStarted(op)
		if !o.shouldReassign(now, op, outcome) {
			o.finish(op, outcome, false)
			return
		}
		o.assign(now, op)
	case state == linkv1.Outcome_STATE_RESULT_LOST && !op.Mutation && op.receivedBytes == 0 && !op.canceled &&
		op.attempts < maxReadAttempts:
		delete(o.byWireID, op.wireID)
		op.attempts++
		op.wireID = op.ID + "~" + strconv.Itoa(op.attempts)
		o.byWireID[op.wireID] = op
		o.markNotStarted(op)
		o.assign(now, op)
	default:
		o.finish(op, outcome, false)
	}
}

// shouldReassign reports whether an operation that an agent did not start is still wanted, and another agent can take
// it now or after the leaving agent has been replaced.
func (o *Operations) shouldReassign(now time.Time, op *openOperation, rejection *linkv1.Outcome) bool {
	if op.canceled {
		return false
	}
	return o.pickSession(now, op) != nil || rejection.GetLeaving()
}
