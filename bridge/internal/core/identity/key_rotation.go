package identity

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/internal/truncate"
)

// RotationStore gives access to all encrypted secrets and to the key IDs of each bridge. It is implemented by
// store.Store.
type RotationStore interface {
	ForEachEncryptedValue(ctx context.Context, visit func(name string, ciphertext []byte) error) error
	ReplaceSecret(ctx context.Context, name string, before, ciphertext []byte) (done bool, err error)
	EncryptionKeyIDs(ctx context.Context) (map[string]string, error)
}

// ErrRotationBlocked means that a rotation cannot proceed until the operator acts or waits.
var ErrRotationBlocked = errors.New("the encryption key cannot be rotated yet")

// ErrCARotationBlocked means that a CA rotation cannot proceed yet. errors.Is also matches it with ErrRotationBlocked.
const ErrCARotationBlocked rotationBlockedError = "the CA rotation cannot proceed yet"

type rotationBlockedError string

func (n rotationBlockedError) Error() string { return string(n) }

// Is reports whether target is ErrRotationBlocked.
func (rotationBlockedError) Is(target error) bool { return target == ErrRotationBlocked }

// RotateKey re-encrypts all secrets with the newest key. It fails while a running bridge lacks that key, because that
// bridge could not decrypt the secrets.
//
// RotateKey is idempotent: it skips secrets that already use the newest key. It also skips secrets that no key can
// decrypt, and lists them in the returned ErrWrongKey.
func RotateKey(ctx context.Context, s RotationStore, key *Keyring) (id string, reencrypted int, err error) {
	ids := key.KeyIDs()
	id = ids[len(ids)-1]
	keyIDsByBridge, err := s.EncryptionKeyIDs(ctx)
	if err != nil {
		return id, 0, err
	}
	if missing := bridgesWithoutKey(keyIDsByBridge, id); len(missing) > 0 {
		return id, 0, fmt.Errorf(
			"%w: key %s is missing on these bridges: %s. Copy the same key file to every bridge, and try again in 30 seconds",
			ErrRotationBlocked, id, strings.Join(missing, ", "))
	}
	key.SelectNewestCommonKey(keyIDsByBridge)
	var lost []string
	err = s.ForEachEncryptedValue(ctx, func(name string, before []byte) error {
		if key.isEncryptedWithNewestKey(before) {
			return nil
		}
		secret, err := key.Decrypt(name, before)
		if err != nil {
			// Do not report rollouts, because they cannot be recreated and expire automatically. Older bridges did not
			// re-encrypt them, so any earlier rotation may have left some unreadable.
			if !strings.HasPrefix(name, store.RolloutSecretPrefix) &&
				!strings.HasPrefix(name, store.PreviousStateSecretPrefix) {
				lost = append(lost, name)
			}
			return nil // Lost secrets are reported together at the end.
		}
		after, err := key.Encrypt(name, secret)
		clear(secret)
		if err != nil {
			return err
		}
		done, err := s.ReplaceSecret(ctx, name, before, after)
		if done { // done is false if another bridge replaced the secret concurrently.
			reencrypted++
		}
		return err
	})
	if err != nil {
		return id, reencrypted, err
	}
	if len(lost) > 0 {
		slices.Sort(lost)
		return id, reencrypted, fmt.Errorf(
			"%d secrets were %w that is not in the key file, and were left unchanged: %s. "+
				"All other secrets are now encrypted with key %s. "+
				"To recreate the unreadable secrets, see docs/reference/recovery.md#lost-encryption-key",
			len(lost), ErrWrongKey, truncate.Bytes(strings.Join(lost, ", "), 64<<10), id)
	}
	return id, reencrypted, nil
}
