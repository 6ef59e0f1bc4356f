package identity_test

import (
	"context"
	"os"
	"slices"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/internal/testing/must"
)

// singleSecretStore stores one secret and counts how often it is read.
type singleSecretStore struct {
	identity.RotationStore
	ciphertext []byte
	scans      int
}

func (s *singleSecretStore) ForEachEncryptedValue(_ context.Context, visit func(string, []byte) error) error {
	s.scans++
	return visit("ca", s.ciphertext)
}

func TestKeyFileMonitor_ReportsOnlyRemovedKeysInUse(t *testing.T) {
	key, file := newKeyring(t)
	var monitor identity.KeyFileMonitor
	var secrets singleSecretStore
	expect := func(state string, want ...string) {
		t.Helper()
		key.KeyIDs() // A bridge reloads the file regularly.
		if got, err := monitor.MissingKeys(t.Context(), &secrets, key); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", state, got, err, want)
		}
	}
	oldFile, err := os.ReadFile(file)
	must.NoError(t, err)
	added, err := identity.AddKey(file)
	must.NoError(t, err)
	_, err = identity.DropOldKeys(file)
	must.NoError(t, err)
	newFile, err := os.ReadFile(file)
	must.NoError(t, err)
	key.KeyIDs()
	secrets.ciphertext, err = key.Encrypt("ca", []byte("secret"))
	must.NoError(t, err)

	expect("rotated")
	expect("unchanged")
	if secrets.scans != 1 {
		t.Errorf("scanned the database %d times for one change", secrets.scans)
	}
	must.NoError(t, os.WriteFile(file, oldFile, 0o600))
	expect("reverted", added)
	expect("still reverted", added)
	_, err = key.Decrypt("ca", secrets.ciphertext)
	must.NoError(t, err)
	must.NoError(t, os.WriteFile(file, newFile, 0o600))
	expect("restored")
	must.NoError(t, os.Remove(file))
	expect("deleted", added)
}
