package identity

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/internal/clusterid"
)

// maxInstances limits the processes in a record. A running process that was dropped adds itself again.
const maxInstances = 64

// Replicas is the record that the processes with one stored key share. Its slices are replaced, never modified.
type Replicas struct {
	// ClusterMark and CopyMarks are defined in link.v1.Account.
	ClusterMark string   `json:"clusterMark"`
	CopyMarks   []string `json:"copyMarks,omitempty"`
	// Instances holds the IDs of the most recent processes.
	Instances []string `json:"instances"`
}

// SyncReplicas adds this process to the stored record, and returns the record. last is the previous result. others maps
// the IDs of processes that claim to be replicas to their marks. The mark of a process that the record lacks becomes a
// copy mark.
//
// If the record can be read but not written, the result has the stored marks, so that a known copy still shows its own.
func (c *Credential) SyncReplicas(ctx context.Context, last Replicas, instance string,
	others map[string]string) (Replicas, error) {
	var stored, next Replicas
	err := c.store.UpdateReplicas(ctx, func(current []byte) []byte {
		if stored = (Replicas{}); json.Unmarshal(current, &stored) != nil {
			stored = last // The record is missing or damaged.
		}
		next = stored.update(last, instance, others)
		encoded, _ := json.Marshal(next) // Strings can always be encoded.
		return encoded
	})
	if err == nil {
		return next, nil
	}
	if last.ClusterMark == "" {
		last = stored
	}
	return last, fmt.Errorf("%s: %w", c.store, err)
}

// update returns the record to store in place of r. It keeps what this process knows, in case r was reverted.
func (r Replicas) update(last Replicas, instance string, others map[string]string) Replicas {
	if !slices.Contains(r.Instances, instance) {
		r.Instances = slices.Concat(r.Instances, []string{instance})
	}

	r.CopyMarks = clusterid.AddCopyMarks(r.CopyMarks, last.CopyMarks...)
	for _, other := range slices.Sorted(maps.Keys(others)) {
		isReplica := slices.Contains(r.Instances, other) || slices.Contains(last.Instances, other)
		if !isReplica {
			r.CopyMarks = clusterid.AddCopyMarks(r.CopyMarks, others[other])
		}
	}

	// A copy keeps the mark of its backup, so the original needs a new one. Its replicas read that from the store.
	if r.ClusterMark == "" || slices.Contains(r.CopyMarks, r.ClusterMark) {
		r.ClusterMark = newClusterMark()
	}
	r.Instances = r.Instances[max(0, len(r.Instances)-maxInstances):]
	return r
}

func newClusterMark() string {
	var mark [8]byte
	_, _ = rand.Read(mark[:]) // crypto/rand.Read never fails.
	return hex.EncodeToString(mark[:])
}

// KeyID returns a hash of the public key, or "" if the key has not been loaded.
func (c *Credential) KeyID() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.key == nil {
		return ""
	}
	der, err := x509.MarshalPKIXPublicKey(c.key.Public())
	if err != nil {
		return ""
	}
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:16])
}
