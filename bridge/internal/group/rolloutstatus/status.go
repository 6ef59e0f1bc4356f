package rolloutstatus

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/bridge/internal/legacy"
	"github.com/fairlead/fairlead/bridge/internal/store"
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
	// Waves has the settings and the soak of each wave. WaveWarnings names the chosen waves that were left out.
	Waves        []rollout.Wave
	WaveWarnings []string
	// AbortEffect is what an abort would do now. It is empty if that is unknown or nothing is running.
	AbortEffect rollout.AbortEffect
}

// Reader describes the rollouts in the journal.
type Reader struct {
	Directory *registry.Directory
	Journal   *journal.Journal
	History   HistoryStore
}

// stagePollTTL is how long after Orca's last poll the status of a rollout still reports that its stage is waiting.
const stagePollTTL = 30 * time.Second

// Rollouts returns the newest rollouts of a group, newest first. With an ID, it returns only that rollout.
func (s *Reader) Rollouts(ctx context.Context, group, id string, limit int) (list []Status, err error) {
	if s.Directory.FindSpec(group) == nil {
		return nil, fmt.Errorf("group %q: %w", group, registry.ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	var rows []store.Rollout
	if id != "" {
		rows, err = s.findRolloutRow(ctx, id)
	} else {
		rows, err = s.Journal.RecentRollouts(ctx, group, limit)
	}
	if err != nil {
		return nil, err
	}
	return s.decodeStatuses(ctx, slices.DeleteFunc(rows, func(row store.Rollout) bool { return row.Group != group }))
}

// findRolloutRow returns the rollout with the given ID, or no row. For the ID of a rollback, it returns the rollout,
// because a rollback is shown as a part of its rollout.
func (s *Reader) findRolloutRow(ctx context.Context, id string) ([]store.Rollout, error) {
	rows, err := s.Journal.FindRollout(ctx, id)
	if len(rows) == 1 && journal.DecodeRollback(rows[0]) != nil {
		return s.Journal.FindRollout(ctx, journal.DecodeRollback(rows[0]).RolloutID)
	}
	return rows, err
}

// decodeStatuses returns the status of each rollout in rows, together with its rollback.
func (s *Reader) decodeStatuses(ctx context.Context, rows []store.Rollout) (list []Status, err error) {
	rows = slices.DeleteFunc(rows, func(row store.Rollout) bool { return row.Verb == store.RollbackVerb })
	rollbacks, err := s.findRollbacksOrPending(ctx, rows)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		row.EncryptedDetail = nil
		r, err := s.Journal.DecodeRecord(ctx, row)
		if err != nil {
			return nil, err
		}
		r.Rollback = rollbacks[row.ID]
		list = append(list, FromRecord(r))
	}
	return list, nil
}

// findRollbacksOrPending is like FindRollbacks, but also returns the automatic rollbacks that are about to start.
func (s *Reader) findRollbacksOrPending(ctx context.Context, rows []store.Rollout) (map[string]*rollback.Report,
	error) {
	reports := map[string]*rollback.Report{}
	// Read the pending rollbacks first, so that a rollback that starts between the two queries is not missed.
	if slices.ContainsFunc(rows, journal.NeedsRollback) {
		pending, err := s.Journal.PendingRollbacks(ctx, journal.StageWaitTTL)
		if err != nil {
			return nil, err
		}
		for _, row := range rows {
			isPending := slices.ContainsFunc(pending, func(p store.Rollout) bool { return p.ID == row.ID })
			if isPending && journal.NeedsRollback(row) {
				reports[row.ID] = &rollback.Report{RolloutID: row.ID, State: rollback.Pending, IsAutomatic: true}
			}
		}
	}
	started, err := s.Journal.FindRollbacks(ctx, rows)
	maps.Copy(reports, started)
	return reports, err
}

// FromRecord returns the status of a rollout.
func FromRecord(r *journal.Record) Status {
	row, stopDetail := r.Row, ""
	if r.Summary.State != nil && row.State == string(rollout.Stopped) {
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
				`to stop the rollout now, run "fairlead group abort %s"`, r.Row.HeartbeatAge.Round(time.Second),
			r.Summary.AwaitedObjects[0], shell.Quote(r.Row.Group))
	case r.IsUnfinished():
		return r.State.OutcomeCode(), r.State.Reason
	case r.Summary.State == nil:
		return "", legacy.RolloutHeadline(r.Row.Group, r.Summary.Error)
	case r.State.Outcome.Succeeded():
		return r.Summary.OutcomeCode, ""
	}
	return r.Summary.OutcomeCode, r.State.Headline()
}
