package session

import (
	"bytes"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// DatabaseMarks issues and checks the values with which agents reveal a restored database. It is implemented by
// continuity.Detector. Its methods do not wait for the database.
type DatabaseMarks interface {
	// Current returns the mark for agents to keep, or nil if they must keep their previous mark.
	Current() []byte
	// Return accepts the mark that an agent kept.
	Return(mark []byte)
	// LastRestore returns when any bridge last detected a restore, in Unix milliseconds, or 0.
	LastRestore() int64
}

// receiveDatabaseMark passes on the mark in the session's first Hello. It must precede the session's registration,
// which makes the agent available for operations.
func (sess *session) receiveDatabaseMark(hello *linkv1.Hello) {
	marks := sess.service.cfg.DatabaseMarks
	if marks == nil || sess.AgentInfo() != nil {
		return
	}
	marks.Return(hello.GetDatabaseMark())
	sess.mu.Lock()
	defer sess.mu.Unlock()
	sess.markReceived = true
}

// nextDatabaseMark returns the current mark, or nil if the agent already has it. Marks accompany other frames, so that
// they cause no wakeups of their own.
func (sess *session) nextDatabaseMark() []byte {
	sess.mu.Lock()
	defer sess.mu.Unlock()
	if !sess.markReceived {
		return nil // A new mark would replace one that no bridge has checked.
	}
	mark := sess.service.cfg.DatabaseMarks.Current()
	if mark == nil || bytes.Equal(mark, sess.sentMark) {
		return nil
	}
	sess.sentMark = mark
	return mark
}

func (sess *session) sendSessionFrame(frame *linkv1.SessionDown) error {
	return sess.stream.Send(&linkv1.SessionDown{Frame: frame.GetFrame(), DatabaseMark: sess.nextDatabaseMark()})
}

// withDatabaseMark returns a copy of frame with the current mark, because the router may send frame again.
func (sess *session) withDatabaseMark(frame *linkv1.OperationDown) *linkv1.OperationDown {
	marked := &linkv1.OperationDown{Id: frame.GetId(), Frame: frame.GetFrame(), DatabaseMark: sess.nextDatabaseMark()}
	marked.ProtoReflect().SetUnknown(frame.ProtoReflect().GetUnknown()) // A newer bridge may have relayed the frame.
	return marked
}
