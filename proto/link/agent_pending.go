package link

// PendingStreams has the streams on which an agent may have a frame to send.
type PendingStreams struct{ Session, Inventory, Operations bool }

// PendingStreams returns the streams for which the host program must call NextSession, NextInventory or NextOperation.
// The other writers need not wake up.
func (a *Agent) PendingStreams() PendingStreams {
	return PendingStreams{
		Session:    a.session.hasPendingFrames(),
		Inventory:  a.accountsToSend.len() > 0,
		Operations: a.operations.mayHaveFrame(),
	}
}

// hasPendingFrames reports whether NextSession may return a frame. NextSession checks it too, so they cannot disagree.
func (s *agentSession) hasPendingFrames() bool {
	if s == nil {
		return false
	}
	hasControlFrame := s.helloPending || s.heartbeatPending || s.goodbyePending
	hasAccountUpdate := s.declarationPending || s.clusterInfoPending || s.syncStatusPending
	responses := len(s.pendingAssignmentRejections) + len(s.pendingRelisted) + s.pendingHandoverResults.len()
	return hasControlFrame || hasAccountUpdate || responses > 0
}
