package rollout

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file stops a rollout whose command has timed out. A deadline never shortens a check.

// StopAtDeadline stops a rollout whose command has timed out.
func (m *Machine) StopAtDeadline() { m.Stop(m.timeoutProblem()) }

func (m *Machine) timeoutProblem() Problem {
	problem, soaked := Problemf(reasoncode.Timeout, "the command timed out"), time.Duration(0)
	for _, wave := range m.state.Waves {
		soaked += wave.Soak - wave.SoakLeft
	}
	if m.journal.lastError != "" {
		problem.Reason += " while the database was unavailable: " + m.journal.lastError
	} else if soaked >= time.Second {
		problem.Reason += fmt.Sprintf(" (the soak took %s; use a longer --timeout, or set a shorter soak)",
			soaked.Round(time.Second))
	}
	return problem
}
