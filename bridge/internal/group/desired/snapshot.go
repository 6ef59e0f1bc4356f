package desired

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
)

// Snapshot is the part of a group's desired state that a rollout may change.
type Snapshot struct {
	// Keys lists the keys of that part. Objects has an entry for each key that was in the desired state.
	Keys    []string         `json:"keys,omitempty"`
	Objects []SnapshotObject `json:"objects,omitempty"`
	// Deliveries is empty if an older bridge took the snapshot.
	Deliveries delivery.Snapshot `json:"deliveries,omitzero"`
}

// SnapshotObject is a row of the desired state. Its manifest is decrypted, because a key rotation re-encrypts
// only the Snapshot as a whole.
type SnapshotObject struct {
	Key                  string `json:"key"`
	Manifest             []byte `json:"manifest"`
	Replicas             *int32 `json:"replicas,omitempty"`
	UntrackedChangeCount int    `json:"untrackedChanges,omitempty"`
	User                 string `json:"user,omitempty"`
	AppliedAt            int64  `json:"appliedAt"`
}

func (o SnapshotObject) exists() bool { return o.Key != "" }

// find returns the zero SnapshotObject if the key was not in the desired state.
func (s Snapshot) find(key string) (o SnapshotObject) {
	if i := slices.IndexFunc(s.Objects, func(o SnapshotObject) bool { return o.Key == key }); i >= 0 {
		o = s.Objects[i]
	}
	return o
}

// Begin returns the rollout's objects and their deliveries, before the rollout changes them.
func (u *Update) Begin(ctx context.Context) (s Snapshot, err error) {
	keys := u.keys()
	steps := u.deployedSteps()
	err = u.State.update(ctx, u.Spec.Name, keys, func(tx transaction) error {
		s = Snapshot{Keys: keys, Deliveries: tx.record.Begin(keys, steps, time.Now())}
		for _, key := range keys {
			if o := tx.snapshot(key); o.exists() {
				s.Objects = append(s.Objects, o)
			}
		}
		return nil
	})
	return s, err
}

// snapshot treats a row that cannot be decrypted as missing, so that it does not prevent the deploy that replaces it.
func (tx transaction) snapshot(key string) SnapshotObject {
	if o, exists := tx.Objects[key]; exists {
		if manifest, err := tx.state.Encrypter.Decrypt(o.SecretName(), o.EncryptedManifest); err == nil {
			return SnapshotObject{Key: key, Manifest: manifest, Replicas: o.Replicas, User: o.User,
				UntrackedChangeCount: o.UntrackedChangeCount, AppliedAt: o.AppliedAt}
		}
	}
	return SnapshotObject{}
}

// Cancel undoes MarkOutdated for a rollout that has changed no member. It leaves the objects that another rollout has
// marked or stored since.
func (u *Update) Cancel(ctx context.Context) error {
	var previous Snapshot
	_, err := u.State.Journal.Previous.Load(ctx, u.RolloutID, "", &previous)
	if err != nil && !errors.Is(err, journal.ErrStateUnreadable) {
		return err
	}

	return u.State.update(ctx, u.Spec.Name, previous.Keys, func(tx transaction) (err error) {
		for _, key := range previous.Keys {
			if o := previous.find(key); tx.isOnlyMarkedSince(key, o) {
				err = cmp.Or(err, tx.revert(key, o))
			}
		}
		return err
	})
}

// isOnlyMarkedSince reports whether one call of MarkOutdated is all that has changed an object since its snapshot.
func (tx transaction) isOnlyMarkedSince(key string, previous SnapshotObject) bool {
	current := tx.snapshot(key)
	if current.UntrackedChangeCount != previous.UntrackedChangeCount+1 {
		return false
	}
	if bytes.Equal(previous.Manifest, current.Manifest) {
		return true
	}
	// MarkOutdated adds a new object without the ID of a rollout.
	return !previous.exists() && tx.releaseOf(key).RolloutID == ""
}
