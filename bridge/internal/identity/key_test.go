package identity_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/identity"
)

func TestANewKeySealsOnceEveryBridgeCanOpenWhatItSeals(t *testing.T) {
	one, file := newKey(t)
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	others := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(others, content, 0o600); err != nil {
		t.Fatal(err)
	}
	two, err := identity.ReadKeyring(others)
	if err != nil {
		t.Fatal(err)
	}
	opens := func(by *identity.Keyring, when string) {
		t.Helper()
		sealed, err := by.Encrypt("x", []byte("secret"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := two.Decrypt("x", sealed); err != nil {
			t.Errorf("%s: the other bridge cannot decrypt: %v", when, err)
		}
	}
	former := one.IDs()[0]
	added, err := identity.AddKey(file)
	if err != nil {
		t.Fatal(err)
	}
	has := strings.Join(one.IDs(), ",") // it has read its file again
	opens(one, "before the other bridge has the file")
	one.SelectSharedKey(map[string]string{"one": has, "two": former})
	opens(one, "after the other bridge reported its keys")
	restarted, err := identity.ReadKeyring(file)
	if err != nil {
		t.Fatal(err)
	}
	opens(restarted, "after a restart")

	if content, err = os.ReadFile(file); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(others, content, 0o600); err != nil {
		t.Fatal(err)
	}
	two.IDs()
	one.SelectSharedKey(map[string]string{"one": has, "two": has})
	opens(one, "both have it")
	sealed, err := one.Encrypt("x", []byte("secret"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := identity.DropKeys(others); err != nil {
		t.Fatal(err)
	}
	alone, err := identity.ReadKeyring(others)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := alone.Decrypt("x", sealed); err != nil {
		t.Errorf("key %s is not used although both bridges have it: %v", added, err)
	}
}
