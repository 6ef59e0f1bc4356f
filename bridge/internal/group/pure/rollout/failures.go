package rollout

import (
	"slices"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file decides which failures of members stop a rollout.

// isCanary reports whether a wave tests the change for later waves. The last wave protects no other member, so a
// rollout with only one wave has no canary.
func (s State) isCanary(wave int) bool {
	return wave >= 1 && wave <= max(1, s.LastCanaryWave) && wave < s.WaveCount()
}

// AllowsFailures reports whether the rollout may succeed without its failed members and the given members.
func (s State) AllowsFailures(maxFailures int, others ...string) bool {
	for i := range s.Members {
		if m := &s.Members[i]; m.Phase == Failed || slices.Contains(others, m.Name) {
			if maxFailures--; s.isCanary(m.Wave) {
				return false
			}
		}
	}
	return maxFailures >= 0
}

func (m *Machine) failMember(i int, r Result) {
	m.setPhase(i, Failed, r.Problem)
	if r.Code == Conflict {
		m.Stop(Problemf(reasoncode.ConcurrentChange, "a resource in the rollout was changed by someone else"))
	}
	m.stopIfFailed()
	if wave := m.state.Members[i].Wave; m.state.Wave(wave).Required &&
		m.state.countInWave(wave, Pending, Applying, Progressing, Soaking, Verifying, Healthy, Applied) == 0 {
		m.Stop(Problemf(reasoncode.MembersFailed, "all members that were chosen for wave %d failed", wave))
	}
}

// stopIfFailed stops a rollout that has too many failed members, or a failed canary.
func (m *Machine) stopIfFailed() {
	switch {
	case m.state.AllowsFailures(m.cfg.MaxFailures):
	case m.state.CountMembers(Failed) > m.cfg.MaxFailures:
		m.Stop(Problem{})
	default:
		m.Stop(Problemf(reasoncode.MembersFailed, "the canary failed, which maxFailures does not allow"))
	}
}
