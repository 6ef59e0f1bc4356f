package rollout

import (
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Action is work that the caller of a Machine must do. The caller reports the result of an action by calling the
// Machine method that the action's documentation names. Replan and Finish have no result.
type Action interface{ action() }

// DryRun validates the change in a member. Report the result with Machine.RecordDryRunResult.
type DryRun struct{ Member string }

// Apply changes a member. Report the result with Machine.RecordApplyResult.
type Apply struct {
	Member string
	// Resumed reports that an earlier owner of the rollout may have applied some or all of the change.
	Resumed bool
}

// HealthCheck waits until a member is healthy with this change. Report the result with Machine.RecordHealthResult, and
// any progress before that with Machine.RecordHealthProgress.
type HealthCheck struct {
	Member  string
	Timeout time.Duration
	// VerifyAllObjects is true if every object of the change must be read again, not only the workloads, because time
	// has passed since the apply.
	VerifyAllObjects bool
}

// SoakCheck verifies that a member stays healthy for Duration. Report the result with Machine.RecordSoakResult. The
// result is Success only if the member was seen healthy for the whole time.
type SoakCheck struct {
	Member   string
	Duration time.Duration
	// IsLast is true if a success completes the member's soak.
	IsLast bool
}

// Verify runs a member's verification Jobs. Report the result with Machine.RecordVerifyResult, and each created Job
// with Machine.RecordVerifyProgress.
type Verify struct {
	Member string
	// CreatedJobCount is Verification.CreatedJobCount. These Jobs must not be created again.
	CreatedJobCount int
}

// Save writes the state to the journal and reads the Signals. Report the result with Machine.RecordSaveSuccess or
// Machine.RecordSaveFailure. Only one Save is in flight at a time.
type Save struct {
	State State
	// StateChanged is false if the journal already has this state, so that a heartbeat is enough.
	StateChanged bool
	// IsProgressOnly is true if no action waits for this save, so that the rollout could also resume without it.
	IsProgressOnly bool
}

// Replan requests new plans for the members of a wave, because their current plans may be outdated. The machine returns
// no further actions. The caller gets the new plans, and then calls Resume with Config.PlannedWave set to Wave.
type Replan struct {
	// Wave identifies the plans. It is the wave's number, except for the later batches of a wave with a concurrency
	// limit (see State.nextPlanID). The caller must not interpret it.
	Wave    int
	Members []string
}

// Finish ends the rollout.
type Finish struct{ State State }

func (DryRun) action()      {}
func (Apply) action()       {}
func (HealthCheck) action() {}
func (SoakCheck) action()   {}
func (Verify) action()      {}
func (Save) action()        {}
func (Replan) action()      {}
func (Finish) action()      {}

// ResultCode classifies the result of an action on a member.
type ResultCode int

// The result codes. The zero value is Failure.
const (
	Failure ResultCode = iota
	Success
	// Skip excludes the member from the rollout. A resumed Apply fails instead, because the member may have a part
	// of the change.
	Skip
	// Conflict means that another writer changed an object of the rollout. It stops the rollout regardless of
	// Config.MaxFailures.
	Conflict
	// Deferred means that an Apply changed nothing, because Machine.MayChange returned false just before the first
	// change. The machine repeats the Apply once changes are allowed again. The same applies to a Verify.
	Deferred
	// Unknown means that a SoakCheck could not tell whether the member is healthy. The time does not count as soaked.
	Unknown
)

// Result is the result of an action on a member.
type Result struct {
	Problem

	Code ResultCode
	// NothingChanged is true if an Apply had no steps, or failed and certainly changed nothing in the member.
	NothingChanged bool
	// PodsWereReplaced is true if the result of a SoakCheck is Unknown because none of the soaked pods is left.
	PodsWereReplaced bool
	// IsAgentExpected is true if a SoakCheck of a stage has found no agent, and the agent is expected back.
	IsAgentExpected bool
	// IsUnproven is true if a HealthCheck or a SoakCheck has found a new revision healthy without any replicas.
	IsUnproven bool
}

// Signals are the conditions outside a rollout that can make it stop or wait. They are read with each journal write.
type Signals struct {
	// StopReason is why the rollout must stop, such as an abort, a freeze or a newer rollout.
	StopReason string
	StopCode   reasoncode.Code
	// BlockingRolloutID is the ID of an older rollout of the same objects that may still change members.
	BlockingRolloutID string
	// OrcaHasPolled is true if Orca has ever polled the rollout's task. SinceLastOrcaPoll is the time since the last
	// poll.
	OrcaHasPolled     bool
	SinceLastOrcaPoll time.Duration
	// PipelineIsPaused is true if Orca has reported the pipeline as paused since the last poll. SincePauseReport is the
	// time since the last such report.
	PipelineIsPaused bool
	SincePauseReport time.Duration
	// ProgressSaveDelay is the minimum time between two writes of the state that only record progress. Heartbeats
	// continue in between. The delay does not apply to a stop, or to a state that must be saved before the next step.
	ProgressSaveDelay time.Duration
}
