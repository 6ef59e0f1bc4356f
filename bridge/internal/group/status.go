package group

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/shell"
)

// RolloutStatus describes a rollout for the admin API. It contains no cluster messages that could quote a Secret.
type RolloutStatus struct {
	ID, Group, Verb, Target, User string
	// ExecutionID is the ID of the Spinnaker pipeline execution that started the rollout.
	ExecutionID          string
	Application          string
	StartedAt, UpdatedAt time.Time
	// State is a rollout.Outcome or "interrupted".
	State string
	// Reason is why the rollout did not succeed, or what it waits for.
	Reason  string
	Members []rollout.Member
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

// StatusReader describes the rollouts in the journal.
type StatusReader struct {
	Directory *Directory
	Journal   *Journal
	History   HistoryStore
}

// Rollouts returns the newest rollouts of a group, newest first. With an ID, it returns only that rollout.
func (s *StatusReader) Rollouts(ctx context.Context, group, id string, limit int) (list []RolloutStatus, err error) {
	if s.Directory.findSpec(group) == nil {
		return nil, fmt.Errorf("group %q: %w", group, ErrNoGroup)
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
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
func (s *StatusReader) findRolloutRow(ctx context.Context, id string) ([]store.Rollout, error) {
	rows, err := s.Journal.FindRollout(ctx, id)
	if len(rows) == 1 && decodeRollback(rows[0]) != nil {
		return s.Journal.FindRollout(ctx, decodeRollback(rows[0]).RolloutID)
	}
	return rows, err
}

// decodeStatuses returns the status of each rollout in rows, together with its rollback.
func (s *StatusReader) decodeStatuses(ctx context.Context, rows []store.Rollout) (list []RolloutStatus, err error) {
	rows = slices.DeleteFunc(rows, func(row store.Rollout) bool { return row.Verb == store.RollbackVerb })
	rollbacks, err := s.findRollbacksOrPending(ctx, rows)
	if err != nil {
		return nil, err
	}
	for _, row := range rows {
		row.EncryptedDetail = nil
		r, err := s.Journal.decodeRecord(ctx, row)
		if err != nil {
			return nil, err
		}
		r.rollback = rollbacks[row.ID]
		list = append(list, statusOf(r))
	}
	return list, nil
}

// findRollbacksOrPending is like findRollbacks, but also returns the automatic rollbacks that are about to start.
func (s *StatusReader) findRollbacksOrPending(ctx context.Context, rows []store.Rollout) (map[string]*rollback.Report,
	error) {
	reports := map[string]*rollback.Report{}
	// Read the pending rollbacks first, so that a rollback that starts between the two queries is not missed.
	if slices.ContainsFunc(rows, needsRollback) {
		pending, err := s.Journal.PendingRollbacks(ctx, stageWaitTTL)
		if err != nil {
			return nil, err
		}
		for _, row := range pending {
			if needsRollback(row) {
				reports[row.ID] = &rollback.Report{RolloutID: row.ID, State: rollback.Pending, IsAutomatic: true}
			}
		}
	}
	started, err := s.Journal.findRollbacks(ctx, rows)
	maps.Copy(reports, started)
	return reports, err
}

func statusOf(r *journalRecord) RolloutStatus {
	row := r.row
	return RolloutStatus{
		ID: row.ID, Group: row.Group, Verb: row.Verb, Target: row.Target, User: row.User,
		ExecutionID: pipelineID(row.ExecutionHeader), StartedAt: time.Now().Add(-row.Age),
		UpdatedAt: time.Now().Add(-row.HeartbeatAge), State: row.State, Reason: statusReason(r),
		Members: r.state.Members, Diff: r.summary.Diff, Rollback: r.rollback,
		Waves: r.state.Waves, WaveWarnings: r.state.WaveWarnings, Application: r.summary.Application,
		AbortEffect: abortEffect(r),
	}
}

// abortEffect returns what an abort would do now, or "" if that is unknown or nothing is running.
func abortEffect(r *journalRecord) rollout.AbortEffect {
	switch {
	case r.rollback != nil && r.rollback.State == rollback.Running:
		return rollout.RollbackStopped
	case r.row.State != string(rollout.Running) || r.summary.AutoRollback == nil:
		return ""
	case *r.summary.AutoRollback:
		return rollout.RollbackFollows
	}
	return rollout.ChangesKept
}

// statusReason returns one line that explains why a rollout did not succeed, or what it is waiting for.
func statusReason(r *journalRecord) string {
	switch {
	case r.row.State == stateInterrupted:
		return interruptedReason
	case r.isUnfinished() && r.row.StopReason != "":
		return "stopping: " + r.row.StopReason
	case r.isUnfinished() && r.row.HeartbeatAge > rollout.LeaseTTL && !r.isAwaitedByStage():
		return fmt.Sprintf("no progress from bridge %s, its Clouddriver or Fiat for %s", r.row.Bridge,
			r.row.HeartbeatAge.Round(time.Second))
	case r.isUnfinished() && r.isAwaitedByStage() && r.row.HeartbeatAge > stagePollTTL:
		return fmt.Sprintf("Orca stopped waiting %s ago while %s was not healthy, as after a stage timeout; "+
			`to stop the rollout now, run "fairlead group abort %s"`, r.row.HeartbeatAge.Round(time.Second),
			r.summary.AwaitedObjects[0], shell.Quote(r.row.Group))
	case r.isUnfinished():
		return r.state.Reason
	}
	summary, _, _ := strings.Cut(strings.TrimPrefix(r.summary.Error, "group "+r.row.Group+": "), ":\n")
	return summary
}

// MarkTasksPolled records in the journal that Orca has polled the tasks.
func (j *Journal) MarkTasksPolled(ctx context.Context, tasks []string) error {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	return j.RecordTaskPolls(ctx, tasks)
}
