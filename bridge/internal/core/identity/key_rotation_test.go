package identity_test

import (
	"testing"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func TestRotateKey_ReencryptsRollouts(t *testing.T) {
	t.Parallel()
	s, ctx := storetest.Migrated(t).Open(t), t.Context()
	key, file := newKeyring(t)
	lostKey, _ := newKeyring(t)
	for id, key := range map[string]*identity.Keyring{"running": key, "unreadable": lostKey} {
		encrypt := func(text string) []byte {
			ciphertext, err := key.Encrypt("group-change/"+id, []byte(text))
			must.NoError(t, err)
			return ciphertext
		}
		rollout := store.Rollout{ID: id, Group: "shops", State: "running", Plan: "{}",
			EncryptedCommand: encrypt("command"), EncryptedOutput: encrypt("output"),
			EncryptedDetail: encrypt("detail")}
		must.NoError(t, s.CreateRollout(ctx, rollout))
		_, err := s.SaveRollout(ctx, rollout)
		must.NoError(t, err)
	}
	_, err := identity.AddKey(file)
	must.NoError(t, err)
	// Older bridges left rollouts behind when a key was dropped. Those rollouts must not block every later rotation.
	if _, reencrypted, err := identity.RotateKey(ctx, s, key); err != nil || reencrypted != 3 {
		t.Errorf("re-encrypted %d values, want 3; error: %v", reencrypted, err)
	}
	_, err = identity.DropOldKeys(file)
	must.NoError(t, err)

	restarted, err := identity.ReadKeyring(file)
	must.NoError(t, err)
	rows, err := s.FindRollout(ctx, "running")
	must.NoError(t, err)
	for want, ciphertext := range map[string][]byte{
		"command": rows[0].EncryptedCommand, "output": rows[0].EncryptedOutput, "detail": rows[0].EncryptedDetail,
	} {
		if got, err := restarted.Decrypt("group-change/running", ciphertext); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v", want, got, err)
		}
	}
}
