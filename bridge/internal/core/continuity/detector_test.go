package continuity_test

import (
	"encoding/json"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/core/continuity"
	"github.com/fairlead/fairlead/bridge/internal/core/identity"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/core/store/storetest"
	"github.com/fairlead/fairlead/internal/testing/must"
)

func newKeyring(t *testing.T) *identity.Keyring {
	t.Helper()
	file := filepath.Join(t.TempDir(), "key")
	must.NoError(t, identity.CreateKeyFile(file))
	keyring, err := identity.ReadKeyring(file)
	must.NoError(t, err)
	return keyring
}

func TestDetector_AcceptsOnlyMarksOfItsKeyFile(t *testing.T) {
	server, keyring, log := storetest.Start(t), newKeyring(t), slog.New(slog.DiscardHandler)
	s, otherDatabase := server.NewDatabase(t).Open(t), server.NewDatabase(t).Open(t)
	detector := continuity.New(s, keyring, "b", log)
	isRestoreAfter := func(mark []byte) bool {
		detector.Return(mark)
		at, err := s.LastRestore(t.Context())
		must.NoError(t, err)
		return at > 0
	}
	missingMark := func(keyring *identity.Keyring) []byte {
		issuer := continuity.New(otherDatabase, keyring, "b", log)
		issuer.Advance(t.Context())
		return issuer.Current()
	}
	plain, err := json.Marshal(store.Mark{Counter: "unknown", Value: time.Now().UnixMilli()})
	must.NoError(t, err)
	authentic := missingMark(keyring)
	for name, mark := range map[string][]byte{"no mark": nil, "an unencrypted mark": plain,
		"a truncated mark": authentic[:len(authentic)-1], "another installation's mark": missingMark(newKeyring(t))} {
		if isRestoreAfter(mark) {
			t.Fatalf("%s counts as a restore", name)
		}
	}
	if !isRestoreAfter(authentic) {
		t.Error("an authentic mark that the database lacks does not count as a restore")
	}
}

func TestRepairsOf_ReadsFencesOnlyWhileARepairCanChange(t *testing.T) {
	d := storetest.Migrated(t)
	s := d.Open(t)
	detector := continuity.New(s, newKeyring(t), "b", slog.New(slog.DiscardHandler))
	_, _, err := s.Attach(t.Context(), "prod", "agent", 0)
	must.NoError(t, err)
	d.Exec(t, "INSERT INTO fairlead_continuity (id, mark, restored) VALUES ('lost', 1, 0)")

	now := time.Now().UnixMilli()
	for _, step := range []struct {
		name               string
		restored, repaired int64
		wantPending        bool
	}{
		{"an old restore", 1000, 0, true},
		{"its repair", 1000, 1000, false},
		{"the fence is not read again", 1000, 0, false},
		{"a new restore", now, 1000, true},
		{"its repair", now, now, false},
		{"the backup replaces the fence", now, 1000, true},
	} {
		d.Exec(t, "UPDATE fairlead_continuity SET restored = ? WHERE id = 'lost'", step.restored)
		d.Exec(t, "UPDATE fairlead_fence SET repaired = ?", step.repaired)
		if got := detector.RepairsOf(t.Context(), []string{"prod"}).IsPending("prod"); got != step.wantPending {
			t.Errorf("%s: pending = %t", step.name, got)
		}
	}
}
