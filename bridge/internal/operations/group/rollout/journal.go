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
	SilenceTimeout = 45 * time.Second
	// JournalTimeout is how long a rollout waits for an unavailable database, and firstWriteTimeout how long it waits
	// before it has ever reached the journal.
	JournalTimeout    = 5 * time.Minute
	firstWriteTimeout = time.Minute
)

// journal tracks which version of the state has been saved. Every change of the state increments version.
type journal struct {
	version, savedVersion int
	// requiredVersion is the version that must be saved before the rollout continues.
	requiredVersion int
	// resumed reports that an earlier owner has reached the journal.
	resumed bool

	inFlight    bool
	sentVersion int
	sentAt      time.Time

	// leaseFrom is when the last successful write was sent.
	leaseFrom time.Time
	signals   Signals
	polledAt  time.Time

	failingSince time.Time
	lastError    string
}

func (j *journal) hasLease(now time.Time) bool {
	return !j.leaseFrom.IsZero() && now.Sub(j.leaseFrom) <= LeaseTTL
}

func (j *journal) timeout() time.Duration {
	if j.leaseFrom.IsZero() && !j.resumed {
		return firstWriteTimeout
	}
	return JournalTimeout
}

func (j *journal) isUnavailable(now time.Time) bool {
	return !j.failingSince.IsZero() && now.Sub(j.failingSince) > j.timeout()
}

// record saves the state when a write is due, and finishes an ended rollout once its state is saved.
func (m *Machine) record(now time.Time) []Action {
	j := &m.journal
	if j.inFlight {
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
	j.inFlight, j.sentVersion, j.sentAt = true, j.version, now
	return []Action{Save{State: m.State(), Changed: j.savedVersion < j.version}}
}

// Saved reports that a Save succeeded.
func (m *Machine) Saved(s Signals) {
	j := &m.journal
	j.inFlight, j.savedVersion, j.leaseFrom = false, j.sentVersion, j.sentAt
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
	j.inFlight, j.lastError = false, reason
	if j.failingSince.IsZero() {
		j.failingSince = now
	}
}
