package rollout

import "time"

// This file checks all changed members again before a rollout succeeds.

// maxFinalChecks limits how often a slow final check is repeated. In a large fleet, some member is always replacing a
// pod, so there may be no moment at which all members are healthy.
const maxFinalChecks = 2

// finalCheck is the state of the check that follows the last wave.
type finalCheck struct {
	// startedAt is zero while no check is running.
	startedAt time.Time
	slowCount int
}

// finishWaves ends a rollout whose last wave has ended. Until then, it returns the health checks that must come first.
// Those come after every other wait, so that a success describes the members as they are when it is reported.
func (m *Machine) finishWaves(now time.Time) []Action {
	switch {
	case !m.journal.hasLease(now):
		// Do not finish without a lease. A newer rollout may have superseded this rollout, whose manifests must then
		// not become the desired state.
	case m.mustWaitForPreviousOwner(now):
	case m.state.CountMembers(Healthy, Applied) == 0:
		m.end(Stopped)
	case m.mustWaitForFinalPoll(now):
	default:
		return m.runFinalCheck(now)
	}
	m.finalCheck.startedAt = time.Time{}
	return nil
}

func (m *Machine) runFinalCheck(now time.Time) []Action {
	c := &m.finalCheck
	if c.startedAt.IsZero() {
		c.startedAt = now
	}
	checks, verified := m.recheckMembers(m.state.StartedWaveCount+1, c.startedAt.Add(-healthTTL))
	switch {
	case !verified:
	case now.Sub(c.startedAt) > verificationTTL && c.slowCount+1 < maxFinalChecks:
		// The results of the fast members and Orca's last poll are out of date.
		c.startedAt, c.slowCount, m.gate.waveEndedAt = time.Time{}, c.slowCount+1, now
	default:
		m.end(m.state.SuccessfulOutcome())
	}
	return checks
}
