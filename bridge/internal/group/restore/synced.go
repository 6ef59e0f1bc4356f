package restore

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file finds the members to which a later sync has copied the target's change. The target has no previous state
// for them, so the rollback must not count as complete.

// isSyncOfTarget reports whether another rollout is a sync that ran while the desired state had the target's change.
func (r *rollbackRun) isSyncOfTarget(other *journal.Record) bool {
	return other.Row.Verb == journal.SyncVerb && r.target.Detail.ObjectsMarkedOutdated &&
		other.Row.Group == r.target.Row.Group && other.Row.StartedAt > r.target.Row.StartedAt &&
		(!r.hasRestoredDesiredState() || other.Row.StartedAt < r.existing.Row.StartedAt)
}

// lastChange is the rollout that last changed an object in a member.
type lastChange struct {
	startedAt int64
	rolloutID string
	isSync    bool
}

// findSyncedObjects returns the undone objects whose last change in a member is such a sync, by member and key.
func (r *rollbackRun) findSyncedObjects(ctx context.Context) (map[[2]string]lastChange, error) {
	changes, undone := map[[2]string]lastChange{}, r.undoneKeys()
	err := r.forEachOtherRollout(ctx, func(other *journal.Record) {
		restored := other.Rollback.RestoredMembers()
		for _, name := range other.ChangedMembers() {
			if r.isChanged[name] || restored[name] || journal.IsRoutineVerb(other.Row.Verb) {
				continue
			}
			for key := range other.Detail.ClaimedObjects {
				_, isTracked := other.Detail.Members[name].FindObject(key) // Each member has its own plan.
				if id := [2]string{name, key}; undone[key] && isTracked && other.Row.StartedAt > changes[id].startedAt {
					changes[id] = lastChange{other.Row.StartedAt, other.Row.ID, r.isSyncOfTarget(other)}
				}
			}
		}
	})
	maps.DeleteFunc(changes, func(_ [2]string, change lastChange) bool { return !change.isSync })
	return changes, err
}

// reportSyncedMembers adds the members that have such an object to the report.
func (r *rollbackRun) reportSyncedMembers(ctx context.Context) error {
	changes, err := r.findSyncedObjects(ctx)
	syncs := map[string]string{}
	for id, change := range changes {
		syncs[id[0]] = max(syncs[id[0]], change.rolloutID)
	}
	for _, name := range slices.Sorted(maps.Keys(syncs)) {
		r.report.Members = append(r.report.Members, rollback.MemberResult{
			Name: name, State: rollback.MemberNotRestored, NeedsOtherRollback: true, ReasonCode: reasoncode.Superseded,
			OtherRolloutID: syncs[name],
			Reason: fmt.Sprintf(`it got the change from a sync; sync the group again, or run "%s"`,
				rollback.Command(r.target.Row.Group, syncs[name])),
		})
	}
	return err
}

// undoneKeys returns the set of keys of the objects that the rollback has restored or removed in any member.
func (r *rollbackRun) undoneKeys() map[string]bool {
	keys := map[string]bool{}
	for _, m := range r.report.Members {
		for _, o := range m.Objects {
			if !o.IsDependent && (o.State == rollback.Restored || o.State == rollback.Removed) {
				keys[o.Ref.Key()] = true
			}
		}
	}
	// A manifest without a namespace has another resolved key in each member.
	for _, m := range r.target.Detail.Members {
		for stepKey, t := range m.Clone().Objects {
			if keys[t.Ref.Key()] {
				keys[stepKey] = true
			}
		}
	}
	return keys
}
