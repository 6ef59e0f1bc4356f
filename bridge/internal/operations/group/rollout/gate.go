package rollout

import (
	"fmt"
	"slices"
	"time"
)

const (
	// PollTTL is how long a poll by Orca allows changes. Orca polls every five seconds.
	PollTTL = 10 * time.Second
	// AbandonTimeout is how long a rollout waits for the next poll. Orca can take ten minutes to resume a task whose
	// worker died.
	AbandonTimeout = 15 * time.Minute
	// maxFastWaveDuration is the longest wave after which the next wave starts without waiting for a new poll. After a
	// longer wave, that wait costs little and rules out a cancellation during the wave.
	maxFastWaveDuration = 3 * time.Second
	// healthTTL is how long a member counts as healthy without another check.
	healthTTL = 2 * time.Second
	// verificationTTL is how long a round of checks of earlier waves allows changes. A member can get its change long
	// after its wave started: after a pause, a database outage or a takeover, or in a wave above Config.MaxConcurrent.
	verificationTTL = 10 * time.Second
	// planTTL is how long plans stay valid while the rollout waits.
	planTTL = 10 * time.Second
)

// gate is the state of the conditions for the next wave.
type waveGate struct {
	createdAt time.Time
	// waveStartedAt and waveEndedAt are zero if this owner has not seen the event for the current wave.
	waveStartedAt, waveEndedAt time.Time
	// verifyFrom is the start of the current round of checks of earlier members, and verifiedAt the end of the last
	// round.
	minHealthyAt, verifiedAt time.Time
	// stalePlans reports that the rollout has waited since its plans were made.
	stalePlans bool
	waveCount  int
}

func (g *waveGate) totalWaves(s State) int {
	if g.waveCount == 0 {
		g.waveCount = s.Waves()
	}
	return g.waveCount
}

// MayChange reports whether an Apply in flight may make its first change now. An Apply can wait for an agent and read
// objects first, and the rollout may have been stopped or paused in the meantime.
func (m *Machine) MayChange(now time.Time) bool {
	return !m.state.Stopping && m.signalsAllowChange(now)
}

// mayChange reports whether the latest signals allow a change of a member.
func (m *Machine) signalsAllowChange(now time.Time) bool {
	return m.journal.hasLease(now) && m.journal.signals.BlockedBy == "" && !m.isPaused(now)
}

// isPaused reports whether Orca has stopped polling.
func (m *Machine) isPaused(now time.Time) bool {
	return m.journal.signals.Polled && now.Sub(m.journal.polledAt) > PollTTL
}

// stopIfTimedOut stops a rollout that has waited too long for the journal or for Orca.
func (m *Machine) stopIfTimedOut(now time.Time) {
	switch {
	case m.journal.isUnavailable(now):
		m.Stop(fmt.Sprintf("the database has been unavailable for %s: %s", m.journal.outageTimeout(), m.journal.lastError))
	case m.journal.signals.Polled && m.journal.hasLease(now) && now.Sub(m.journal.polledAt) > AbandonTimeout:
		m.Stop(fmt.Sprintf("Orca has not polled the task for %s; the pipeline was canceled or timed out",
			AbandonTimeout))
	}
}

// updateWaitReason keeps State.Reason up to date while the rollout runs.
func (m *Machine) updateWaitReason(now time.Time) {
	reason := ""
	switch {
	case m.journal.lastError != "":
		reason = "waiting for the database"
	case m.journal.signals.BlockedBy != "":
		reason = "waiting for the older rollout " + m.journal.signals.BlockedBy + " to stop"
		m.gate.stalePlans = true
	case m.isPaused(now) && m.journal.signals.PollAge > PollTTL: // Otherwise, the signals may only be outdated.
		reason = "paused: Orca stopped polling the task; the pipeline was canceled, paused or timed out, " +
			"or Orca is restarting"
	}
	waiting := reason != "" || m.isPaused(now) || m.state.Count(Progressing) > 0
	if waiting && now.Sub(m.gate.createdAt) > planTTL {
		m.gate.stalePlans = true
	}
	if reason != m.state.Reason {
		m.state.Reason = reason
		m.journal.version++
	}
}

// startNextWave marks the next wave as applying once all conditions hold. It is called only between waves.
func (m *Machine) startNextWave(now time.Time) []Action {
	g, wave := &m.gate, m.state.Started+1
	if g.waveEndedAt.IsZero() {
		g.waveEndedAt = now
	}
	needsPoll := wave > 1 && wave != m.cfg.PlannedWave && g.waveEndedAt.Sub(g.waveStartedAt) > maxFastWaveDuration
	needsPlans := m.cfg.Replan && (wave != m.cfg.PlannedWave || g.stalePlans)
	if !m.signalsAllowChange(now) || needsPoll && m.journal.signals.Polled &&
		m.journal.polledAt.Before(g.waveEndedAt) || needsPlans && m.mustWaitForPreviousOwner(now) {
		g.minHealthyAt = time.Time{}
		return nil
	}
	if actions, verified := m.verifyEarlierWaves(now, wave); !verified {
		return actions
	}
	if needsPlans {
		m.journal.requiredVersion = m.journal.version
		if m.journal.savedVersion < m.journal.requiredVersion || m.journal.saveInFlight {
			return nil
		}
		m.finished = true
		return []Action{Replan{Wave: wave, Members: m.state.Names(wave)}}
	}
	for i := range m.state.Members {
		if member := &m.state.Members[i]; member.Wave == wave {
			member.Phase, member.Changed = Applying, true
		}
	}
	m.state.Started = wave
	m.journal.version++
	m.journal.requiredVersion = m.journal.version
	g.waveStartedAt, g.waveEndedAt, g.minHealthyAt, g.verifiedAt = now, time.Time{}, time.Time{}, now
	return nil
}

// mayApply reports whether members of the current wave can be changed now. It returns the checks that must pass first.
func (m *Machine) mayApply(now time.Time) (checks []Action, ok bool) {
	switch {
	case m.journal.savedVersion < m.journal.requiredVersion || !m.signalsAllowChange(now):
		m.gate.minHealthyAt = time.Time{}
		return nil, false
	case now.Sub(m.gate.verifiedAt) <= verificationTTL:
		return nil, true
	}
	if checks, ok = m.verifyEarlierWaves(now, m.state.Started); ok {
		m.gate.minHealthyAt, m.gate.verifiedAt = time.Time{}, now
	}
	return checks, ok
}

// verify checks the members before a wave again. A member can crash, or be repaired by hand, after it was healthy.
func (m *Machine) verifyEarlierWaves(now time.Time, wave int) (actions []Action, verified bool) {
	g := &m.gate
	if slices.ContainsFunc(m.state.Members, func(e Member) bool { return e.Wave < wave && e.Phase == Progressing }) {
		// The other members' results would be outdated by the time that this member is healthy.
		g.minHealthyAt = time.Time{}
		return nil, false
	}
	if g.minHealthyAt.IsZero() {
		g.minHealthyAt = now.Add(-healthTTL)
	}
	verified = true
	for i, member := range m.state.Members {
		w := &m.runtime[i]
		if member.Wave >= wave || member.Phase != Healthy || m.cfg.HealthTimeout == 0 ||
			!w.busy && w.healthyAt.After(g.minHealthyAt) {
			continue
		}
		verified = false
		if !w.busy {
			w.busy = true
			actions = append(actions, Check{Member: member.Name, Timeout: m.cfg.HealthTimeout, Verify: true})
		}
	}
	return actions, verified
}

// awaitsPreviousOwner reports whether a change that an earlier owner started may still reach a member. That owner can
// be alive and within its lease. The rollout must not end until then, because a newer rollout would stop waiting and
// be overwritten.
func (m *Machine) mustWaitForPreviousOwner(now time.Time) bool {
	return now.Sub(m.gate.createdAt) < HeartbeatTimeout &&
		slices.ContainsFunc(m.runtime, func(w memberRuntime) bool { return w.mayBeInFlight })
}
