// Package rolloutstatus describes and lists the rollouts that a user of the admin API may see.
package rolloutstatus

import (
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/shell"
)

// Status describes a rollout for the admin API. It contains no cluster messages that could quote a Secret.
type Status struct {
	ID, Group, Verb, Target, User string
	// ExecutionID is the ID of the Spinnaker pipeline execution that started the rollout.
	ExecutionID          string
	Application          string
	StartedAt, UpdatedAt time.Time
	// State is a rollout.Outcome or "interrupted".
	State string
	// Reason is why the rollout did not succeed, or what it waits for.
	Reason     string
	ReasonCode reasoncode.Code
	// StopDetail is rollout.State.DescribeStop for a stopped rollout.
	StopDetail string
	Members    []rollout.Member
	// Diff is the result of the preflight. It is nil if no dry run was started.
	Diff *diff.Report
	// Rollback is nil unless the rollout has been, is being, or is about to be rolled back.
	Rollback *rollback.Report
	// Waves has the settings and the soak of each wave. WaveWarnings names the chosen waves that were left out, and
	// the inconclusive dry runs.
	Waves        []rollout.Wave
	WaveWarnings []string
	// AbortEffect is what an abort would do now. It is empty if that is unknown or nothing is running.
	AbortEffect rollout.AbortEffect
}

// stagePollTTL is how long after Orca's last poll the status of a rollout still reports that its stage is waiting.
const stagePollTTL = 30 * time.Second

// FromRecord returns the status of a rollout.
func FromRecord(r *journal.Record) Status {
	row, stopDetail := r.Row, ""
	if row.State == string(rollout.Stopped) {
		stopDetail = r.State.DescribeStop()
	}
	code, reason := statusReason(r)
	return Status{
		ID: row.ID, Group: row.Group, Verb: row.Verb, Target: row.Target, User: row.User,
		ExecutionID: journal.PipelineID(row.ExecutionHeader), StartedAt: time.Now().Add(-row.Age),
		UpdatedAt: time.Now().Add(-row.HeartbeatAge), State: row.State, Reason: reason, ReasonCode: code,
		StopDetail: stopDetail, Members: r.State.Members, Diff: r.Summary.Diff, Rollback: r.Rollback,
		Waves: r.State.Waves, WaveWarnings: r.State.WaveWarnings, Application: r.Summary.Application,
		AbortEffect: abortEffect(r),
	}
}

// abortEffect returns what an abort would do now, or "" if that is unknown or nothing is running.
func abortEffect(r *journal.Record) rollout.AbortEffect {
	switch {
	case r.Rollback != nil && (r.Rollback.State == rollback.Running || r.Rollback.CountWaiting() > 0):
		return rollout.RollbackStopped
	case r.Row.State != string(rollout.Running) || r.Summary.AutoRollback == nil:
		return ""
	case *r.Summary.AutoRollback:
		return rollout.RollbackFollows
	}
	return rollout.ChangesKept
}

// statusReason returns one line that explains why a rollout did not succeed, or what it is waiting for.
func statusReason(r *journal.Record) (reasoncode.Code, string) {
	switch {
	case r.Row.State == journal.StateInterrupted:
		return reasoncode.Interrupted, journal.InterruptedReason
	case r.IsUnfinished() && r.Row.StopReason != "":
		return reasoncode.Stopping, "stopping: " + r.Row.StopReason
	case r.IsUnfinished() && r.Row.HeartbeatAge > rollout.LeaseTTL && !r.IsAwaitedByStage():
		return reasoncode.Stalled, fmt.Sprintf("no progress from bridge %s, its Clouddriver or Fiat for %s", r.Row.Bridge,
			r.Row.HeartbeatAge.Round(time.Second))
	case r.IsUnfinished() && r.IsAwaitedByStage() && r.Row.HeartbeatAge > stagePollTTL:
		return reasoncode.StageAbandoned, fmt.Sprintf(
			"Orca stopped waiting %s ago while %s was not healthy, as after a stage timeout; "+
				`to stop the rollout now, run "fairlead group abort %s %s"`, r.Row.HeartbeatAge.Round(time.Second),
			r.Summary.AwaitedObjects[0], shell.Quote(r.Row.Group), r.Row.ID)
	case r.IsUnfinished():
		return r.State.OutcomeCode(), r.State.Reason
	case r.State.Outcome.Succeeded():
		return r.Summary.OutcomeCode, ""
	}
	return r.Summary.OutcomeCode, r.State.Headline()
}
