package restore

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
)

// This file records which members are behind after a rollback.

// restoreDeliveries runs after the desired state was restored.
func (r *rollbackRun) restoreDeliveries(ctx context.Context) error {
	synced := r.later.Copies()
	return r.DesiredState.UpdateDeliveries(ctx, r.target.Row.Group, func(record *delivery.Record) {
		for id, change := range synced { // A sync that is running or has crashed has recorded nothing.
			record.RecordSyncWrite(change.StartedAt.UnixMilli(), id.Member, id.Key)
		}
		for _, key := range r.previousDesired.Keys {
			if !r.later.ReplacedManifests[key] {
				record.Restore(r.previousDesired.Deliveries, key, r.isChanged, r.later.ScaledManifests[key])
			}
		}
	})
}

// revertSyncedDeliveries marks the restored members as behind again if the target is a sync.
func (r *rollbackRun) revertSyncedDeliveries(ctx context.Context) error {
	target := r.target.Row
	if target.Verb != history.SyncVerb || r.hasRestoredDesiredState() {
		return nil
	}
	return r.DesiredState.UpdateDeliveries(ctx, target.Group, func(record *delivery.Record) {
		for _, m := range r.report.Members {
			for _, o := range m.Objects {
				if o.State != rollback.Restored && o.State != rollback.Removed {
					continue
				}
				ref := o.Ref
				if record.Entries[ref.Key()] == nil { // The manifest left the namespace to the account.
					ref.Namespace = ""
				}
				for _, key := range desired.EquivalentKeys(ref.Key()) {
					record.RevertSync(target.ID, target.StartedAt, m.Name, key)
				}
			}
		}
	})
}
