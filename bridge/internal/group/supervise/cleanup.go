package supervise

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/wake"
)

const (
	// AbandonedRolloutTimeout is how long a running rollout may go without a heartbeat from its owner before it is
	// marked as interrupted.
	AbandonedRolloutTimeout = 5 * time.Minute
	// planningTimeout applies instead while the plugin may be computing the plans of the next wave.
	planningTimeout = 30 * time.Minute
	// CleanupInterval is how often the journal is cleaned up. maxCleanupRows limits the rows that one statement
	// deletes.
	CleanupInterval, maxCleanupRows = time.Minute, 100
)

// RunCleanup marks rollouts without an owner as interrupted and deletes old rollouts, until ctx is done.
func (s *Supervisor) RunCleanup(ctx context.Context) error {
	for range wake.NowAndEvery(ctx, CleanupInterval) {
		if err := s.CleanUpJournal(ctx); err != nil && ctx.Err() == nil {
			s.Log.Debug("failed to clean up the rollout journal", "error", err.Error())
		}
	}
	return nil
}

// waitsForPlugin reports whether a rollout lacks a heartbeat only until Clouddriver resumes its task or has computed
// new plans. In the second case, the rollout is between two batches of members, and Orca still polls its task.
func (s *Supervisor) waitsForPlugin(ctx context.Context, row store.Rollout) (bool, error) {
	if mayResume, err := s.TaskLeases.MayResume(ctx, row); mayResume || err != nil {
		return mayResume, err
	}
	if row.HeartbeatAge > planningTimeout || row.StopReason != "" || !isBetweenBatches(row) {
		return false, nil
	}
	signals, err := s.Journal.RolloutSignals(ctx, row.ID)
	return signals.TaskWasPolled && signals.TimeSinceLastPoll < CleanupInterval, err
}

// isBetweenBatches reports whether a rollout has members left to start and none in progress. It returns false for an
// unreadable record, which no bridge can resume and which must not block the cleanup of other rollouts.
func isBetweenBatches(row store.Rollout) bool {
	var summary journal.Summary
	return json.Unmarshal([]byte(row.Plan), &summary) == nil && summary.State != nil &&
		summary.State.CountMembers(rollout.Pending) > 0 &&
		summary.State.CountMembers(rollout.Applying, rollout.Progressing, rollout.Soaking, rollout.Verifying) == 0
}

// CleanUpJournal runs one round of RunCleanup.
func (s *Supervisor) CleanUpJournal(ctx context.Context) error {
	abandoned, err := s.Journal.AbandonedRollouts(ctx, rollout.OwnerHeartbeatTimeout)
	if err != nil {
		return err
	}
	for _, c := range abandoned {
		if c.Verb == store.RollbackVerb { // Run resumes it.
			continue
		}
		if c.HeartbeatAge <= AbandonedRolloutTimeout && !isStoppedWithoutOwner(c) {
			continue
		}
		if r, err := s.Journal.DecodeRecord(ctx, c); err == nil && r.IsAwaitedByStage() {
			if err := s.EndAbandonedRollout(ctx, r); err != nil {
				return err
			}
			continue
		}
		switch waits, err := s.waitsForPlugin(ctx, c); {
		case err != nil:
			return err
		case waits:
			continue
		}
		if err := s.markInterrupted(ctx, c); err != nil {
			return err
		}
	}
	var activeGroups []string
	for _, spec := range s.Directory.Specs() {
		activeGroups = append(activeGroups, spec.Name)
	}
	if err := s.DesiredState.PruneGroupObjects(ctx, desired.TTL, maxCleanupRows, activeGroups...); err != nil {
		return err
	}
	if err := s.Journal.PruneRollouts(ctx, journal.TTL, maxCleanupRows); err != nil {
		return err
	}
	return errors.Join(s.TaskLeases.Prune(ctx),
		s.Journal.PrunePreviousStates(ctx, journal.MinPreviousStateTTL, journal.TTL, journal.MaxPreviousStateBytes))
}

// isStoppedWithoutOwner reports whether a command or a sync has a stop request that no bridge is left to see.
func isStoppedWithoutOwner(row store.Rollout) bool {
	return row.State == string(rollout.Running) && row.StopReason != "" && row.TaskID == "" &&
		row.HeartbeatAge > rollout.OwnerHeartbeatTimeout
}

// markInterrupted records that no bridge runs a rollout. The rollout can still be resumed.
func (s *Supervisor) markInterrupted(ctx context.Context, row store.Rollout) error {
	if err := s.TaskLeases.EnsureLease(ctx, row); err != nil {
		return err
	}
	switch err := s.Journal.NewLease(row).TakeOver(ctx, row.Owner, journal.StateInterrupted); {
	case errors.Is(err, journal.ErrTakenOver): // Another bridge has found the same rollout, and reports it.
	case err != nil:
		return err
	default:
		s.RecordOutcome(rollout.Stopped)
		s.Log.Warn("rollout interrupted: its bridge, Clouddriver or Fiat stopped, and nothing resumed it",
			"group", row.Group, "rollout", row.ID, "change", row.Verb+" "+row.Target, "bridge", row.Bridge,
			"wavesStarted", row.StartedWaveCount, "user", row.User)
	}
	return nil
}

// EndAbandonedRollout marks a rollout without an owner as stopped, so that it cannot be resumed after its rollback.
func (s *Supervisor) EndAbandonedRollout(ctx context.Context, r *journal.Record) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	lease, wasRunning := s.Journal.NewLease(r.Row), r.Row.State == string(rollout.Running)
	err := lease.TakeOver(ctx, r.Row.Owner, journal.StateInterrupted)
	if lease.IsLost() {
		return nil
	} else if err != nil {
		return err
	}
	if r, err = s.Journal.FindRecord(ctx, r.Row.ID); err != nil || r == nil {
		return err
	}
	if r.Row.Owner = lease.Row.Owner; r.IsAwaitedByStage() {
		return s.stopAwaitedRollout(ctx, r, cmp.Or(journal.StopRequest(r.Row.StopCode, r.Row.StopReason),
			rollout.Problemf(reasoncode.StageAbandoned, "Orca stopped waiting while %s was "+
				"not healthy; the stage timed out, or the pipeline was canceled or paused", r.Summary.AwaitedObjects[0])))
	}
	r.State.Outcome, r.State.Stopping = rollout.Stopped, false
	r.State.SetReason(cmp.Or(journal.StopRequest(r.Row.StopCode, r.Row.StopReason),
		rollout.Problemf(reasoncode.Interrupted, journal.InterruptedReason)))
	if wasRunning { // CleanUpJournal has counted an interrupted rollout.
		s.RecordOutcome(rollout.Stopped)
	}
	for i, m := range r.State.Members {
		if m.Phase == rollout.Applying {
			r.State.Members[i].Phase, r.State.Members[i].Problem = rollout.Failed, rollout.InterruptedChange()
		}
	}
	return s.Journal.SaveRecord(ctx, r)
}
