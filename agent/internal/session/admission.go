package session

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/agent/internal/cluster"
)

// maxAdmittedResources limits the resources that are processed at the same time. One can be decoded while another is
// rendered under Session.mu. More would only queue for that lock, ahead of the streams and of quiet accounts.
const maxAdmittedResources = 2

// admissionKey is the context key for the time at which Admit was called.
type admissionKey struct{}

var _ cluster.BoundedSink = (*accountSink)(nil)

// Admit implements cluster.BoundedSink. A caller never holds a slot while it waits for outbox space, so a full outbox
// does not block other accounts.
func (a *accountSink) Admit(ctx context.Context, process func(context.Context)) error {
	s, readAt := a.session, time.Now()
	for {
		select {
		case s.admissionSlots <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		unblocked := a.outboxUnblocked()
		if unblocked == nil {
			break
		}
		<-s.admissionSlots
		since := time.Now()
		select {
		case <-unblocked:
		case <-ctx.Done():
		}
		s.metrics.observeOutboxWait(since)
	}
	defer func() { <-s.admissionSlots }()
	process(context.WithValue(ctx, admissionKey{}, readAt))
	return nil
}

// outboxUnblocked returns a channel that is closed when the account need not wait for outbox space anymore, or nil if
// it need not wait now.
func (a *accountSink) outboxUnblocked() <-chan struct{} {
	s := a.session
	s.mu.Lock()
	defer s.mu.Unlock()
	if !a.isBlocked() {
		return nil
	}
	if s.blockedAccounts[a] == nil {
		s.blockedAccounts[a] = make(chan struct{})
	}
	return s.blockedAccounts[a]
}

// isBlocked reports whether the account must wait for outbox space. The caller must hold Session.mu.
func (a *accountSink) isBlocked() bool {
	return !a.removed && !a.session.stateMachine.HasOutboxSpace(a.name)
}

// unblockAccounts wakes the accounts that need not wait anymore. The caller must hold s.mu.
func (s *Session) unblockAccounts() {
	for a, unblocked := range s.blockedAccounts {
		if !a.isBlocked() {
			close(unblocked)
			delete(s.blockedAccounts, a)
		}
	}
}
