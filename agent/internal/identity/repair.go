package identity

import (
	"bytes"
	"context"
	"fmt"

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
		return false, reasoncode.Mismatch.Wrap(
			fmt.Errorf("%s: the stored key is not this agent's; delete it to store the agent's key again", c.store))
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.verifiedData = stored
	return repaired, nil
}

// restore is like Store.SaveIfAbsent, but does not create a Secret. A deleted Secret may have held the token too,
// and an agent that is being uninstalled must not leave its key behind.
func restore(ctx context.Context, store Store, data []byte) ([]byte, error) {
	if s, isSecret := store.(*SecretStore); isSecret {
		if _, err := s.secrets.Get(ctx, s.name, metav1.GetOptions{}); apierrors.IsNotFound(err) {
			return nil, reasoncode.Missing.Wrap(fmt.Errorf(
				`the Secret was deleted; create it with "kubectl -n %s create secret generic %s"`, s.namespace, s.name))
		}
	}
	return store.SaveIfAbsent(ctx, data)
}
