// Package stagetimeout predicts when Orca times out a stage.
//
// Orca checks timeouts only before it polls a task. A stage whose timeout has passed therefore looks like a running
// one while Orca is busy, or while the plugin holds its poll. Any doubt counts as a timeout: the time that a pipeline
// was paused is not subtracted, although Orca subtracts it.
package stagetimeout

import (
	"slices"
	"time"

	clouddriverv1 "github.com/fairlead/fairlead/proto/gen/fairlead/clouddriver/v1"
)

const (
	// taskTimeout is Orca's timeout for a Clouddriver task.
	taskTimeout = time.Hour
	// margin covers one hold of a poll, and Orca's sleep after it.
	margin = 10 * time.Second
	// maxDepth limits the walk through a stage's parents, which a pipeline can make circular.
	maxDepth = 100

	statusRunning       = "RUNNING"
	executionWindowType = "restrictExecutionDuringTimeWindow"
)

type orcaStage = clouddriverv1.StageTimeline_Stage

// IsWaiting reports whether the timeline's stage is running, and will not time out soon.
func IsWaiting(timeline *clouddriverv1.StageTimeline, now time.Time) bool {
	stage := findStage(timeline, timeline.GetStageId())
	return stage.GetStatus() == statusRunning && !IsNear(timeline, now)
}

// IsNear reports whether the timeout of the timeline's stage, of its running task or of one of its parents is near.
// It returns false for a timeline without that stage.
func IsNear(timeline *clouddriverv1.StageTimeline, now time.Time) bool {
	stage := findStage(timeline, timeline.GetStageId())
	soonMs := now.Add(margin).UnixMilli()
	hasLateTask := slices.ContainsFunc(stage.GetTaskStartTimesMs(), func(startMs int64) bool {
		return soonMs-startMs > taskTimeout.Milliseconds()
	})
	if hasLateTask {
		return true
	}

	// As in Orca, the wait for the stage's execution window counts neither for the stage nor for its parents.
	soonMs -= windowWaitMs(timeline)
	for range maxDepth {
		if stage == nil {
			return false
		}
		if hasTimedOut(stage, soonMs) {
			return true
		}
		stage = findStage(timeline, stage.GetParentId())
	}
	return true
}

func hasTimedOut(stage *orcaStage, atMs int64) bool {
	if stage.GetStatus() != statusRunning || stage.TimeoutMs == nil {
		return false
	}
	return atMs-stage.GetStartTimeMs() > stage.GetTimeoutMs()
}

// windowWaitMs returns how long the timeline's stage has waited for its execution window.
func windowWaitMs(timeline *clouddriverv1.StageTimeline) int64 {
	var totalMs int64
	for _, child := range timeline.GetStages() {
		isWindow := child.GetType() == executionWindowType && child.GetParentId() == timeline.GetStageId()
		if isWindow && child.GetStartTimeMs() > 0 {
			totalMs += max(0, child.GetEndTimeMs()-child.GetStartTimeMs())
		}
	}
	return totalMs
}

// findStage returns nil if the ID is empty or unknown.
func findStage(timeline *clouddriverv1.StageTimeline, id string) *orcaStage {
	if id == "" {
		return nil
	}
	for _, stage := range timeline.GetStages() {
		if stage.GetId() == id {
			return stage
		}
	}
	return nil
}
