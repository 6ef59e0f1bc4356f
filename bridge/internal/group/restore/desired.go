package restore

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/desired"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
)

// This file restores the group's desired state after a complete rollback.

// hasRestoredDesiredState reports whether an earlier run of the rollback has already restored the desired state.
func (r *rollbackRun) hasRestoredDesiredState() bool {
	return r.existing != nil && r.existing.Summary.Rollback.HasUndoneRollout()
}

// markDesiredStateOutdated runs before the first write, and when a rollback ends incomplete. The change is withdrawn
// even if the rollback could write nothing, so no sync may deploy the target's manifests again.
func (r *rollbackRun) markDesiredStateOutdated(ctx context.Context) error {
	r.outdatedMu.Lock()
	defer r.outdatedMu.Unlock()
	if r.isMarkedOutdated || !r.target.Detail.ObjectsMarkedOutdated || r.hasRestoredDesiredState() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	for _, key := range slices.Sorted(maps.Keys(desired.Keys(r.target.Detail.ClaimedObjects))) {
		if r.later.ReplacedManifests[key] {
			continue
		}
		if err := r.DesiredState.MarkGroupObjectStale(ctx, r.target.Row.Group, key); err != nil {
			return err
		}
	}
	r.isMarkedOutdated = true
	return nil
}

// restoreDesiredState restores the desired state of the objects that no later rollout of the group has replaced.
func (r *rollbackRun) restoreDesiredState(ctx context.Context) error {
	for _, key := range r.previousDesired.Keys {
		if r.later.ReplacedManifests[key] {
			continue
		}
		if err := r.restoreDesiredObject(ctx, key); err != nil {
			return err
		}
	}
	return r.restoreDeliveries(ctx)
}

func (r *rollbackRun) restoreDesiredObject(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	i := slices.IndexFunc(r.previousDesired.Objects, func(o desired.SnapshotObject) bool { return o.Key == key })
	group, changedManifest := r.target.Row.Group, r.target.Detail.ObjectsMarkedOutdated
	switch {
	case i < 0 && changedManifest:
		return r.DesiredState.DeleteGroupObject(ctx, group, key)
	case i < 0:
		return nil
	}
	o := r.previousDesired.Objects[i]
	if !r.later.ScaledManifests[key] { // Otherwise, the members keep the replicas of the later scale.
		if err := r.DesiredState.ScaleGroupObject(ctx, group, key, o.Replicas); err != nil {
			return err
		}
	}
	if !changedManifest {
		return nil
	}
	return r.DesiredState.Restore(ctx, group, o)
}
