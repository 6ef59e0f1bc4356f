package deploy

import (
	"context"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// rolloutRequest describes a rollout to run. It is built from a Clouddriver operation, a single command or a sync.
type rolloutRequest struct {
	*planset.Set

	id           string
	verb, target string
	taskID       string
	requestedAt  time.Time
	// targetKey is the key of the object that target names.
	targetKey string
	// commandID identifies the request's command. For a single command it is a hash, so that only the same command can
	// resume the rollout.
	commandID []byte

	// undo is nil unless the rollout is an undo whose target the bridge resolves.
	undo *undoRequest
	// selection is nil unless the rollout has a dynamic target.
	selection *history.Selection

	// plannedWave is the value for rollout.Config.PlannedWave.
	plannedWave int
	// earlierStages summarizes the rollouts of the earlier stages in the same pipeline execution.
	earlierStages journal.PipelineState

	// resumable is true if the caller resumes the rollout after a broken connection.
	resumable bool
	// skipLastWaveHealthCheck is true if the caller checks the health of the last wave itself.
	skipLastWaveHealthCheck bool
	// hasStageTimeout is true if the stage has replaced the group's readiness timeout.
	hasStageTimeout bool
	// isSync is true if the plans come from the desired state. A sync stops if it conflicts with another rollout.
	isSync bool
	// hasStrictPreflight is SyncRequest.HasStrictPreflight.
	hasStrictPreflight bool
	// interruptedSyncs is SyncRequest.Interrupted.
	interruptedSyncs map[string]capture.Attempt

	// admitChange is SyncRequest.Admit, or nil.
	admitChange func(ctx context.Context, member string) rollout.Problem
	// onRecorded is called once the rollout is in the journal, and onProgress is called with progress lines for the
	// caller. Both may be nil.
	onRecorded func()
	onProgress func(line string)
	// onStageQuery and onFinishing send the fields of the same names in RolloutResponse. Both may be nil.
	onStageQuery, onFinishing func()
}

func (r *rolloutRequest) reportProgressLine(line string) {
	if r.onProgress != nil {
		r.onProgress(line)
	}
}

func (r *rolloutRequest) action() history.Action { return history.ActionOf(r.verb) }

func (r *rolloutRequest) isUndo() bool { return r.undo != nil || r.action() == history.Undo }

// warn adds a warning to the caller's log.
func (r *rolloutRequest) warn(text string) {
	r.reportProgressLine("Warning: group " + r.Spec.Name + ": " + text)
}
