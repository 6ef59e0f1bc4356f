package group

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file stores the group's desired state before a rollout, and restores it after a complete rollback.

// desiredStateKeys returns the keys under which the desired state may have the claimed objects. A stored manifest may
// not have specified a namespace.
func desiredStateKeys(claims map[string]string) map[string]bool {
	keys := map[string]bool{}
	for key := range claims {
		keys[key] = true
		if parts := strings.SplitN(key, "/", 3); len(parts) == 3 {
			keys[parts[0]+"//"+parts[2]] = true
		}
	}
	return keys
}

// prepareRollback stores the previous desired state when the first wave starts. It must run before the rollout changes
// the desired state. The row also tells every bridge that the rollout must be rolled back if it stops.
func (s *saver) prepareRollback(ctx context.Context, state rollout.State) error {
	s.mu.Lock()
	prepared, automatic, outdated := s.detail.RollbackPrepared, s.detail.AutoRollback, s.detail.ObjectsMarkedOutdated
	s.mu.Unlock()
	if prepared || state.StartedWaveCount == 0 {
		return nil
	}
	var keys []string
	if !s.isSync && !outdated {
		keys = slices.Sorted(maps.Keys(desiredStateKeys(s.claimedObjects())))
	}
	previous, err := s.DesiredState.snapshot(ctx, s.spec.Name, keys)
	if err != nil {
		return err
	}
	// Use a new writer for each attempt, so that the first row that was committed is kept.
	row := store.PreviousState{RolloutID: s.id, Group: s.spec.Name, Writer: rand.Text(), RollbackPending: automatic}
	if err = s.Journal.Previous.storeState(ctx, row, previous); errors.Is(err, rollback.ErrTooLarge) {
		// A rollback then only marks the desired state as outdated.
		err = s.Journal.Previous.storeState(ctx, row, previousDesiredState{})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.detail.RollbackPrepared = err == nil
	return err
}

// hasRestoredDesiredState reports whether an earlier run of the rollback has already restored the desired state.
func (r *rollbackRun) hasRestoredDesiredState() bool {
	return r.existing != nil && r.existing.summary.Rollback.HasUndoneRollout()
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

func (c laterDesiredChanges) addRollout(target, other *journalRecord) {
	succeeded := other.state.Outcome.Succeeded()
	if other.row.Group != target.row.Group || other.row.Verb == syncVerb || other.state.StartedWaveCount == 0 ||
		other.row.StartedAt <= target.row.StartedAt && !succeeded || other.rollback.HasUndoneRollout() {
		return
	}
	keys := desiredStateKeys(other.detail.ClaimedObjects)
	if !isScaleVerb(other.row.Verb) || isScaleVerb(target.row.Verb) {
		maps.Copy(c.replaced, keys)
		return
	}
	if maps.Copy(c.scaled, keys); !succeeded || !other.detail.ObjectWasUpToDate {
		maps.Copy(c.unknownReplicas, keys)
	}
}

// markDesiredStateOutdated runs before the first write. If the rollback does not complete, a sync then does not deploy
// the target's manifests again.
func (r *rollbackRun) markDesiredStateOutdated(ctx context.Context) error {
	if !r.target.detail.ObjectsMarkedOutdated || r.hasRestoredDesiredState() ||
		r.report.CountMembers(rollback.MemberPending) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	for _, key := range slices.Sorted(maps.Keys(desiredStateKeys(r.target.detail.ClaimedObjects))) {
		if r.laterDesired.replaced[key] {
			continue
		}
		if err := r.DesiredState.MarkGroupObjectStale(ctx, r.target.row.Group, key); err != nil {
			return err
		}
	}
	return nil
}

// restoreDesiredState restores the desired state of the objects that no later rollout of the group has replaced.
func (r *rollbackRun) restoreDesiredState(ctx context.Context) error {
	later := newLaterDesiredChanges()
	if err := r.forEachOtherRollout(ctx, func(other *journalRecord) { later.addRollout(r.target, other) }); err != nil {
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
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	i := slices.IndexFunc(r.previousDesired.Objects, func(o previousDesiredObject) bool { return o.Key == key })
	if i < 0 {
		return r.DesiredState.DeleteGroupObject(ctx, r.target.row.Group, key)
	}
	o := r.previousDesired.Objects[i]
	if later.scaled[key] { // The members keep the replicas of the later scale.
		current, err := r.DesiredState.FindGroupObjects(ctx, r.target.row.Group, []string{key})
		if err != nil {
			return err
		}
		if len(current) == 0 || later.unknownReplicas[key] {
			o.UntrackedChangeCount++
		} else {
			o.Replicas = current[0].Replicas
		}
	}
	return r.DesiredState.restoreSnapshotObject(ctx, r.target.row.Group, o)
}
