package desired

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// This file updates the desired state for a rollback.

// Withdraw marks the objects of a rollout as outdated. It leaves the replaced keys, unless they still have a manifest
// from that rollout.
func (s *State) Withdraw(ctx context.Context, r *journal.Record, replaced map[string]bool) error {
	if !r.Detail.ObjectsMarkedOutdated {
		return nil
	}
	keys := slices.Collect(maps.Keys(history.ManifestKeys(r.Detail.WriteSet)))
	return s.update(ctx, r.Row.Group, keys, func(tx transaction) error {
		for _, key := range keys {
			if !replaced[key] || tx.releaseOf(key).RolloutID == r.Row.ID {
				tx.markOutdated(key)
			}
		}
		return nil
	})
}

// Revert reverts the objects of a completely rolled back rollout, except those that a later rollout has replaced.
func (s *State) Revert(ctx context.Context, r *journal.Record, previous Snapshot, later *history.LaterChanges) error {
	isRolledBack := map[string]bool{}
	for _, name := range r.ChangedMembers() {
		isRolledBack[name] = true
	}
	keys := slices.DeleteFunc(slices.Clone(previous.Keys), func(key string) bool {
		return later.ReplacedManifests[key]
	})

	return s.update(ctx, r.Row.Group, keys, func(tx transaction) (err error) {
		for id, sync := range later.Copies() { // A sync that is running or has crashed has recorded nothing.
			tx.record.RecordSyncWrite(sync.StartedAt.UnixMilli(), id.Member, id.Key)
		}

		for _, key := range keys {
			o := previous.find(key)
			keepsScale := later.ScaledManifests[key]
			if o.exists() && !keepsScale {
				tx.edit(key, func(row *store.GroupObject) { row.Replicas = o.Replicas })
			}
			if r.Detail.ObjectsMarkedOutdated { // A scale or a restart has changed no manifest.
				err = cmp.Or(err, tx.revert(key, o))
			}
			tx.record.RecordRollback(previous.Deliveries, key, isRolledBack, keepsScale)
		}
		return err
	})
}

// revert returns a row to its snapshot, except for the replicas of an existing row.
func (tx transaction) revert(key string, o SnapshotObject) error {
	if row, exists := tx.Objects[key]; exists {
		o.Replicas = row.Replicas
	}
	tx.remove(key)
	if !o.exists() {
		return nil
	}
	return tx.put(store.GroupObject{Object: key, Replicas: o.Replicas, User: o.User, AppliedAt: o.AppliedAt,
		UntrackedChangeCount: o.UntrackedChangeCount}, o.Manifest)
}
