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

// laterDesiredChanges describes how later rollouts have changed the desired state of the target's objects.
type laterDesiredChanges struct {
	// replaced and scaled are sets of keys.
	replaced, scaled map[string]bool
}

func newLaterDesiredChanges() laterDesiredChanges {
	return laterDesiredChanges{replaced: map[string]bool{}, scaled: map[string]bool{}}
}

func (c laterDesiredChanges) addRollout(target, other *journal.Record) {
	succeeded := other.State.Outcome.Succeeded()
	if other.Row.Group != target.Row.Group || other.Row.Verb == journal.SyncVerb || other.State.StartedWaveCount == 0 ||
		other.Row.StartedAt <= target.Row.StartedAt && !succeeded || other.Rollback.HasUndoneRollout() ||
		journal.IsRestartVerb(other.Row.Verb) {
		return
	}
	keys := desired.Keys(other.Detail.ClaimedObjects)
	if journal.Replaces(other.Row.Verb, target.Row.Verb) {
		maps.Copy(c.replaced, keys)
	} else if succeeded || other.IsUnfinished() {
		maps.Copy(c.scaled, keys)
	}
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
		if r.laterDesired.replaced[key] {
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
	later := newLaterDesiredChanges()
	if err := r.forEachOtherRollout(ctx,
		func(other *journal.Record) { later.addRollout(r.target, other) }); err != nil {
		return err
	}
	for _, key := range r.previousDesired.Keys {
		if later.replaced[key] {
			continue
		}
		if err := r.restoreDesiredObject(ctx, key, later); err != nil {
			return err
		}
	}
	return r.restoreDeliveries(ctx, later)
}

func (r *rollbackRun) restoreDesiredObject(ctx context.Context, key string, later laterDesiredChanges) error {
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
	if !later.scaled[key] { // Otherwise, the members keep the replicas of the later scale.
		if err := r.DesiredState.ScaleGroupObject(ctx, group, key, o.Replicas); err != nil {
			return err
		}
	}
	if !changedManifest {
		return nil
	}
	return r.DesiredState.Restore(ctx, group, o)
}
