package desired

import (
	"context"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/store"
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

// snapshot returns the objects of a group that have the given keys.
func (s *State) snapshot(ctx context.Context, group string, keys []string) (Snapshot, error) {
	previous := Snapshot{Keys: keys}
	rows, err := s.FindGroupObjects(ctx, group, previous.Keys)
	if err != nil {
		return previous, err
	}
	for _, o := range rows {
		// Omit a manifest that cannot be decrypted. It is unusable, and must not prevent the deploy that replaces it.
		if manifest, err := s.Encrypter.Decrypt(encryptionContext(o.Group, o.Object),
			o.EncryptedManifest); err == nil {
			previous.Objects = append(previous.Objects, SnapshotObject{Key: o.Object, Manifest: manifest,
				Replicas: o.Replicas, UntrackedChangeCount: o.UntrackedChangeCount, User: o.User,
				AppliedAt: o.AppliedAt})
		}
	}
	return previous, nil
}

// Restore stores an object of a snapshot again.
func (s *State) Restore(ctx context.Context, group string, o SnapshotObject) error {
	ciphertext, err := s.Encrypter.Encrypt(encryptionContext(group, o.Key), o.Manifest)
	if err != nil {
		return err
	}
	return s.RestoreGroupObject(ctx, store.GroupObject{Group: group, Object: o.Key,
		EncryptedManifest: ciphertext, Replicas: o.Replicas, UntrackedChangeCount: o.UntrackedChangeCount, User: o.User,
		AppliedAt: o.AppliedAt})
}
