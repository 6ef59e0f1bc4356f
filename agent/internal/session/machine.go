package session

import (
	"log/slog"
	"time"

	"github.com/fairlead/fairlead/internal/wake"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
	"github.com/fairlead/fairlead/proto/link"
)

// feedStateMachine calls feed with s.mu held. The feed function passes input to the protocol state machine.
// feedStateMachine then wakes all goroutines that may have new work.
func (s *Session) feedStateMachine(feed func(now time.Time)) {
	s.mu.Lock()
	feed(time.Now())
	s.collectActions()
	s.broadcastChange()
	pending := s.stateMachine.PendingStreams()
	hasActions := len(s.pendingActions) > 0
	s.mu.Unlock()

	if pending.Session {
		wake.Notify(s.wakeSessionWriter)
	}
	if pending.Inventory {
		wake.Notify(s.wakeInventoryWriter)
	}
	if pending.Operations {
		wake.Notify(s.wakeOperationWriter)
	}
	if hasActions {
		wake.Notify(s.wakeActionLoop)
	}
}

// collectActions moves the state machine's actions to the queue of the action loop. Actions for the connection are
// applied immediately instead, because the connection could be replaced while they are queued. The caller must hold
// s.mu.
func (s *Session) collectActions() {
	for action := s.stateMachine.NextAction(); action != nil; action = s.stateMachine.NextAction() {
		switch act := action.(type) {
		case link.OpenStreams:
			if s.conn != nil {
				s.conn.markAccepted(act.Secret)
			}
		case link.Disconnect:
			if s.conn != nil {
				s.conn.close(act)
			}
		default:
			s.pendingActions = append(s.pendingActions, action)
		}
	}
}

// broadcastChange wakes the goroutines that wait for s.changed, and those whose outbox has space again. The caller
// must hold s.mu.
func (s *Session) broadcastChange() {
	if s.changed != nil {
		close(s.changed)
		s.changed = nil
	}
	s.unblockAccounts()
}

// nextChange returns a channel that the next broadcastChange closes. The caller must hold s.mu.
func (s *Session) nextChange() <-chan struct{} {
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	return s.changed
}

// nextFrame returns a stream's next frame, or nil if there is none. Building a frame can produce actions and free
// buffer space, so nextFrame also wakes the goroutines that wait for either.
func nextFrame[F any](s *Session, next func() *F) *F {
	s.mu.Lock()
	frame := next()
	s.collectActions()
	if frame != nil {
		s.broadcastChange()
	}
	hasActions := len(s.pendingActions) > 0
	s.mu.Unlock()
	if hasActions {
		wake.Notify(s.wakeActionLoop)
	}
	return frame
}

// nextInventoryFrame is nextFrame for the inventory stream. Looking for a frame can find empty row groups, which the
// session stream reports.
func (s *Session) nextInventoryFrame() *linkv1.InventoryUp {
	return nextFrame(s, func() *linkv1.InventoryUp {
		frame := s.stateMachine.NextInventory()
		if frame == nil && s.stateMachine.PendingStreams().Session {
			wake.Notify(s.wakeSessionWriter)
		}
		return frame
	})
}

// nextAction removes and returns the next queued action, or nil if the queue is empty.
func (s *Session) nextAction() link.Action {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pendingActions) == 0 {
		s.pendingActions = nil
		return nil
	}
	action := s.pendingActions[0]
	s.pendingActions[0], s.pendingActions = nil, s.pendingActions[1:]
	return action
}

// accountLogger returns the account's logger, or the session's logger if the account has none.
func (s *Session) accountLogger(account string) *slog.Logger {
	if a := s.lookupAccount(account); a != nil && a.Log != nil {
		return a.Log
	}
	return s.cfg.Log
}

// handleEvent updates the session state for an event (link.Note) from the state machine, and logs the event.
func (s *Session) handleEvent(n link.Note) {
	log := s.accountLogger(n.Account).With("account", n.Account)
	switch n.What {
	case link.NoteAccepted:
		s.recordAcceptance(n.Account)
	case link.NoteRefused:
		s.startupGate.recordVerdict(&linkv1.AccountVerdict{Account: n.Account, Reason: n.Reason})
		s.mu.Lock()
		s.state.RejectedAccounts[n.Account] = Rejection{Reason: n.Reason, IsWaiting: n.IsWaiting}
		if a := s.accounts[n.Account]; a != nil {
			a.hasSettings = false
		}
		s.mu.Unlock()
		if n.IsWaiting {
			log.Info("account is waiting for its handover", "reason", n.Reason)
			return
		}
		wake.Notify(s.wakeReplicaSync) // Another replica may have replaced the mark that this one has declared.
		log.Error("bridge rejected the account", "reason", n.Reason)
	case link.NoteAttached, link.NoteContinued:
		log.Info("attached", "epoch", n.Epoch, "continues", n.What == link.NoteContinued)
	case link.NoteDetached:
		log.Info("detached", "epoch", n.Epoch, "reason", n.Reason)
	case link.NoteStandby:
		log.Info("account is on standby", "reason", n.Reason)
	case link.NoteRejected:
		s.metrics.objectsRejected.Inc()
		log.Warn("cannot store resource", "type", n.Group.GetType(), "key", n.Key, "reason", n.Reason)
	case link.NoteGaveUp:
		log.Error("cache is still out of sync after two resyncs", "type", n.Group.GetType(),
			"links_to", n.Group.GetRelType())
	case link.NoteDiffers:
		log.Info("cache is out of sync; resyncing", "type", n.Group.GetType(), "links_to", n.Group.GetRelType())
	case link.NoteAgreed:
		log.Debug("cache is in sync", "type", n.Group.GetType(), "links_to", n.Group.GetRelType())
	case link.NoteDraining:
		log.Info("draining", "reason", n.Reason)
	case link.NoteWithdrawn, link.NoteSwept, link.NoteDiscarded, link.NoteChecked, link.NoteRemembered,
		link.NoteProgress:
		// The agent ignores these events. Only the bridge logs them.
	}
}
