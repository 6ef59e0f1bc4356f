package group

import (
	"context"
	"crypto/rand"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollback"
	"github.com/fairlead/fairlead/bridge/internal/operations/group/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
)

// This file stores the group's desired state before a rollout, and restores it after a complete rollback.

// previousDesiredState is the part of a group's desired state that a rollout may change.
type previousDesiredState struct {
	// Keys lists the keys of that part. Objects has an entry for each key that was in the desired state.
	Keys    []string                `json:"keys,omitempty"`
	Objects []previousDesiredObject `json:"objects,omitempty"`
}

// previousDesiredObject is a row of the desired state. Its manifest is decrypted, because a key rotation re-encrypts
// only the previousDesiredState as a whole.
type previousDesiredObject struct {
	Key                  string `json:"key"`
	Manifest             []byte `json:"manifest"`
	Replicas             *int32 `json:"replicas,omitempty"`
	UntrackedChangeCount int    `json:"stale,omitempty"`
	User                 string `json:"user,omitempty"`
	AppliedAt            int64  `json:"appliedAt"`
}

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
func (e *execution) prepareRollback(ctx context.Context, state rollout.State) error {
	e.mu.Lock()
	prepared, automatic, outdated := e.detail.RollbackPrepared, e.detail.AutoRollback, e.detail.ObjectsMarkedOutdated
	e.mu.Unlock()
	if prepared || state.StartedWaveCount == 0 {
		return nil
	}
	var previous previousDesiredState
	if !e.isSync && !outdated {
		previous.Keys = slices.Sorted(maps.Keys(desiredStateKeys(e.claimedObjects())))
	}
	rows, err := e.groups.Rollbacks.FindGroupObjects(ctx, e.spec.Name, previous.Keys)
	if err != nil {
		return err
	}
	for _, o := range rows {
		// Omit a manifest that cannot be decrypted. It is unusable, and must not prevent the deploy that replaces it.
		if manifest, err := e.groups.Encrypter.Decrypt(desiredStateEncryptionContext(o.Group, o.Object),
			o.EncryptedManifest); err == nil {
			previous.Objects = append(previous.Objects, previousDesiredObject{Key: o.Object, Manifest: manifest,
				Replicas: o.Replicas, UntrackedChangeCount: o.UntrackedChangeCount, User: o.User,
				AppliedAt: o.AppliedAt})
		}
	}
	// Use a new writer for each attempt, so that the first row that was committed is kept.
	row := store.PreviousState{RolloutID: e.id, Group: e.spec.Name, Writer: rand.Text(), RollbackPending: automatic}
	if err = e.groups.previous.put(ctx, row, previous); errors.Is(err, rollback.ErrTooLarge) {
		// A rollback then leaves the desired state as it is.
		err = e.groups.previous.put(ctx, row, previousDesiredState{})
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.detail.RollbackPrepared = err == nil
	return err
}

// hasRestoredDesiredState reports whether an earlier run of the rollback has already restored the desired state.
func (r *rollbackRun) hasRestoredDesiredState() bool {
	return r.existing != nil && r.existing.summary.Rollback.HasUndoneRollout()
}

// restoreDesiredState restores the desired state of the objects that no later rollout of the group has changed.
func (r *rollbackRun) restoreDesiredState(ctx context.Context) error {
	others, err := r.findOtherRollouts(ctx)
	if err != nil {
		return err
	}
	keys := slices.Clone(r.desired.Keys)
	for _, other := range others {
		isLater := other.row.StartedAt > r.target.row.StartedAt || other.state.Outcome.Succeeded()
		if other.row.Group == r.row.Group && other.row.Verb != syncVerb && other.state.StartedWaveCount > 0 &&
			isLater && !other.rollback.HasUndoneRollout() {
			changed := desiredStateKeys(other.detail.ClaimedObjects)
			keys = slices.DeleteFunc(keys, func(key string) bool { return changed[key] })
		}
	}
	for _, key := range keys {
		if err := r.restoreDesiredObject(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

func (r *rollbackRun) restoreDesiredObject(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, journalQueryTimeout)
	defer cancel()
	i := slices.IndexFunc(r.desired.Objects, func(o previousDesiredObject) bool { return o.Key == key })
	if i < 0 {
		return r.groups.DesiredState.DeleteGroupObject(ctx, r.row.Group, key)
	}
	o := r.desired.Objects[i]
	ciphertext, err := r.groups.Encrypter.Encrypt(desiredStateEncryptionContext(r.row.Group, key), o.Manifest)
	if err != nil {
		return err
	}
	return r.groups.Rollbacks.RestoreGroupObject(ctx, store.GroupObject{Group: r.row.Group, Object: key,
		EncryptedManifest: ciphertext, Replicas: o.Replicas, UntrackedChangeCount: o.UntrackedChangeCount, User: o.User,
		AppliedAt: o.AppliedAt})
}
