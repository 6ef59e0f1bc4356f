package revert

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file ends a run of a rollback, and updates the desired state and its deliveries.

// finish updates the desired state, and saves the result. stopped is why the rollback was stopped, or nil.
func (r *rollbackRun) finish(ctx context.Context, stopped error) (*rollback.Report, error) {
	r.forEachPendingMember(func(m *rollback.MemberResult) {
		setFailure(m, reasoncode.RollbackStopped, fmt.Sprintf("the rollback was stopped: %v", stopped))
	})
	// Save first, so that a newer rollout keeps waiting until the desired state is reverted.
	if _, err := r.save(ctx); err != nil {
		return nil, err
	}

	if err := r.loadLaterChanges(ctx); err != nil {
		return nil, err
	}
	if err := r.updateDesiredState(ctx); err != nil {
		return nil, err
	}
	if err := r.reportOtherRollouts(ctx); err != nil {
		return nil, err
	}

	r.report.Finish()
	if r.abortReason != "" {
		r.report.Abort(r.abortReason)
	}
	r.isSaved = false
	if _, err := r.save(ctx); err != nil {
		return nil, err
	}
	r.countAndLog(ctx)
	return &r.report, nil
}

func (r *rollbackRun) countAndLog(ctx context.Context) {
	isComplete := r.report.State == rollback.Complete
	if isComplete || !r.report.IsResumed { // The first run has already counted a rollback that stays incomplete.
		r.rollbacksByOutcome.WithLabelValues(string(r.report.State)).Inc()
	}

	level := slog.LevelWarn
	if isComplete {
		level = slog.LevelInfo
	}
	r.Log.Log(ctx, level, "rollback ended", "group", r.target.Row.Group, "rollout", r.RolloutID,
		"outcome", r.report.State, "automatic", r.report.IsAutomatic, "user", r.report.User, "result",
		r.report.Message())
}

// updateDesiredState reverts the desired state if every member was rolled back. Otherwise, it leaves it outdated.
func (r *rollbackRun) updateDesiredState(ctx context.Context) error {
	if err := r.recordDeliveries(ctx); err != nil {
		return err
	}
	if r.hasRevertedDesiredState() {
		return nil
	}
	if r.report.CountMembers(rollback.MemberNotRestored) > 0 {
		return r.markDesiredStateOutdated(ctx)
	}
	return r.DesiredState.Revert(ctx, r.target, r.previousDesired, r.later)
}

// hasRevertedDesiredState reports whether an earlier run of the rollback has already reverted the desired state.
func (r *rollbackRun) hasRevertedDesiredState() bool {
	return r.existing != nil && r.existing.Summary.Rollback.HasUndoneRollout()
}

// markDesiredStateOutdated runs before the first write, and when a rollback ends incomplete. The change is withdrawn
// even if the rollback could write nothing, so no sync may deploy the target's manifests again.
func (r *rollbackRun) markDesiredStateOutdated(ctx context.Context) error {
	r.outdatedMu.Lock()
	defer r.outdatedMu.Unlock()
	if r.isMarkedOutdated || r.hasRevertedDesiredState() {
		return nil
	}
	err := r.DesiredState.Withdraw(ctx, r.target, r.later.ReplacedManifests)
	r.isMarkedOutdated = err == nil
	return err
}

// recordDeliveries records what the rollback has removed. If the target is a sync, its members are behind again.
func (r *rollbackRun) recordDeliveries(ctx context.Context) error {
	if r.hasRevertedDesiredState() {
		return nil
	}
	return r.DesiredState.UpdateDeliveries(ctx, r.target.Row.Group, func(record *delivery.Record) {
		for _, m := range r.report.Members {
			for _, o := range m.Objects {
				if isReverted(o.State) {
					r.recordRevertedObject(record, m.Name, o)
				}
			}
		}
	})
}

func (r *rollbackRun) recordRevertedObject(record *delivery.Record, member string, o rollback.ObjectResult) {
	ref := o.Ref
	if record.Entries[ref.Key()] == nil { // The manifest left the namespace to the account.
		ref.Namespace = ""
	}

	target := r.target.Row
	for _, key := range history.EquivalentKeys(ref.Key()) {
		if target.Verb == history.SyncVerb {
			record.RevertSync(target.ID, target.StartedAt, member, key)
		} else if o.State == rollback.Removed {
			record.RecordRemoval(member, key)
		}
	}
}
