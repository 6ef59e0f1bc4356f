package rollout

import "time"

// This file decides when the members of a wave have stayed healthy for long enough.

const (
	// maxSoakCheckDuration limits one SoakCheck. A check that is interrupted does not count, so checks are short.
	maxSoakCheckDuration = 5 * time.Second
	// minSoakCheckDuration prevents a busy loop in the members that only wait for the soak of other members.
	minSoakCheckDuration = time.Second
	// replacementSoakPeriod is how long pods soak that have replaced all soaked pods, unless the soak is shorter.
	// maxSoakExtensions limits how often that can prolong the soak of a member.
	replacementSoakPeriod = time.Minute
	maxSoakExtensions     = 2
)

// memberSoak is the in-memory state of a soaking member.
type memberSoak struct {
	// left is how much longer the member must be seen healthy.
	left time.Duration
	// unknownFor is how long the member's health has been unknown. Once the member only waits for other members, its
	// pauses add up, so that members that pause in turn cannot prolong the soak forever.
	unknownFor     time.Duration
	extensionCount int
	// checkStartedAt and checkDuration describe the SoakCheck in flight.
	checkStartedAt time.Time
	checkDuration  time.Duration
}

// soakWave runs the soak of the current wave, all of whose members have become healthy or have failed. It returns the
// checks to start, and reports whether the soak is complete.
//
// Each member has its own time left, because only the time in which it was seen healthy counts. The journal stores only
// the longest of these times, so a resumed rollout may soak a member for longer, but never for less.
func (m *Machine) soakWave(now time.Time) (actions []Action, complete bool) {
	number := m.state.StartedWaveCount
	if m.state.Wave(number).SoakLeft == 0 {
		return nil, true
	}
	wave, left := &m.state.Waves[number-1], time.Duration(0)
	for i := range m.state.Members {
		member, w := &m.state.Members[i], &m.memberRuntimes[i]
		if member.Wave == number && member.Phase == Healthy {
			w.soak.left = wave.SoakLeft
			m.setPhase(i, Soaking, Problem{})
		}
		if member.Phase == Soaking {
			left = max(left, w.soak.left)
		}
	}
	if left == 0 {
		return nil, m.completeSoak(wave)
	}
	if (wave.SoakLeft - left).Abs() >= time.Second { // Smaller steps are not worth a journal write.
		wave.SoakLeft = left
		m.journal.version++
	}
	for i := range m.state.Members {
		w := &m.memberRuntimes[i]
		if m.state.Members[i].Phase != Soaking || w.actionInFlight {
			continue
		}
		// Keep checking a member that has no time left, because it must stay healthy until the whole wave has soaked.
		duration := w.soak.left
		if duration == 0 {
			duration = max(left, minSoakCheckDuration)
		}
		duration = min(duration, maxSoakCheckDuration)
		w.actionInFlight, w.soak.checkStartedAt, w.soak.checkDuration = true, now, duration
		actions = append(actions, SoakCheck{Member: m.state.Members[i].Name, Duration: duration,
			IsLast: duration == w.soak.left})
	}
	return actions, false
}

// completeSoak ends the soak once the checks in flight have returned, and reports whether it did.
func (m *Machine) completeSoak(wave *Wave) bool {
	if m.countInFlight(Soaking) > 0 {
		return false
	}
	if m.state.CountMembers(Soaking) == 0 { // All members have failed. Keep the time left, which the status shows.
		return true
	}
	for i := range m.state.Members {
		if m.state.Members[i].Phase == Soaking {
			m.setPhase(i, Healthy, Problem{})
		}
	}
	wave.SoakLeft = 0
	m.journal.version++
	return true
}

// RecordSoakResult reports the result of a SoakCheck.
func (m *Machine) RecordSoakResult(now time.Time, member string, r Result) {
	i := m.indexByName[member]
	w := &m.memberRuntimes[i]
	w.actionInFlight = false
	switch {
	case m.state.Outcome != Running:
	case r.Code == Success:
		if w.soak.left > minSoakCheckDuration {
			w.soak.unknownFor = 0
		}
		w.soak.left = max(0, w.soak.left-w.soak.checkDuration)
		m.recordProof(i, r)
		m.setPhase(i, Soaking, Problem{})
	case r.Code != Unknown:
		m.failMember(i, r)
	case r.PodsWereReplaced:
		m.extendSoak(i, r.Problem)
	default:
		// The member needs another successful check, even if it has no time left.
		w.soak.left = max(w.soak.left, minSoakCheckDuration)
		if !r.IsAgentExpected { // The agent timeout limits such a pause.
			w.soak.unknownFor += now.Sub(w.soak.checkStartedAt)
		}
		if timeout := m.readinessTimeout(i); w.soak.unknownFor > timeout {
			m.failMember(i, Result{Problem: r.WithPrefix("health was unknown for " + timeout.String() +
				" during the soak: ")})
		} else {
			m.setPhase(i, Soaking, r.WithPrefix("soak paused: "))
		}
	}
}

// extendSoak gives the new pods of a member time to crash.
func (m *Machine) extendSoak(i int, problem Problem) {
	soak := &m.memberRuntimes[i].soak
	period := min(replacementSoakPeriod, m.state.Wave(m.state.Members[i].Wave).Soak)
	if soak.left >= period {
		return
	}
	if soak.left, soak.extensionCount = period, soak.extensionCount+1; soak.extensionCount > maxSoakExtensions {
		m.failMember(i, Result{Problem: problem.WithPrefix("no pod lasted for " + period.String() + " of the soak: ")})
	}
}

// lastKnownPhase returns the phase of a soaking member after its rollout has stopped.
func lastKnownPhase(m Member) Phase {
	if m.Reason != "" {
		return Progressing
	}
	return Healthy
}
