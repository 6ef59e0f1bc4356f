package rollout

import (
	"fmt"
	"slices"
)

// This file extends the canary if its members have not tested the new revision after all.

// recordProof records that a successful check has not proven the new revision in a member. A member of an earlier wave
// keeps the proof that it had when its wave ended.
func (m *Machine) recordProof(i int, r Result) {
	member := &m.state.Members[i]
	if r.IsUnproven && !member.IsUnproven && member.Wave == m.state.StartedWaveCount {
		member.IsUnproven = true
		m.journal.version++
	}
}

// extendUnprovenCanary makes the next wave a part of the canary if the canary has just ended without a proof. That wave
// then gets the default soak, as it would have if the preflight had found the canary without replicas.
func (m *Machine) extendUnprovenCanary() {
	number := m.state.StartedWaveCount
	endsCanary := number == max(1, m.state.LastCanaryWave) && number < len(m.state.Waves)
	if !endsCanary || !m.state.isUnproven(number) {
		return
	}

	m.state.LastCanaryWave = number + 1
	if next := &m.state.Waves[number]; next.CanarySoak > 0 {
		next.Soak = max(next.Soak, next.CanarySoak)
		next.SoakLeft = next.Soak
	}
	m.storePolicy()
	m.addWarning(fmt.Sprintf("wave %d has not tested the change, because a workload had no replicas; "+
		"wave %d tests it instead", number, number+1))
	m.journal.version++
}

// isUnproven reports whether members of a wave have succeeded, but none of them has proven the new revision.
func (s State) isUnproven(wave int) bool {
	hasProof := slices.ContainsFunc(s.Members, func(m Member) bool {
		return m.Wave == wave && m.HasSucceeded() && !m.IsUnproven
	})
	return !hasProof && s.countInWave(wave, Healthy) > 0
}
