package identity_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

func TestKeyring_UsesNewKeyOnceAllBridgesHaveIt(t *testing.T) {
	first, file := newKeyring(t)
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	secondFile := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(secondFile, content, 0o600); err != nil {
		t.Fatal(err)
	}
	second, err := identity.ReadKeyring(secondFile)
	if err != nil {
		t.Fatal(err)
	}
	assertDecryptable := func(encrypter *identity.Keyring, when string) {
		t.Helper()
		ciphertext, err := encrypter.Encrypt("x", []byte("secret"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := second.Decrypt("x", ciphertext); err != nil {
			t.Errorf("%s: the other bridge cannot decrypt: %v", when, err)
		}
	}
	oldID := first.KeyIDs()[0]
	added, err := identity.AddKey(file)
	if err != nil {
		t.Fatal(err)
	}
	allIDs := strings.Join(first.KeyIDs(), ",") // IDs reloads the file.
	assertDecryptable(first, "before the other bridge has the file")
	first.SelectNewestCommonKey(map[string]string{"one": allIDs, "two": oldID})
	assertDecryptable(first, "after the other bridge reported its keys")
	restarted, err := identity.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	assertDecryptable(restarted, "after a restart")

	if content, err = os.ReadFile(file); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(secondFile, content, 0o600); err != nil {
		t.Fatal(err)
	}
	second.KeyIDs()
	first.SelectNewestCommonKey(map[string]string{"one": allIDs, "two": allIDs})
	assertDecryptable(first, "both have it")
	ciphertext, err := first.Encrypt("x", []byte("secret"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := identity.DropOldKeys(secondFile); err != nil {
		t.Fatal(err)
	}
	newestOnly, err := identity.ReadKeyring(secondFile)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := newestOnly.Decrypt("x", ciphertext); err != nil {
		t.Errorf("key %s is not used although both bridges have it: %v", added, err)
	}
}
