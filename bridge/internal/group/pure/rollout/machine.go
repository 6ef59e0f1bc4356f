package rollout

import (
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Config is the policy of one rollout.
type Config struct {
	// PlanWaves divides the members that passed the dry run, which are the pending members, into waves. An error
	// rejects the rollout. Resume does not need PlanWaves.
	PlanWaves func(members []Member) (WavePlan, error)
	// MaxFailures is how many members outside the canary may fail.
	MaxFailures int
	// MaxConcurrent limits the number of members in which a dry run or an apply runs at the same time.
	MaxConcurrent int
	// ReadinessTimeout is how long a member may take to become healthy. LastWaveReadinessTimeout applies instead in
	// the last wave. Zero disables the health check.
	ReadinessTimeout, LastWaveReadinessTimeout time.Duration
	// Deadline is when the caller stops the rollout, or zero.
	Deadline time.Time
	// ReplanEachWave is true if each wave needs new plans, because the plans depend on the current state of the
	// clusters. PlannedWave is the Replan.Wave for which the current plans were made.
	ReplanEachWave bool
	PlannedWave    int
	// AutoRollback is true if the rollout is rolled back unless the journal records its success.
	AutoRollback bool
	// Verifies is true if the plans have verification Jobs. Both health timeouts must then be positive.
	Verifies bool
}

// Machine is the state machine of one rollout. Each owner of the rollout creates its own Machine. It is not safe for
// concurrent use.
type Machine struct {
	cfg         Config
	state       State
	indexByName map[string]int
	// memberRuntimes has one entry for each element of state.Members, at the same index.
	memberRuntimes []memberRuntime
	// failedBeforeDryRun is true if a member had already failed when the machine was created. No dry run starts in that
	// case.
	failedBeforeDryRun bool
	dryRunPassed       bool
	finished           bool
	journal            journalState
	gate               waveGate
	finalCheck         finalCheck
}

// memberRuntime is the in-memory state of a member, which is not stored in the journal.
type memberRuntime struct {
	// actionInFlight is true while an action on the member is running.
	actionInFlight bool
	// dryRunPassed is true if the member accepted the dry run.
	dryRunPassed bool
	// resumed is true if a previous owner of the rollout marked the member as applying.
	resumed bool
	// previousOwnerMayApply is true if a previous owner of the rollout may still change the member.
	previousOwnerMayApply bool
	// justApplied is true if this machine has applied the change and has not checked the member's health yet.
	justApplied bool
	healthyAt   time.Time
	soak        memberSoak
}

// New returns the machine of a new rollout. Each member is Pending, or already Skipped or Failed.
func New(now time.Time, cfg Config, members []Member) *Machine {
	m := newMachine(now, cfg, State{Members: members, Outcome: Running})
	m.journal.version, m.failedBeforeDryRun = 1, m.state.CountMembers(Failed) > 0
	return m
}

// Resume returns a machine that continues from the state in the journal. The stored policy overrides cfg.
func Resume(now time.Time, cfg Config, state State) *Machine {
	if p := state.Policy; p != nil {
		cfg.MaxFailures, cfg.ReadinessTimeout = p.MaxFailures, p.ReadinessTimeout
		cfg.LastWaveReadinessTimeout, cfg.Verifies = p.LastWaveReadinessTimeout, cfg.Verifies || p.Verifies
	}
	m := newMachine(now, cfg, state)
	m.dryRunPassed, m.journal.resumed = true, true
	// If the rollout is resumed with new plans, no previous owner can still be changing a failed member. A machine
	// returns Replan only after it has waited for all previous owners.
	replanned := cfg.PlannedWave == state.nextPlanID()
	for i, member := range m.state.Members {
		m.memberRuntimes[i].resumed = member.Phase == Applying
		m.memberRuntimes[i].previousOwnerMayApply = member.Phase == Applying || member.Phase == Failed &&
			member.Changed && !replanned
		m.memberRuntimes[i].soak.left = state.Wave(member.Wave).SoakLeft
	}
	return m
}

func newMachine(now time.Time, cfg Config, state State) *Machine {
	m := &Machine{
		cfg: cfg, state: state.Clone(), indexByName: map[string]int{}, memberRuntimes: make([]memberRuntime,
			len(state.Members)),
		gate: waveGate{createdAt: now},
	}
	for i, member := range state.Members {
		m.indexByName[member.Name] = i
	}
	return m
}

// State returns a copy of the current state.
func (m *Machine) State() State { return m.state.Clone() }

// CurrentWave returns the number of the last wave that has started, and reports whether that wave is soaking. Unlike
// State, it copies nothing.
func (m *Machine) CurrentWave() (wave int, soaking bool) {
	wave = m.state.StartedWaveCount
	return wave, m.state.Wave(wave).SoakLeft > 0 && m.state.CountMembers(Soaking) > 0
}

// Next returns the actions to start. Call it after each event and at least every TickInterval.
func (m *Machine) Next(now time.Time) (actions []Action) {
	if m.finished {
		return nil
	}
	for _, name := range m.NextDryRuns() {
		actions = append(actions, DryRun{Member: name})
	}
	if m.state.Outcome == Running && m.dryRunPassed {
		actions = append(actions, m.advance(now)...)
	}
	if m.finished || m.state.Outcome == Running && !m.dryRunPassed {
		return actions
	}
	return append(actions, m.saveOrFinish(now)...)
}

// SetMaxConcurrent replaces Config.MaxConcurrent, which must be positive. Actions in flight continue.
func (m *Machine) SetMaxConcurrent(n int) { m.cfg.MaxConcurrent = n }

// Stop prevents further changes from starting. The rollout ends when the changes in flight have finished.
func (m *Machine) Stop(reason Problem) {
	if m.state.Outcome == Running && !m.state.Stopping {
		m.state.Stopping = true
		m.state.SetReason(reason)
		m.journal.version++
	}
}

// Reject ends a rollout that has no action in flight and has not started a wave.
func (m *Machine) Reject(reason Problem) {
	m.Stop(reason)
	m.end(Rejected)
}

// RecordDryRunResult reports the result of a DryRun.
func (m *Machine) RecordDryRunResult(member string, r Result) {
	i := m.indexByName[member]
	m.memberRuntimes[i].actionInFlight = false
	switch r.Code {
	case Success:
		m.memberRuntimes[i].dryRunPassed = true
	case Skip:
		m.setPhase(i, Skipped, r.Problem)
	default:
		m.setPhase(i, Failed, r.Problem)
	}
}

// RecordApplyResult reports the result of an Apply.
func (m *Machine) RecordApplyResult(member string, r Result) {
	i := m.indexByName[member]
	if r.Code == Deferred {
		m.memberRuntimes[i].actionInFlight = false
		return
	}
	m.memberRuntimes[i].actionInFlight, m.memberRuntimes[i].justApplied = false, true
	m.memberRuntimes[i].previousOwnerMayApply = m.memberRuntimes[i].previousOwnerMayApply && r.Code != Success
	switch {
	case r.Code == Skip && !m.memberRuntimes[i].resumed:
		m.skipMember(i, r.Problem)
	case r.Code != Success:
		m.state.Members[i].Changed = !r.NothingChanged || m.memberRuntimes[i].resumed
		m.failMember(i, r)
	case m.readinessTimeout(i) == 0:
		m.setPhase(i, Applied, Problem{})
	default:
		m.state.Members[i].Changed = !r.NothingChanged
		m.setPhase(i, Progressing, Problem{})
	}
}

// RecordHealthProgress reports why a member is not healthy yet.
func (m *Machine) RecordHealthProgress(member string, problem Problem) {
	if m.state.Outcome == Running {
		m.setPhase(m.indexByName[member], Progressing, problem)
		m.gate.recheckStartedAt = time.Time{}
	}
}

// RecordHealthResult reports the result of a HealthCheck.
func (m *Machine) RecordHealthResult(now time.Time, member string, r Result) {
	i := m.indexByName[member]
	m.memberRuntimes[i].actionInFlight = false
	switch {
	case m.state.Outcome != Running:
	case r.Code == Success:
		m.memberRuntimes[i].healthyAt = now
		m.recordProof(i, r)
		m.setHealthy(i)
	default:
		m.failMember(i, r)
	}
}

func (m *Machine) setPhase(i int, phase Phase, problem Problem) {
	if member := &m.state.Members[i]; member.Phase != phase || member.Problem != problem {
		member.Phase, member.Problem = phase, problem
		m.journal.version++
	}
}

func (m *Machine) readinessTimeout(i int) time.Duration {
	if m.state.Members[i].Wave == m.gate.totalWaves(m.state) {
		return m.cfg.LastWaveReadinessTimeout
	}
	return m.cfg.ReadinessTimeout
}

// countInFlight returns the number of members in a phase that have an action in flight.
func (m *Machine) countInFlight(phase Phase) (n int) {
	for i := range m.state.Members {
		if m.memberRuntimes[i].actionInFlight && m.state.Members[i].Phase == phase {
			n++
		}
	}
	return n
}

// NextDryRuns returns the members whose dry run must start. It continues after a member has rejected the change, so
// that the error names all clusters that reject it. When all dry runs have ended, it either rejects the rollout or
// assigns the members to waves. Next calls it; call it directly to run only the preflight.
func (m *Machine) NextDryRuns() (names []string) {
	if m.state.Outcome != Running || m.dryRunPassed {
		return nil
	}
	busy, passed := m.countInFlight(Pending), 0
	for i, member := range m.state.Members {
		switch w := &m.memberRuntimes[i]; {
		case w.dryRunPassed:
			passed++
		case member.Phase == Pending && !w.actionInFlight && busy < m.cfg.MaxConcurrent && !m.state.Stopping &&
			!m.failedBeforeDryRun:
			w.actionInFlight = true
			busy++
			names = append(names, member.Name)
		}
	}
	switch {
	case busy > 0:
	case m.state.Stopping || m.state.CountMembers(Failed) > 0:
		m.end(Rejected)
	case passed == 0:
		m.Reject(Problemf(reasoncode.NoMemberAvailable, "no member is available"))
	default:
		m.assignWaves()
	}
	return names
}

// advance runs the current wave, and then starts the next one or ends the rollout.
func (m *Machine) advance(now time.Time) []Action {
	m.stopIfFailed()
	m.stopIfTimedOut(now)
	if m.state.Stopping {
		m.finishStopping(now)
		return nil
	}
	m.updateWaitReason(now)
	m.startWaitingMembers(now)
	actions := m.runWave(now)
	if m.state.CountMembers(Applying, Progressing) > 0 {
		return actions
	}
	if !m.state.hasWaitingMembers() {
		if checks, complete := m.soakWave(now); !complete {
			return append(actions, checks...)
		}
		if verifications, complete := m.verifyWave(now); !complete {
			return append(actions, verifications...)
		}
		m.extendUnprovenCanary()
	}
	if m.state.CountMembers(Pending) > 0 {
		return append(actions, m.startNextWave(now)...)
	}
	return append(actions, m.finishWaves(now)...)
}

// runWave applies the change to the members of the current wave and checks their health.
func (m *Machine) runWave(now time.Time) (actions []Action) {
	busy, mayApply := m.countInFlight(Applying), false
	free := m.cfg.MaxConcurrent - busy
	if m.state.CountMembers(Applying) > busy {
		actions, mayApply = m.mayApply(now)
	}
	for i, member := range m.state.Members {
		switch w := &m.memberRuntimes[i]; {
		case w.actionInFlight:
		case member.Phase == Applying && mayApply && free > 0:
			w.actionInFlight = true
			free--
			actions = append(actions, Apply{Member: member.Name, Resumed: w.resumed})
		case member.Phase == Progressing && m.readinessTimeout(i) == 0:
			m.setPhase(i, Applied, Problem{})
		case member.Phase == Progressing:
			actions = append(actions, HealthCheck{Member: member.Name, Timeout: m.readinessTimeout(i),
				VerifyAllObjects: !w.justApplied})
			w.actionInFlight, w.justApplied = true, false
		}
	}
	return actions
}

// finishStopping ends a stopping rollout once no change is in flight. It waits for running applies, so that no member
// is left with only a part of its plan.
func (m *Machine) finishStopping(now time.Time) {
	if m.countInFlight(Applying) > 0 || m.mustWaitForPreviousOwner(now) {
		return
	}
	started := 0
	for i := range m.state.Members {
		switch member := &m.state.Members[i]; {
		case member.Phase == Soaking:
			member.Phase = lastKnownPhase(*member)
		case member.Phase != Applying:
		case m.memberRuntimes[i].resumed:
			m.setPhase(i, Failed, InterruptedChange())
		default:
			member.Phase, member.Changed = Pending, false
		}
		if member := m.state.Members[i]; member.Phase != Pending && member.Phase != Skipped {
			started = max(started, member.Wave)
		}
	}
	m.stopVerifications()
	m.state.StartedWaveCount = started
	if started == 0 {
		m.end(Rejected)
	} else {
		m.end(Stopped)
	}
}

func (m *Machine) end(outcome Outcome) {
	if !m.state.Stopping {
		m.state.SetReason(Problem{})
	}
	m.state.Outcome, m.state.Stopping = outcome, false
	m.journal.version++
	m.journal.requiredVersion = m.journal.version
}

// addWarning adds a warning to the rollout, unless it is already there.
func (m *Machine) addWarning(warning string) {
	if !slices.Contains(m.state.WaveWarnings, warning) {
		m.state.WaveWarnings = append(slices.Clip(m.state.WaveWarnings), warning)
		m.journal.version++
	}
}
