package session

import linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"

// maxDatabaseMarkBytes limits what a bridge can add to the agent's next Hello.
const maxDatabaseMarkBytes = 1 << 10

// keepDatabaseMark remembers the database mark of a frame, if it has one. The caller must hold s.mu.
func (s *Session) keepDatabaseMark(mark []byte) {
	if len(mark) > 0 && len(mark) <= maxDatabaseMarkBytes {
		s.databaseMark = mark
	}
}

// nextSessionFrame returns the session stream's next frame, and completes a Hello. The caller must hold s.mu.
func (s *Session) nextSessionFrame() *linkv1.SessionUp {
	frame := s.stateMachine.NextSession()
	if hello := frame.GetHello(); hello != nil {
		hello.DatabaseMark = s.databaseMark
		s.describeReplica(hello)
	}
	return frame
}
