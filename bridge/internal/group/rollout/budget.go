package rollout

import (
	"cmp"
	"slices"
	"time"
)

// This file divides the time until a command's deadline, so that no wait that the user has not set causes a timeout.

const shortenedUptimeWarning = "the wait for containers without a readiness probe was shortened to fit the command's " +
	"timeout, so an early crash may go unnoticed; add a probe, or use a longer --timeout"

// Budget is the time that a batch of members shares with the rest of the rollout. The zero value has no limit.
type Budget struct {
	// startedAt is when the batch started. deadline excludes the soak times that are still to come.
	startedAt, deadline time.Time
	laterBatches        int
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

// spare returns the time that is left if each later batch takes as long as this batch has so far.
func (b Budget) spare(now time.Time) time.Duration {
	return b.deadline.Sub(now) - time.Duration(b.laterBatches)*now.Sub(b.startedAt)
}

// LimitWait returns how much of a wait the batch can afford. Each batch gets an equal share of the spare time, and one
// more share is kept for slower members. A slow batch can be an exception, so it gets at least a tenth of a share of
// all the remaining time.
func (b Budget) LimitWait(now time.Time, wait time.Duration) time.Duration {
	if b.deadline.IsZero() {
		return wait
	}
	return min(wait, max(0, b.spare(now), b.deadline.Sub(now)/10)/time.Duration(b.laterBatches+2))
}

// addWarning adds a warning to the rollout, unless it is already there.
func (m *Machine) addWarning(warning string) {
	if !slices.Contains(m.state.WaveWarnings, warning) {
		m.state.WaveWarnings = append(slices.Clip(m.state.WaveWarnings), warning)
		m.journal.version++
	}
}
