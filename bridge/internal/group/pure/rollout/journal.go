package rollout

import (
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	// TickInterval is the maximum time that the caller may wait between two calls of Machine.Next.
	TickInterval = 250 * time.Millisecond
	// heartbeatInterval is how often the owner of a rollout writes to the journal. The owner checks for a stop request
	// with each write.
	heartbeatInterval = time.Second
	// LeaseTTL is how long a successful journal write allows the owner of a rollout to start changes. This permission
	// is called the lease.
	LeaseTTL = 10 * time.Second
	// OwnerHeartbeatTimeout is how long a newer rollout waits for an older rollout whose owner has stopped writing to
	// the journal. It exceeds LeaseTTL, so that changes started within the lease have time to finish.
	OwnerHeartbeatTimeout = 45 * time.Second
	// JournalOutageTimeout is how long a rollout waits for an unavailable database. firstWriteTimeout applies instead
	// if the rollout has never been written to the journal.
	JournalOutageTimeout = 5 * time.Minute
	firstWriteTimeout    = time.Minute
	// DeadlineMargin is how long before its caller's deadline a rollout stops, so that it can still save its result.
	DeadlineMargin = 5 * time.Second
)

// journalState tracks which version of the state has been saved. Every change of the state increments version.
type journalState struct {
	version, savedVersion int
	// requiredVersion is the version that must be saved before the rollout continues.
	requiredVersion int
	// resumed is true if an earlier owner has already written the rollout to the journal.
	resumed bool

	// hasNewSignals is true if the next write must not wait for the heartbeat interval.
	hasNewSignals   bool
	saveInFlight    bool
	inFlightVersion int
	saveSentAt      time.Time
	// stateSentAt is when the last write that was not only a heartbeat was sent.
	stateSentAt time.Time

	// leaseStartedAt is when the last successful write was sent.
	leaseStartedAt time.Time
	signals        Signals
	orcaPolledAt   time.Time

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

// saveOrFinish returns a Save action if a journal write is due. It returns Finish once the final state is saved or
// saving is abandoned.
func (m *Machine) saveOrFinish(now time.Time) []Action {
	j := &m.journal
	if j.saveInFlight {
		return nil
	}
	// Do not retry the save of a rejected rollout. It changed nothing, so its caller need not wait for the database.
	isOutOfTime := !m.cfg.Deadline.IsZero() && now.Sub(m.cfg.Deadline) >= DeadlineMargin-heartbeatInterval
	gaveUp := j.isUnavailable(now) || j.lastError != "" && (m.state.Outcome == Rejected || isOutOfTime)
	if m.state.Outcome != Running && (j.savedVersion == j.version || gaveUp) {
		switch {
		case j.savedVersion == j.version:
		case m.state.Outcome == Complete && m.cfg.AutoRollback:
			// Report a failure, because the rollout will be rolled back as abandoned once the database is available.
			m.state.Outcome = Stopped
			m.state.SetReason(Problemf(reasoncode.DatabaseUnavailable,
				"the success of the rollout cannot be recorded: %s", j.lastError))
		case m.state.Outcome == Partial:
			// Turn the partial success into a failure. Without the saved state, later pipeline stages could not exclude
			// the failed members.
			m.state.Outcome = Stopped
			m.state.SetReason(Problemf(reasoncode.DatabaseUnavailable,
				"the failed members cannot be recorded: %s", j.lastError))
		case m.state.Outcome == Complete:
			m.addWarning("the success of the rollout cannot be recorded: " + j.lastError)
		case m.state.ReasonCode == reasoncode.Timeout:
			m.state.SetReason(m.timeoutProblem())
		}
		m.finished = true
		return []Action{Finish{State: m.State()}}
	}
	stateIsDue := j.savedVersion < j.requiredVersion || j.savedVersion < j.version &&
		(m.state.Stopping || now.Sub(j.stateSentAt) >= j.signals.ProgressSaveDelay)
	delay := heartbeatInterval
	switch {
	case j.lastError != "":
	case j.savedVersion < j.requiredVersion || j.hasNewSignals:
		delay = 0
	case stateIsDue:
		delay = TickInterval
	}
	if !j.saveSentAt.IsZero() && now.Sub(j.saveSentAt) < delay {
		return nil
	}
	j.saveInFlight, j.inFlightVersion, j.saveSentAt, j.hasNewSignals = true, j.savedVersion, now, false
	if stateIsDue {
		j.inFlightVersion, j.stateSentAt = j.version, now
	}
	isProgressOnly := m.state.Outcome == Running && j.savedVersion >= j.requiredVersion
	return []Action{Save{State: m.State(), StateChanged: stateIsDue, IsProgressOnly: isProgressOnly}}
}

// RefreshSignals makes the machine read the signals again without delay.
func (m *Machine) RefreshSignals() { m.journal.hasNewSignals = true }

// RecordSaveSuccess reports to the machine that a Save succeeded, together with the signals that the Save read.
func (m *Machine) RecordSaveSuccess(s Signals) {
	j := &m.journal
	j.saveInFlight, j.savedVersion, j.leaseStartedAt = false, j.inFlightVersion, j.saveSentAt
	j.signals, j.orcaPolledAt = s, j.saveSentAt.Add(-s.SinceLastOrcaPoll)
	j.failingSince, j.lastError = time.Time{}, ""
	if s.StopReason != "" {
		m.Stop(Problem{ReasonCode: s.StopCode, Reason: s.StopReason})
	}
}

// RecordSaveFailure reports that a Save failed or that its result is unknown. If another bridge has taken over the
// rollout, the caller must discard the machine instead.
func (m *Machine) RecordSaveFailure(now time.Time, reason string) {
	j := &m.journal
	j.saveInFlight, j.lastError = false, reason
	if j.failingSince.IsZero() {
		j.failingSince = now
	}
}
