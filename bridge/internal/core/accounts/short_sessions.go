package accounts

import (
	"cmp"
	"time"

	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file detects an agent that does not stay connected, although each outage is as brief as an ordinary restart.

const (
	// stableSessionPeriod is how long a session must last to show that the agent stays connected.
	stableSessionPeriod = time.Minute
	// deliberateRestartPeriod is the age from which a session that the agent ends gracefully does not count as short.
	deliberateRestartPeriod = 30 * time.Second
	// maxRestartDelay exceeds the kubelet's longest backoff. A longer outage is not part of a crash loop.
	maxRestartDelay = 6 * time.Minute
	// An agent is unstable after minShortSessions in a row, or after minAbruptSessions that ended without a Goodbye.
	minShortSessions, minAbruptSessions = 3, 2
)

// EndedSession describes a session that the bridge did not ask to end.
type EndedSession struct {
	Accounts           []string
	StartedAt, EndedAt time.Time
	IsGraceful         bool
	// HasStalled is true if the bridge received nothing for a long time before the end. Such a session counts as short
	// at any age, because a connection that stalls again and again causes only two sessions in a minute.
	HasStalled bool
}

func (s EndedSession) isShort() bool {
	if s.IsGraceful {
		return s.EndedAt.Sub(s.StartedAt) < deliberateRestartPeriod
	}
	return s.EndedAt.Sub(s.StartedAt) < stableSessionPeriod
}

// ObserveSessionEnd counts a short session for the accounts that it leaves without an agent. Call it before the session
// is removed from the directory.
func (r *Registry) ObserveSessionEnd(session EndedSession) {
	if !session.isShort() && !session.HasStalled {
		return
	}
	for _, name := range session.Accounts {
		account, _ := r.Get(name)
		if hasReplica := len(account.LocalSessionIDs) > 1 || len(account.OtherBridges) > 0; hasReplica {
			continue
		}
		followsOutage := session.isShort() && isRestartOutage(session.StartedAt.Sub(account.LastSeen))
		r.queueShortSession(name, session, followsOutage)
	}
}

// queueShortSession keeps the earlier sessions that are not written yet, as far as they can affect the result.
func (r *Registry) queueShortSession(name string, session EndedSession, followsOutage bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	key := observationKey{name, observedShortSession}
	earlier := cmp.Or(r.observations.unwritten[key], &observation{apply: func(*linkv1.Facts) {}})
	if r.accounts[name] == nil || earlier.sessionCount >= minShortSessions {
		return
	}
	r.observations.unwritten[key] = &observation{sessionCount: earlier.sessionCount + 1, apply: func(f *linkv1.Facts) {
		earlier.apply(f)
		f.ShortSessions = addShortSession(f.GetShortSessions(), session, followsOutage)
	}}
}

func addShortSession(previous *linkv1.ShortSessions, session EndedSession, followsOutage bool) *linkv1.ShortSessions {
	isCounted := previous.GetLastEndedAtMs() >= session.EndedAt.UnixMilli() // A failed write may have been committed.
	if isCounted || hasTooManyShortSessions(previous) {
		return previous // A lasting crash loop causes no more writes.
	}

	next := &linkv1.ShortSessions{Count: previous.GetCount() + 1, AbruptCount: previous.GetAbruptCount(),
		OutageCount: previous.GetOutageCount(), LastEndedAtMs: session.EndedAt.UnixMilli()}
	if !session.IsGraceful {
		next.AbruptCount++
	}
	if followsOutage {
		next.OutageCount++
	}
	return next
}

func isRestartOutage(gap time.Duration) bool { return gap > ReconnectTimeout && gap < maxRestartDelay }

func hasTooManyShortSessions(s *linkv1.ShortSessions) bool {
	return s.GetCount() >= minShortSessions || s.GetAbruptCount() >= minAbruptSessions || s.GetOutageCount() > 1
}

// IsUnstable reports whether the account's agent keeps disconnecting.
func (a Account) IsUnstable(now time.Time) bool {
	sessions := a.Facts.GetShortSessions()
	if hasTooManyShortSessions(sessions) {
		return true
	}
	if sessions.GetOutageCount() == 0 {
		return false
	}

	// A short session between two outages is enough. Waiting for the next one would take more than a minute.
	outageEnd := now
	if a.IsConnected() {
		outageEnd = a.ConnectedSince
	}
	return isRestartOutage(outageEnd.Sub(time.UnixMilli(sessions.GetLastEndedAtMs())))
}

func (a Account) hasStableLocalSession(now time.Time) bool {
	return len(a.LocalSessionIDs) > 0 && now.Sub(a.ConnectedSince) >= stableSessionPeriod
}
