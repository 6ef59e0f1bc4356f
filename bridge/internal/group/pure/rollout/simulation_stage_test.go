package rollout

import (
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file models the stage of a rollout in an Orca that the plugin can query, and package supervise.

const (
	ruleCancel rule = "a connected owner stops within 15s after its stage has ended"
	rulePause  rule = "a rollout is not abandoned while Orca reports its pipeline as paused or running"
)

// orcaStage is what Orca knows about a rollout's stage.
type orcaStage struct {
	// report is nil while Orca polls the task.
	report *StageReport
	// pausedAt is the last report of a pause that the journal has, and reportedAt is the last report of any kind.
	pausedAt, reportedAt time.Duration
}

func endStage(w *world, r *request) {
	w.replacePolls(r, episodeTimeout, oneOf(w, StageReport{Canceled: true}, StageReport{StageStatus: "SKIPPED"},
		StageReport{StageStatus: "FAILED_CONTINUE", TimedOut: true}, StageReport{ExecutionStatus: "TERMINAL"}))
}

func pausePipeline(w *world, r *request) {
	w.replacePolls(r, oneOf(w, 30*time.Second, 30*time.Second, OrcaPollTimeout+time.Minute),
		StageReport{ExecutionStatus: "PAUSED"})
}

func delayPolls(w *world, r *request) {
	w.replacePolls(r, OrcaPollTimeout+time.Minute,
		StageReport{ExecutionStatus: "RUNNING", StageStatus: "RUNNING", SubmitTaskStatus: "SUCCEEDED"})
}

// replacePolls stops Orca's polls for a time, during which the plugin's queries return a report.
func (w *world) replacePolls(r *request, d time.Duration, report StageReport) {
	if r.polledAt == 0 || r.stage.report != nil || r.stage.reportedAt != 0 {
		return
	}
	r.stage.report = &report
	end, connectedSince, o := w.now+d, w.now, r.owner
	var query func()
	query = func() {
		if r.result != nil || w.now >= end {
			r.stage.report = nil
			return
		}
		isReachable := r.row != nil && w.now >= max(r.orcaDownUntil, w.databaseDownUntil)
		if isReachable && w.now-max(r.polledAt, r.stage.pausedAt) > StageCheckDelay {
			w.reportStage(r, report)
		}
		switch {
		case !isReachable || o == nil || o != r.owner || !o.hasSaved || o.m.journal.lastError != "":
			connectedSince, o = w.now, r.owner
		case d == episodeTimeout && w.now-connectedSince > maxStopDelay && !o.m.state.Stopping &&
			o.m.state.Outcome == Running:
			w.violate(ruleCancel, "%s is running although its stage is %+v", o, report)
		}
		w.after(time.Second, query)
	}
	query()
}

func (w *world) reportStage(r *request, report StageReport) {
	switch reason := report.StopReason().Reason; {
	case reason != "":
		w.reached[stageEnded]++
		w.requestStop(r, reason)
	case report.IsPaused():
		if r.stage.pausedAt, r.stage.reportedAt = w.now, w.now; w.now-r.polledAt > OrcaPollTimeout {
			w.reached[pausedPastTimeout]++
		}
	case report.CountsAsPoll():
		w.reached[reportCountedAsPoll]++
		r.polledAt, r.stage.reportedAt = w.now, w.now
	}
}

// checkNotAbandoned runs when the plugin gets a result.
func (w *world) checkNotAbandoned(r *request) {
	if r.result.ReasonCode == reasoncode.StageAbandoned && w.now-r.stage.reportedAt < 10*time.Minute {
		w.violate(rulePause, "%s was abandoned %s after a report", r.id, w.now-r.stage.reportedAt)
	}
}
