package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

const (
	// StageCheckDelay is how long after the last poll Orca is asked for the status of the stage. It leaves time for the
	// response to reach the rollout within OrcaPollTTL.
	StageCheckDelay = 6 * time.Second
	// stageReportTTL is the age up to which a report counts as a poll. An older report could let a member change long
	// after a cancellation.
	stageReportTTL = 4 * time.Second
)

// StageReport is the status of a rollout's stage in Orca. An unknown status neither stops nor continues a rollout.
type StageReport struct {
	// SubmitTaskStatus belongs to the Orca task that submitted the rollout's operation.
	ExecutionStatus, StageStatus, SubmitTaskStatus string
	Canceled, TimedOut                             bool
	CanceledBy                                     string
	// HasNewerRollout is true if the stage has since started another rollout.
	HasNewerRollout bool
	// IsNearTimeout is true if Orca may soon end the stage. Orca checks a timeout only before a poll, so only a real
	// poll then proves that the stage is waiting.
	IsNearTimeout bool
	Age           time.Duration
}

// StopReason returns why the rollout must stop, or the zero Problem if the stage may still be waiting for it.
func (r StageReport) StopReason() Problem {
	switch {
	case r.TimedOut && isFinalStatus(r.StageStatus):
		return Problemf(reasoncode.StageTimedOut, "the stage timed out")
	case r.Canceled:
		return Problemf(reasoncode.PipelineCanceled, "the pipeline was canceled by %s",
			cmp.Or(r.CanceledBy, "an unknown user"))
	case isFinalStatus(r.StageStatus) && r.StageStatus != "CANCELED":
		return Problemf(reasoncode.StageEnded, "the stage ended with the status %s", r.StageStatus)
	case isFinalStatus(r.ExecutionStatus) || isFinalStatus(r.StageStatus):
		return Problemf(reasoncode.StageEnded, "Orca canceled the stage, as it does when another branch fails")
	case r.HasNewerRollout:
		return Problemf(reasoncode.StageEnded, "the stage was restarted")
	}
	return Problem{}
}

// IsPaused reports whether the pipeline is paused. StopReason takes precedence.
func (r StageReport) IsPaused() bool { return r.ExecutionStatus == "PAUSED" }

// CountsAsPoll reports whether the stage is known to be waiting for the rollout. StopReason takes precedence.
func (r StageReport) CountsAsPoll() bool {
	isRunning := r.ExecutionStatus == "RUNNING" && r.StageStatus == "RUNNING"
	return isRunning && r.isSubmitted() && !r.IsNearTimeout && r.Age <= stageReportTTL
}

// isSubmitted reports whether the stage has stored its Clouddriver task. Until then, a restarted stage still has the
// task of its previous run.
func (r StageReport) isSubmitted() bool { return r.SubmitTaskStatus == "SUCCEEDED" }

func isFinalStatus(status string) bool {
	return slices.Contains([]string{"SUCCEEDED", "FAILED_CONTINUE", "TERMINAL", "CANCELED", "STOPPED", "SKIPPED"},
		status)
}
