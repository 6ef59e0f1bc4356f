package revert

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
)

// This file updates the group's desired state and its deliveries.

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
