package identity

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"sync"
)

// KeyFileMonitor detects keys that were removed from the key file but still encrypt data in the database. Such keys
// exist only in this process's memory, so a restart would make the data unreadable.
type KeyFileMonitor struct {
	mu sync.Mutex
	// unusedRemovedKeys holds the keys that are no longer in the key file and that encrypted no data at the last
	// database scan. Every completed rotation leaves such a key in memory. Remembering these keys saves MissingKeys a
	// database scan on every call.
	unusedRemovedKeys []encryptionKey
}

// MissingKeys returns the sorted IDs of the keys that encrypt stored data but can no longer be read from the key file.
func (m *KeyFileMonitor) MissingKeys(ctx context.Context, s RotationStore, key *Keyring) ([]string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	removed := key.removedKeys()
	if slices.EqualFunc(removed, m.unusedRemovedKeys, func(a, b encryptionKey) bool { return a.id == b.id }) {
		return nil, nil
	}
	var missing []string
	errAllFound := errors.New("all removed keys are in use")
	err := s.ForEachEncryptedValue(ctx, func(name string, ciphertext []byte) error {
		removed = slices.DeleteFunc(removed, func(candidate encryptionKey) bool {
			// Try to decrypt the secret, because the oldest ciphertext format has no key ID.
			secret, err := (&Keyring{keys: []encryptionKey{candidate}}).decryptLocked(name, ciphertext)
			clear(secret)
			if err == nil {
				missing = append(missing, hex.EncodeToString(candidate.id[:]))
			}
			return err == nil
		})
		if len(removed) == 0 {
			return errAllFound
		}
		return nil
	})
	if err != nil && !errors.Is(err, errAllFound) {
		return nil, err
	}
	m.unusedRemovedKeys = removed
	slices.Sort(missing)
	return missing, nil
}

// removedKeys returns the keys that are in memory but not in the key file. If the file is unreadable, it returns all
// keys.
func (k *Keyring) removedKeys() (removed []encryptionKey) {
	k.mu.Lock()
	defer k.mu.Unlock()
	inFile, _ := readKeys(k.file)
	for _, key := range slices.Concat(k.retiredKeys, k.keys) {
		hasSameID := func(other encryptionKey) bool { return other.id == key.id }
		if !slices.ContainsFunc(slices.Concat(inFile, removed), hasSameID) {
			removed = append(removed, key)
		}
	}
	return removed
}
