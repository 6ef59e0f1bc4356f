package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// EncryptedSecret returns an encrypted secret. found is false if it does not exist.
func (s *Store) EncryptedSecret(ctx context.Context, name string) (encrypted []byte, found bool, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT sealed FROM fairlead_secret WHERE name = ?`, name).Scan(&encrypted)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("cannot read secret %s: %w", name, err)
	}
	return encrypted, true, nil
}

// GetOrCreateSecret stores an encrypted secret unless it already exists, and returns the stored value. If several
// bridges create a secret concurrently, all of them get the same value.
func (s *Store) GetOrCreateSecret(ctx context.Context, name string, encrypted []byte) ([]byte, error) {
	if _, err := s.execDecision(ctx, `INSERT INTO fairlead_secret (name, sealed, created) VALUES (?, ?, `+nowExpression+
		`) ON DUPLICATE KEY UPDATE name = VALUES(name)`, name, encrypted); err != nil {
		return nil, fmt.Errorf("cannot store secret %s: %w", name, err)
	}
	stored, found, err := s.EncryptedSecret(ctx, name)
	if err == nil && !found {
		err = fmt.Errorf("secret %s was deleted concurrently", name)
	}
	return stored, err
}

// ForEachEncryptedValue calls visit for each secret that EncryptedSecrets returns, for each stored manifest of a group
// (GroupObjectSecretPrefix), and for each encrypted value of a rollout (PreviousStateSecretPrefix and
// RolloutSecretPrefix). visit may use the store. The first error from visit ends the iteration.
func (s *Store) ForEachEncryptedValue(ctx context.Context, visit func(name string, encrypted []byte) error) error {
	secrets, err := s.EncryptedSecrets(ctx)
	if err != nil {
		return err
	}
	for name, encrypted := range secrets {
		if err := visit(name, encrypted); err != nil {
			return err
		}
	}
	if err := s.EachGroupObject(ctx,
		func(o GroupObject) error { return visit(o.SecretName(), o.EncryptedManifest) }); err != nil {
		return err
	}
	if err := s.eachEncryptedPreviousState(ctx, visit); err != nil {
		return err
	}
	if err := s.eachEncryptedCheckpoint(ctx, visit); err != nil {
		return err
	}
	return s.eachEncryptedRolloutValue(ctx, visit)
}

// EncryptedSecrets returns the encrypted secrets by name. The result includes the kubeconfigs of dynamic accounts,
// whose names begin with KubeconfigSecretPrefix or PreviousRevisionSecretPrefix.
func (s *Store) EncryptedSecrets(ctx context.Context) (map[string][]byte, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT name, sealed FROM fairlead_secret UNION ALL SELECT CONCAT('`+KubeconfigSecretPrefix+`', name), sealed FROM fairlead_dynamic WHERE sealed <> ''
 UNION ALL SELECT CONCAT('`+PreviousRevisionSecretPrefix+`', name), former_sealed FROM fairlead_dynamic WHERE former_sealed <> ''`)
	if err != nil {
		return nil, fmt.Errorf("cannot list secrets: %w", err)
	}
	return scanMap[[]byte](rows)
}

// ReplaceSecret stores a re-encrypted secret if the stored value still equals previous, and reports whether it did.
func (s *Store) ReplaceSecret(ctx context.Context, name string, previous, encrypted []byte) (replaced bool, err error) {
	if task, ok := strings.CutPrefix(name, CheckpointSecretPrefix); ok {
		n, err := execRowsAffected(ctx, s.db, replaceCheckpointStmt.text, encrypted, task, previous)
		return n > 0, err
	}
	if id, ok := strings.CutPrefix(name, RolloutSecretPrefix); ok {
		return s.replaceRolloutValue(ctx, id, previous, encrypted)
	}
	if path, ok := strings.CutPrefix(name, PreviousStateSecretPrefix); ok {
		return s.replacePreviousState(ctx, path, previous, encrypted)
	}
	statement := `UPDATE fairlead_secret SET sealed = ? WHERE name = ? AND sealed = ?`
	key := []any{name}
	if account, ok := strings.CutPrefix(name, KubeconfigSecretPrefix); ok {
		key, statement = []any{account}, `UPDATE fairlead_dynamic SET sealed = ? WHERE name = ? AND sealed = ?`
	} else if account, ok := strings.CutPrefix(name, PreviousRevisionSecretPrefix); ok {
		key = []any{account}
		statement = `UPDATE fairlead_dynamic SET former_sealed = ? WHERE name = ? AND former_sealed = ?`
	} else if path, ok := strings.CutPrefix(name, GroupObjectSecretPrefix); ok {
		group, object, _ := strings.Cut(path, "/") // A group's name has no slash.
		key = []any{group, object}
		statement = `UPDATE fairlead_group_object SET sealed = ? WHERE grp = ? AND object = ? AND sealed = ?`
	}
	n, err := s.execDecision(ctx, statement, slices.Concat([]any{encrypted}, key, []any{previous})...)
	if err != nil {
		return false, fmt.Errorf("cannot replace secret %s: %w", name, err)
	}
	return n > 0, nil
}

// SetEncryptionKeyIDs records the IDs of the encryption keys in a bridge's key file, so that other bridges can read
// them.
func (s *Store) SetEncryptionKeyIDs(ctx context.Context, bridge, ids string) error {
	_, err := s.db.ExecContext(ctx, `UPDATE fairlead_bridge SET key_ids = ? WHERE name = ? AND key_ids <> ?`, ids,
		bridge, ids)
	return err
}

// EncryptionKeyIDs returns the encryption key IDs of each running bridge. The value is empty if the bridge has not
// recorded them yet.
func (s *Store) EncryptionKeyIDs(ctx context.Context) (map[string]string, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT b.name, b.key_ids FROM fairlead_bridge b WHERE `+bridgeAliveCondition, heartbeatTimeoutMillis())
	if err != nil {
		return nil, fmt.Errorf("cannot list bridge keys: %w", err)
	}
	return scanMap[string](rows)
}
