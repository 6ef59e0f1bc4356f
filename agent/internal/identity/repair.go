package identity

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/proto/certfile"
)

// RepairStore stores an enrolled credential again if the store has lost it, and reports whether it did. It returns an
// error if a new process could not load the same key. It never overwrites stored data.
func (c *Credential) RepairStore(ctx context.Context) (repaired bool, err error) {
	if c.store == nil {
		return false, nil
	}
	c.mu.Lock()
	isEnrolled := len(c.certChain) > 0
	verified := c.verifiedData
	c.mu.Unlock()
	if !isEnrolled {
		return false, nil
	}

	stored, err := c.store.Load(ctx)
	if err != nil {
		return false, fmt.Errorf("%s: %w", c.store, err)
	}
	if len(stored) > 0 && bytes.Equal(stored, verified) {
		return false, nil
	}
	return c.verifyOrRestore(ctx, stored)
}

// verifyOrRestore implements RepairStore for stored data that has changed.
func (c *Credential) verifyOrRestore(ctx context.Context, stored []byte) (repaired bool, err error) {
	c.mu.Lock()
	current, err := c.encode()
	isEnrolled := len(c.certChain) > 0 // A bridge may have rejected the certificate while the store was read.
	c.mu.Unlock()
	if err != nil || !isEnrolled {
		return false, err
	}

	repaired = len(stored) == 0
	if repaired {
		if stored, err = restore(ctx, c.store, current); err != nil {
			return false, fmt.Errorf("%s: %w", c.store, err)
		}
	}
	if _, err := certfile.Parse(current, stored, nil); err != nil {
		return false, reasoncode.Mismatch.Wrap(fmt.Errorf("%s: %w", c.store, describeOtherKey(stored)))
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.verifiedData = stored
	return repaired, nil
}

// describeOtherKey returns the error for stored data that lacks the agent's key. Several pods can report it in turn,
// so it never advises deleting a key that a pod has enrolled with.
func describeOtherKey(stored []byte) error {
	if _, err := certfile.Parse(stored, stored, nil); err != nil {
		return errors.New("the stored key is not this agent's, and has no certificate; " +
			"delete it to store the agent's key again")
	}
	return errors.New("another agent has enrolled with the stored key; keep the stored key, and restart this agent " +
		"(delete its pod), so that the agents with that key take over")
}

// restore is like Store.SaveIfAbsent, for a store that has lost its data.
func restore(ctx context.Context, store Store, data []byte) ([]byte, error) {
	if s, isSecret := store.(*SecretStore); isSecret {
		if err := s.recreateIfDeleted(ctx, data); err != nil {
			return nil, err
		}
	}
	return store.SaveIfAbsent(ctx, data)
}

// recreateIfDeleted creates the Secret with data and its last labels and annotations, unless the Secret exists. An
// uninstall leaves no key behind, because it also removes the agent's permissions.
func (s *SecretStore) recreateIfDeleted(ctx context.Context, data []byte) error {
	if _, err := s.get(ctx); !apierrors.IsNotFound(err) {
		return s.explainError(err)
	}

	secret := s.newSecret(data)
	if last := s.lastSeen.Load(); last != nil {
		if hasOtherData(last) {
			// A Secret with only the key would hide the loss of a token.
			return reasoncode.Missing.Wrap(errors.New(
				"the Secret was deleted, and also held other data, such as the token; restore the Secret"))
		}
		secret.Labels = last.Labels
		secret.Annotations = last.Annotations
	}

	_, err := s.secrets.Create(ctx, secret, metav1.CreateOptions{})
	if err == nil || apierrors.IsAlreadyExists(err) {
		return nil
	}
	return reasoncode.Missing.Wrap(fmt.Errorf(`the Secret was deleted, and the agent cannot create it (%w); `+
		`create it with "kubectl -n %s create secret generic %s"`, err, s.namespace, s.name))
}

func hasOtherData(secret *corev1.Secret) bool {
	for key := range secret.Data {
		if key != secretDataKey {
			return true
		}
	}
	return false
}
