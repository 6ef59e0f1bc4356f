package rollout

import "time"

const (
	// TickInterval is the longest time between two calls of Machine.Next.
	TickInterval = 250 * time.Millisecond
	// heartbeatInterval is how often an owner writes to the journal, and so how soon it sees a stop request.
	heartbeatInterval = time.Second
	// LeaseTTL is how long a journal write allows changes.
	LeaseTTL = 10 * time.Second
	// SilenceTimeout is how long an owner must have been silent before a newer rollout stops waiting for it. It leaves
	// time for the changes that the owner started within its lease.
	HeartbeatTimeout = 45 * time.Second
	// JournalTimeout is how long a rollout waits for an unavailable database, and firstWriteTimeout how long it waits
	// before it has ever reached the journal.
	JournalOutageTimeout = 5 * time.Minute
	firstWriteTimeout    = time.Minute
)

// journal tracks which version of the state has been saved. Every change of the state increments version.
type journalState struct {
	version, savedVersion int
	// requiredVersion is the version that must be saved before the rollout continues.
	requiredVersion int
	// resumed reports that an earlier owner has reached the journal.
	resumed bool

	saveInFlight bool
	sentVersion  int
	sentAt       time.Time

	// leaseFrom is when the last successful write was sent.
	leaseStartedAt time.Time
	signals        Signals
	polledAt       time.Time

	failingSince time.Time
	lastError    string
}

func (j *journalState) hasLease(now time.Time) bool {
	return !j.leaseStartedAt.IsZero() && now.Sub(j.leaseStartedAt) <= LeaseTTL
}

func (j *journalState) outageTimeout() time.Duration {
	if j.leaseStartedAt.IsZero() && !j.resumed {
		return firstWriteTimeout
	}
	return JournalOutageTimeout
}

func (j *journalState) isUnavailable(now time.Time) bool {
	return !j.failingSince.IsZero() && now.Sub(j.failingSince) > j.outageTimeout()
}

// record saves the state when a write is due, and finishes an ended rollout once its state is saved.
func (m *Machine) saveOrFinish(now time.Time) []Action {
	j := &m.journal
	if j.saveInFlight {
		return nil
	}
	// A rejection changed nothing, so its caller does not wait for the database.
	gaveUp := j.isUnavailable(now) || m.state.Outcome == Rejected && j.lastError != ""
	if m.state.Outcome != Running && (j.savedVersion == j.version || gaveUp) {
		if j.savedVersion != j.version && m.state.Outcome == Partial {
			// Without a saved state, later pipeline stages could not exclude the failed members.
			m.state.Outcome, m.state.Reason = Stopped, "the failed members cannot be recorded: "+j.lastError
		}
		m.finished = true
		return []Action{Finish{State: m.State()}}
	}
	delay := heartbeatInterval
	switch {
	case j.lastError != "":
	case j.savedVersion < j.requiredVersion:
		delay = 0
	case j.savedVersion < j.version:
		delay = TickInterval
	}
	if !j.sentAt.IsZero() && now.Sub(j.sentAt) < delay {
		return nil
	}
	j.saveInFlight, j.sentVersion, j.sentAt = true, j.version, now
	return []Action{Save{State: m.State(), Changed: j.savedVersion < j.version}}
}

// Saved reports that a Save succeeded.
func (m *Machine) Saved(s Signals) {
	j := &m.journal
	j.saveInFlight, j.savedVersion, j.leaseStartedAt = false, j.sentVersion, j.sentAt
	j.signals, j.polledAt = s, j.sentAt.Add(-s.PollAge)
	j.failingSince, j.lastError = time.Time{}, ""
	if s.Stop != "" {
		m.Stop(s.Stop)
	}
}

// SaveFailed reports that a Save failed or that its result is unknown. An owner that learns that another bridge took
// the rollout over discards its machine instead.
func (m *Machine) SaveFailed(now time.Time, reason string) {
	j := &m.journal
	j.saveInFlight, j.lastError = false, reason
	if j.failingSince.IsZero() {
		j.failingSince = now
	}
}
