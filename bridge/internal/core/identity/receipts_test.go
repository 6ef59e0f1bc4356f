package identity

import (
	"bytes"
	"errors"
	"path/filepath"
	"testing"
)

func TestReceiptKey_IsSharedAndEncrypted(t *testing.T) {
	file := filepath.Join(t.TempDir(), "key")
	if err := CreateKeyFile(file); err != nil {
		t.Fatal(err)
	}
	key, err := ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	shared := memorySecretStore{}
	first, err := LoadOrCreateReceiptKey(t.Context(), shared, key)
	if err != nil {
		t.Fatal(err)
	}
	if second, err := LoadOrCreateReceiptKey(t.Context(), shared, key); err != nil || !second.Equal(first) {
		t.Errorf("another bridge has another key: %v", err)
	}
	for name, ciphertext := range shared {
		if bytes.Contains(ciphertext, first.Seed()) {
			t.Errorf("%s is not encrypted", name)
		}
	}
	other := filepath.Join(t.TempDir(), "key")
	if err := CreateKeyFile(other); err != nil {
		t.Fatal(err)
	}
	otherKey, err := ReadKeyring(other)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := LoadOrCreateReceiptKey(t.Context(), shared, otherKey); !errors.Is(err, ErrWrongKey) {
		t.Errorf("with another key file: %v", err)
	}
}
