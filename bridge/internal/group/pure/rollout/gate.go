package rollout

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	// OrcaPollTTL is how long after Orca's last poll of the task a rollout may still change members. Orca sleeps for
	// five seconds between polls, and the plugin holds each poll for up to three seconds. Only a poll's arrival counts.
	// A StageReport of a running stage also counts as a poll.
	OrcaPollTTL = 10 * time.Second
	// OrcaPollTimeout is how long a rollout waits for Orca's next poll, or its next report of a pause, before it
	// stops. Orca can take ten minutes to resume a task whose worker died.
	OrcaPollTimeout = 15 * time.Minute
	// resumedPollTimeout is the least time that a new owner waits, because Orca cannot poll while Clouddriver is down.
	resumedPollTimeout = 10 * time.Minute
	// maxFastWaveDuration is the longest that a wave may take for the next wave to start immediately. After a slower
	// wave, the next wave waits for a new poll from Orca, which proves that the pipeline was not canceled during the
	// wave.
	maxFastWaveDuration = 3 * time.Second
	// healthTTL is how long a member counts as healthy without another check.
	healthTTL = 2 * time.Second
	// verificationTTL is how long members may be changed after the earlier waves were last verified as healthy. The
	// limit is needed because a member can be changed long after its wave started: after a pause, a database outage or
	// a takeover, or in a wave with more members than a concurrency limit allows.
	verificationTTL = 10 * time.Second
	// planTTL is how long the members' plans stay valid while the rollout waits. After a longer wait, the clusters may
	// have changed, so the next wave needs new plans.
	planTTL = 10 * time.Second
)

// pausedReason is the State.Reason of a rollout that waits for Orca to poll its task.
const pausedReason = "paused: Orca stopped polling the task; the pipeline was canceled, paused or timed out, " +
	"or Orca is slow or restarting"

// waveGate holds the state that determines when the next wave may start.
type waveGate struct {
	createdAt time.Time
	// waveStartedAt and waveEndedAt are the start and end of the current wave. Each is zero if it has not happened
	// since this machine was created.
	waveStartedAt, waveEndedAt time.Time
	// recheckStartedAt is set while the members of earlier waves are being checked again. Each of those members must
	// have passed a health check after this time. verifiedAt is when all of them last passed.
	recheckStartedAt, verifiedAt time.Time
	awaitsPollSince              time.Time
	// hasStalePlans is true if the rollout has been delayed since its plans were made, so that they may be out of date.
	hasStalePlans bool
	waveCount     int
}

func (g *waveGate) totalWaves(s State) int {
	if g.waveCount == 0 {
		g.waveCount = s.WaveCount()
	}
	return g.waveCount
}

// MayChange reports whether an Apply or a Verify in flight may make a change now. Both can wait for an agent and read
// objects first, and the rollout may have been stopped or paused in the meantime.
func (m *Machine) MayChange(now time.Time) bool {
	return m.state.Outcome == Running && !m.state.Stopping && m.signalsAllowChange(now)
}

// signalsAllowChange reports whether the latest signals from the journal allow a member to be changed.
func (m *Machine) signalsAllowChange(now time.Time) bool {
	return m.journal.hasLease(now) && m.journal.signals.BlockingRolloutID == "" && !m.isPaused(now)
}

// ReasonCode returns State.ReasonCode without copying the state.
func (m *Machine) ReasonCode() reasoncode.Code { return m.state.ReasonCode }

// isPaused reports whether the pipeline is paused, or Orca has stopped polling the rollout's task.
func (m *Machine) isPaused(now time.Time) bool {
	return m.journal.signals.PipelineIsPaused ||
		m.journal.signals.OrcaHasPolled && now.Sub(m.journal.orcaPolledAt) > OrcaPollTTL
}

// isAbandoned reports whether Orca has neither polled the task nor confirmed a pause within OrcaPollTimeout.
func (m *Machine) isAbandoned(now time.Time) bool {
	if now.Sub(m.gate.createdAt) < resumedPollTimeout {
		return false
	}
	if m.journal.signals.PipelineIsPaused {
		return m.journal.signals.SincePauseReport > OrcaPollTimeout
	}
	return m.journal.signals.OrcaHasPolled && now.Sub(m.journal.orcaPolledAt) > OrcaPollTimeout
}

// stopIfTimedOut stops a rollout that has waited too long for the journal or for Orca.
func (m *Machine) stopIfTimedOut(now time.Time) {
	switch {
	case m.journal.isUnavailable(now):
		m.Stop(Problemf(reasoncode.DatabaseUnavailable,
			"the database has been unavailable for %s: %s", m.journal.outageTimeout(), m.journal.lastError))
	case m.journal.hasLease(now) && m.isAbandoned(now):
		m.Stop(Problemf(reasoncode.StageAbandoned,
			"Orca has not polled the task for %s; the pipeline was canceled or timed out",
			OrcaPollTimeout))
	}
}

// updateWaitReason keeps State.Reason up to date while the rollout runs.
func (m *Machine) updateWaitReason(now time.Time) {
	var reason Problem
	switch {
	case m.journal.lastError != "":
		reason = Problemf(reasoncode.DatabaseUnavailable, "waiting for the database")
	case m.journal.signals.BlockingRolloutID != "":
		reason = Problemf(reasoncode.WaitingForRollout, "waiting for the older rollout %s to end",
			m.journal.signals.BlockingRolloutID)
		m.gate.hasStalePlans = true
	case m.journal.signals.PipelineIsPaused:
		reason = Problemf(reasoncode.Paused, "paused: the pipeline is paused")
	case m.isPaused(now) && m.journal.signals.SinceLastOrcaPoll > OrcaPollTTL:
		// Also check SinceLastOrcaPoll, which the journal reported. isPaused alone can be true just because the journal
		// has not been read recently.
		reason = Problemf(reasoncode.Paused, pausedReason)
	}
	waiting := reason.ReasonCode != "" || m.isPaused(now) || m.state.CountMembers(Progressing, Soaking, Verifying) > 0
	if waiting && now.Sub(m.gate.createdAt) > planTTL {
		m.gate.hasStalePlans = true
	}
	if reason.Reason != m.state.Reason {
		m.state.SetReason(reason)
		m.journal.version++
	}
}

// startNextWave marks the members of the next wave as applying, once that wave may start. Until then, it returns the
// health checks or the Replan that must come first. It is called only while no member is applying or
// progressing. If members of the current wave are still waiting, it starts their next batch in the same way.
func (m *Machine) startNextWave(now time.Time) []Action {
	g, wave := &m.gate, m.state.nextWave()
	isPlanned := m.cfg.PlannedWave == m.state.nextPlanID()
	if g.waveEndedAt.IsZero() {
		g.waveEndedAt = now
	}
	needsPoll := m.state.StartedWaveCount > 0 && !isPlanned && g.waveEndedAt.Sub(g.waveStartedAt) > maxFastWaveDuration
	needsPlans := m.cfg.ReplanEachWave && (!isPlanned || g.hasStalePlans)
	if !m.signalsAllowChange(now) || needsPoll && m.mustWaitForPoll() || needsPlans && m.mustWaitForPreviousOwner(now) {
		g.recheckStartedAt = time.Time{}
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
		return []Action{Replan{Wave: m.state.nextPlanID(), Members: m.state.nextBatch(wave)}}
	}
	m.startBatch(wave)
	m.state.StartedWaveCount = wave
	g.waveStartedAt, g.waveEndedAt, g.recheckStartedAt, g.verifiedAt = now, time.Time{}, time.Time{}, now
	return nil
}

// mustWaitForFinalPoll reports whether a rollout whose last wave has ended must wait for Orca before it succeeds. Only
// a later poll proves that the pipeline was not canceled during that wave, which would require an automatic rollback.
func (m *Machine) mustWaitForFinalPoll(now time.Time) bool {
	if m.gate.waveEndedAt.IsZero() {
		m.gate.waveEndedAt = now
	}
	return m.cfg.AutoRollback && m.mustWaitForPoll()
}

// mustWaitForPoll reports whether Orca has yet to confirm the stage since the end of the last wave.
func (m *Machine) mustWaitForPoll() bool {
	if !m.journal.signals.OrcaHasPolled || !m.journal.orcaPolledAt.Before(m.gate.waveEndedAt) {
		return false
	}
	m.gate.awaitsPollSince = m.gate.waveEndedAt
	return true
}

// AwaitsPollSince returns the start of the latest wait for a poll, or zero. The caller can shorten each wait with a
// StageReport, followed by RefreshSignals.
func (m *Machine) AwaitsPollSince() time.Time { return m.gate.awaitsPollSince }

// IsFinishing reports whether the rollout has started and has no long soak left, so that it may end at any moment.
func (m *Machine) IsFinishing() bool {
	return m.state.StartedWaveCount > 0 &&
		!slices.ContainsFunc(m.state.Waves, func(w Wave) bool { return w.SoakLeft > OrcaPollTTL })
}

// mayApply reports whether members of the current wave can be changed now. If the members of earlier waves must be
// checked again first, it returns those HealthCheck actions.
func (m *Machine) mayApply(now time.Time) (checks []Action, ok bool) {
	switch {
	case m.journal.savedVersion < m.journal.requiredVersion || !m.signalsAllowChange(now):
		m.gate.recheckStartedAt = time.Time{}
		return nil, false
	case now.Sub(m.gate.verifiedAt) <= verificationTTL:
		return nil, true
	}
	if checks, ok = m.verifyEarlierWaves(now, m.state.StartedWaveCount); ok {
		m.gate.recheckStartedAt, m.gate.verifiedAt = time.Time{}, now
	}
	return checks, ok
}

// verifyEarlierWaves reports whether the members before the given wave have passed a recent health check. Otherwise, it
// returns the checks to start. The checks are repeated because a healthy member can later crash or be repaired by hand.
func (m *Machine) verifyEarlierWaves(now time.Time, wave int) (actions []Action, verified bool) {
	g := &m.gate
	if slices.ContainsFunc(m.state.Members, func(e Member) bool { return e.Wave < wave && e.Phase == Progressing }) {
		// Wait for the progressing member first. Checks of the other members would be stale by the time it is healthy.
		g.recheckStartedAt = time.Time{}
		return nil, false
	}
	if g.recheckStartedAt.IsZero() {
		g.recheckStartedAt = now.Add(-healthTTL)
	}
	return m.recheckMembers(wave, g.recheckStartedAt)
}

// recheckMembers reports whether each healthy member before the given wave has passed a health check after the given
// time. Otherwise, it returns the checks to start.
func (m *Machine) recheckMembers(wave int, since time.Time) (actions []Action, verified bool) {
	verified = true
	for i, member := range m.state.Members {
		w := &m.memberRuntimes[i]
		if member.Wave >= wave || member.Phase != Healthy || m.cfg.ReadinessTimeout == 0 ||
			!w.actionInFlight && w.healthyAt.After(since) {
			continue
		}
		verified = false
		if !w.actionInFlight {
			w.actionInFlight = true
			actions = append(actions, HealthCheck{Member: member.Name, Timeout: m.cfg.ReadinessTimeout,
				VerifyAllObjects: true})
		}
	}
	return actions, verified
}

// mustWaitForPreviousOwner reports whether a change that an earlier owner started may still reach a member, because
// that owner may be alive and within its lease. The rollout must not end while this is true. Otherwise, a newer rollout
// would proceed, and the late change would overwrite it.
func (m *Machine) mustWaitForPreviousOwner(now time.Time) bool {
	return now.Sub(m.gate.createdAt) < OwnerHeartbeatTimeout &&
		slices.ContainsFunc(m.memberRuntimes, func(w memberRuntime) bool { return w.previousOwnerMayApply })
}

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

// runFinalCheck checks all changed members again before a rollout succeeds.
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
