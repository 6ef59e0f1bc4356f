package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file divides the time until a command's deadline, so that no wait that the user has not set causes a timeout.

const shortenedUptimeWarning = "the wait for containers without a readiness probe was shortened to fit a timeout, " +
	"so an early crash may go unnoticed; add a probe, or use a longer --timeout or readinessTimeout"

// Budget is the time that a batch of members shares with the rest of the rollout. The zero value has no limit.
type Budget struct {
	// startedAt is when the batch started. deadline excludes the soak times that are still to come.
	startedAt, deadline time.Time
	laterBatches        int
	// maxWait limits each wait, unless it is 0.
	maxWait time.Duration
}

// budget returns the budget of a batch of the current wave.
func (m *Machine) budget(startedAt time.Time) Budget {
	if m.cfg.Deadline.IsZero() {
		return Budget{}
	}
	b := Budget{startedAt: cmp.Or(startedAt, m.gate.createdAt), deadline: m.cfg.Deadline}
	for number := m.state.StartedWaveCount; number <= len(m.state.Waves); number++ {
		wave, pending := m.state.Wave(number), m.state.countInWave(number, Pending)
		if !wave.SoakIsFlexible {
			b.deadline = b.deadline.Add(-wave.SoakLeft)
		}
		if pending > 0 {
			b.laterBatches += 1 + (pending-1)/cmp.Or(wave.MaxConcurrent, pending)
		}
	}
	return b
}

// healthBudget returns the budget of a member's health check. Half of its timeout is kept for the pods to start.
func (m *Machine) healthBudget(i int) Budget {
	b := m.budget(m.memberRuntimes[i].applyStartedAt)
	b.maxWait = m.readinessTimeout(i) / 2
	return b
}

// spare returns the time that is left if each later batch takes as long as this batch has so far.
func (b Budget) spare(now time.Time) time.Duration {
	return b.deadline.Sub(now) - time.Duration(b.laterBatches)*now.Sub(b.startedAt)
}

// LimitWait returns how much of a wait the batch can afford. Each batch gets an equal share of the spare time, and one
// more share is kept for slower members. A slow batch can be an exception, so it gets at least a tenth of a share of
// all the remaining time.
func (b Budget) LimitWait(now time.Time, wait time.Duration) time.Duration {
	if wait = min(wait, cmp.Or(b.maxWait, wait)); b.deadline.IsZero() {
		return wait
	}
	return min(wait, max(0, b.spare(now), b.deadline.Sub(now)/10)/time.Duration(b.laterBatches+2))
}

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

// addWarning adds a warning to the rollout, unless it is already there.
func (m *Machine) addWarning(warning string) {
	if !slices.Contains(m.state.WaveWarnings, warning) {
		m.state.WaveWarnings = append(slices.Clip(m.state.WaveWarnings), warning)
		m.journal.version++
	}
}
