package trust

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/core/identity"
)

// KeyFileProblem describes an encryption key that is missing from the key file, and how to restore it.
type KeyFileProblem struct{ Text, Fix string }

// KeyFileProblem returns the result of the last key file check, or nil if no key is missing.
func (t *Manager) KeyFileProblem() *KeyFileProblem { return t.keyFileProblem.Load() }

// checkKeyFile records whether the key file lacks a key that the database needs. If the database is unavailable, it
// keeps the previous result.
func (t *Manager) checkKeyFile(ctx context.Context) {
	problem, err := t.findKeyFileProblem(ctx)
	if err != nil {
		t.log.Debug("failed to compare the key file with the database", "error", err)
		return
	}
	switch previous := t.keyFileProblem.Swap(problem); {
	case problem == nil && previous != nil:
		t.log.Info("the key file contains all required encryption keys again")
	case problem != nil && (previous == nil || *previous != *problem):
		t.log.Error("the key file lacks an encryption key that the database needs", "problem", problem.Text,
			"file", t.cfg.KeyFile, "fix", problem.Fix)
	}
}

func (t *Manager) findKeyFileProblem(ctx context.Context) (*KeyFileProblem, error) {
	const fix = "restore the key to the key file (Secret fairlead-keys) before any bridge restarts, as described in "
	missing, err := t.keyMonitor.MissingKeys(ctx, t.store, t.keyring)
	if err != nil {
		return nil, err
	}
	if len(missing) > 0 {
		return &KeyFileProblem{
			Text: fmt.Sprintf("the database needs encryption key %s, which can no longer be read from the key file, so "+
				"the bridge has the key only in memory", strings.Join(missing, ", ")),
			Fix: fix + "docs/reference/recovery.md#lost-encryption-key",
		}, nil
	}
	// The monitor reacts only to changes of the file. To detect a restored database, repeat the check of a restart.
	inFile, err := identity.ReadKeyring(t.cfg.KeyFile)
	if err == nil {
		err = identity.CheckKey(ctx, t.store, inFile)
	}
	if errors.Is(err, identity.ErrWrongKey) {
		return &KeyFileProblem{Text: "the key file cannot decrypt the database: " + err.Error(),
			Fix: fix + "docs/reference/recovery.md#restore-a-backup"}, nil
	}
	return nil, err
}
