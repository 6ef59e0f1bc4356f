package rollout

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file stores the settings of each wave, and limits how many members of a wave change at the same time.

// batchShift is the number of low bits of a plan ID that hold the wave. See State.nextPlanID.
const batchShift = 16

// WaveSettings are the settings of one wave.
type WaveSettings struct {
	// Soak is how long the members must stay healthy after all of them have become healthy.
	Soak time.Duration `json:"soak,omitempty"`
	// CanarySoak is the default soak that the wave gets if it becomes a part of the canary during the rollout.
	CanarySoak time.Duration `json:"canarySoak,omitempty"`
	// MaxConcurrent limits the members that are applying or progressing. Zero means no limit.
	MaxConcurrent int `json:"maxConcurrent,omitempty"`
	// Required is true if the rollout stops when all members of the wave fail, regardless of Config.MaxFailures.
	Required bool `json:"required,omitempty"`
}

// Wave is the stored state of one wave.
type Wave struct {
	WaveSettings

	// SoakLeft is the longest time that a member still has to soak. It is zero once the soak is complete.
	SoakLeft time.Duration `json:"soakLeft,omitempty"`
}

// WavePlan is the result of Config.PlanWaves.
type WavePlan struct {
	// Waves lists the waves in order. No wave is empty.
	Waves []PlannedWave
	// LastCanaryWave is the value for State.LastCanaryWave.
	LastCanaryWave int
	// Warnings describe where the rollout deviates from the waves of its group.
	Warnings []string
}

// PlannedWave is a wave with its members.
type PlannedWave struct {
	WaveSettings

	Members []string
}

// Policy has the parts of Config that a rollout keeps until it ends, even if its group is edited.
type Policy struct {
	MaxFailures              int           `json:"maxFailures,omitempty"`
	ReadinessTimeout         time.Duration `json:"healthTimeout,omitempty"`
	LastWaveReadinessTimeout time.Duration `json:"lastWaveHealthTimeout,omitempty"`
	Verifies                 bool          `json:"verifies,omitempty"`
}

// Wave returns the wave with the given number, starting at 1. A rollout that an older bridge started has no stored
// waves, so all its waves have the zero value.
func (s State) Wave(number int) Wave {
	if number < 1 || number > len(s.Waves) {
		return Wave{}
	}
	return s.Waves[number-1]
}

// assignWaves ends the preflight. It stores the waves and the policy, or rejects the rollout.
func (m *Machine) assignWaves() {
	plan, err := m.cfg.PlanWaves(m.state.Members)
	if err != nil {
		m.Reject(ProblemOf(err))
		return
	}
	for i, wave := range plan.Waves {
		for _, name := range wave.Members {
			m.state.Members[m.indexByName[name]].Wave = i + 1
		}
		m.state.Waves = append(m.state.Waves, Wave{WaveSettings: wave.WaveSettings, SoakLeft: wave.Soak})
	}
	m.storePolicy()
	m.state.LastCanaryWave, m.state.WaveWarnings, m.dryRunPassed = plan.LastCanaryWave, plan.Warnings, true
}

// storePolicy stores the policy that the current waves need.
func (m *Machine) storePolicy() {
	last := m.state.Wave(len(m.state.Waves))
	needsHealth := last.Soak > 0 || last.MaxConcurrent > 0
	if needsHealth && m.cfg.LastWaveReadinessTimeout == 0 {
		// The caller would check the last wave itself, but these settings need the health of each member.
		m.cfg.LastWaveReadinessTimeout = m.cfg.ReadinessTimeout
	}
	m.state.Policy = &Policy{MaxFailures: m.cfg.MaxFailures, ReadinessTimeout: m.cfg.ReadinessTimeout,
		LastWaveReadinessTimeout: m.cfg.LastWaveReadinessTimeout, Verifies: m.cfg.Verifies}
}

// hasWaitingMembers reports whether members of the current wave have not started because of its concurrency limit.
func (s State) hasWaitingMembers() bool {
	return s.Wave(s.StartedWaveCount).MaxConcurrent > 0 && s.countInWave(s.StartedWaveCount, Pending) > 0
}

// countInWave returns the number of members of a wave that are in any of the phases.
func (s State) countInWave(wave int, phases ...Phase) (n int) {
	for i := range s.Members {
		if m := &s.Members[i]; m.Wave == wave && slices.Contains(phases, m.Phase) {
			n++
		}
	}
	return n
}

// nextWave returns the wave whose members start next.
func (s State) nextWave() int {
	if s.hasWaitingMembers() {
		return s.StartedWaveCount
	}
	return s.StartedWaveCount + 1
}

// nextBatch returns the pending members of a wave that its concurrency limit allows to start now.
func (s State) nextBatch(wave int) (names []string) {
	free := len(s.Members)
	if limit := s.Wave(wave).MaxConcurrent; limit > 0 {
		free = limit - s.countInWave(wave, Applying, Progressing)
	}
	for i := 0; i < len(s.Members) && len(names) < free; i++ {
		if m := &s.Members[i]; m.Wave == wave && m.Phase == Pending {
			names = append(names, m.Name)
		}
	}
	return names
}

// nextPlanID identifies the plans that the next batch needs. For the first batch of a wave, the ID is the wave's
// number. For a later batch, the high bits also count the members of the wave that have started, so that the plans of
// one batch are never mistaken for those of the next.
func (s State) nextPlanID() int {
	wave := s.nextWave()
	return wave | s.countInWave(wave, Applying, Progressing, Healthy, Applied, Failed, Skipped)<<batchShift
}

// startBatch marks the next members of a wave as applying. The other members stay pending, so that the journal shows
// that they are unchanged even if the bridge crashes.
func (m *Machine) startBatch(wave int) {
	batch := m.state.nextBatch(wave)
	if len(batch) == 0 {
		return
	}
	for _, name := range batch {
		member := &m.state.Members[m.indexByName[name]]
		member.Phase, member.Changed = Applying, true
	}
	m.journal.version++
	m.journal.requiredVersion = m.journal.version
}

// startWaitingMembers starts a waiting member of the current wave for each member that has finished. If plans become
// outdated, startNextWave starts the members instead, one whole batch at a time, because a Replan would interrupt the
// health checks in flight.
func (m *Machine) startWaitingMembers(now time.Time) {
	if !m.cfg.ReplanEachWave && m.state.hasWaitingMembers() && m.signalsAllowChange(now) {
		m.startBatch(m.state.StartedWaveCount)
	}
}

// skipMember removes an unchanged member from its wave. A wave without members has tested nothing, so the rollout stops
// if that wave was its canary. Otherwise, the next wave takes over the soak.
func (m *Machine) skipMember(i int, problem Problem) {
	member := &m.state.Members[i]
	member.Changed = false
	m.setPhase(i, Skipped, problem)
	switch wave := m.state.Wave(member.Wave); {
	case m.state.countInWave(member.Wave, Pending, Applying, Progressing, Soaking, Healthy, Applied) > 0:
	case wave.Required || m.state.isCanary(member.Wave) || m.state.CountMembers(Progressing, Healthy, Applied) == 0:
		m.Stop(Problemf(reasoncode.NoMemberAvailable, "wave %d has no member left to test the change (%s: %s)",
			member.Wave, member.Name, problem.Reason))
	case member.Wave < len(m.state.Waves):
		next := &m.state.Waves[member.Wave]
		next.Soak = max(next.Soak, wave.Soak)
		next.SoakLeft = next.Soak
	}
}
