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
	// replaced and scaled are sets of keys. unknownReplicas has the scaled objects whose scale did not succeed.
	replaced, scaled, unknownReplicas map[string]bool
}

func newLaterDesiredChanges() laterDesiredChanges {
	return laterDesiredChanges{replaced: map[string]bool{}, scaled: map[string]bool{},
		unknownReplicas: map[string]bool{}}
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
		return
	}
	if maps.Copy(c.scaled, keys); !succeeded || !other.Detail.ObjectWasUpToDate {
		maps.Copy(c.unknownReplicas, keys)
	}
}

// markDesiredStateOutdated runs before the first write. If the rollback does not complete, a sync then does not deploy
// the target's manifests again. A rollback that writes nothing leaves the desired state valid.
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
	return nil
}

func (r *rollbackRun) restoreDesiredObject(ctx context.Context, key string, later laterDesiredChanges) error {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	i := slices.IndexFunc(r.previousDesired.Objects, func(o desired.SnapshotObject) bool { return o.Key == key })
	if i < 0 {
		return r.DesiredState.DeleteGroupObject(ctx, r.target.Row.Group, key)
	}
	o := r.previousDesired.Objects[i]
	if later.scaled[key] { // The members keep the replicas of the later scale.
		current, err := r.DesiredState.FindGroupObjects(ctx, r.target.Row.Group, []string{key})
		if err != nil {
			return err
		}
		if len(current) == 0 || later.unknownReplicas[key] {
			o.UntrackedChangeCount++
		} else {
			o.Replicas = current[0].Replicas
		}
	}
	return r.DesiredState.Restore(ctx, r.target.Row.Group, o)
}
