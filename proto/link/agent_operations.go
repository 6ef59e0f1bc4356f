package link

import (
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// ReceivedOperation handles a frame from the operations stream.
func (a *Agent) ReceivedOperation(now time.Time, frame *linkv1.OperationDown) {
	a.advanceClock(now)
	if !a.session.isOpen() {
		return
	}
	a.session.liveness.recordFrame(a.now)
	l, id := &a.operations, frame.GetId()
	if id == "" {
		a.closeWithProtocolError("the bridge sent an operation frame without an ID")
		return
	}
	switch f := frame.GetFrame().(type) {
	case *linkv1.OperationDown_Start:
		served := a.accounts[f.Start.GetAccount()] != nil
		l.start(a.now, id, f.Start, served)
	case *linkv1.OperationDown_Cancel:
		l.cancel(a.now, id, f.Cancel.GetReason())
	case *linkv1.OperationDown_Received:
		l.releaseResult(a.now, id)
	case *linkv1.OperationDown_OutputCredit:
		if e := l.entries[id]; e != nil {
			e.creditLimit = addClamped(e.creditLimit, f.OutputCredit)
			l.trimOutput(e)
			l.scheduleSend(e)
		}
	}
	a.closeIfDrained()
}

// NextOperation returns the next frame for the operations stream. It returns nil if there is nothing to send or the
// flow control credit is used up. The lanes are served round-robin, and so are the operations of a lane.
func (a *Agent) NextOperation() *linkv1.OperationUp {
	if !a.session.isOpen() {
		return nil
	}
	return a.operations.nextFrame()
}

// OutputCapacity returns how many bytes the operation may pass to Output. If it returns zero, the host program must
// wait until the bridge grants more flow control credit or the operation ends.
func (a *Agent) OutputCapacity(id string) int { return a.operations.outputCapacity(id) }

// Output appends data to a running operation's output. The length of data must not exceed OutputCapacity. The Agent
// takes ownership of data.
func (a *Agent) Output(id string, data []byte) { a.operations.appendOutput(id, data) }

// Finish completes a running operation. A nil outcome is a bug in the host program and is reported as STATE_UNKNOWN.
func (a *Agent) Finish(now time.Time, id string, outcome *linkv1.Outcome) {
	a.advanceClock(now)
	a.operations.finish(a.now, id, outcome)
	a.closeIfDrained()
}

// Ledger returns the number of waiting or running operations, the number of retained results, and the size of the
// buffered output.
func (a *Agent) Ledger() (active, results, bytes int) {
	for i := range a.operations.lanes {
		lane := &a.operations.lanes[i]
		active += len(lane.activeEntries)
		results += len(lane.finishedEntries)
	}
	return active, results, a.operations.outputBytes
}
