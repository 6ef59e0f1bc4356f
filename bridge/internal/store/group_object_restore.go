package store

import (
	"context"
	"slices"
)

// This file reads and restores the rows of a group's desired state for a rollback.

var (
	findGroupObjectsStmt = statement{
		name: "find group objects", indexName: "PRIMARY",
		text: `SELECT object, sealed, scaled, stale, user, told FROM {table}
 WHERE grp = ? AND object IN ({list})`,
	}
	restoreGroupObjectStmt = statement{
		name: "restore group object", indexName: "PRIMARY",
		text: `INSERT INTO fairlead_group_object (grp, object, sealed, scaled, stale, user, told)
 VALUES (?, ?, ?, ?, ?, ?, ?) ON DUPLICATE KEY UPDATE sealed = VALUES(sealed),
 stale = VALUES(stale), user = VALUES(user), told = VALUES(told)`,
	}
)

// FindGroupObjects returns the objects of a group's desired state that have the given keys. The query uses the primary
// key.
func (s *Store) FindGroupObjects(ctx context.Context, group string, keys []string) (list []GroupObject, err error) {
	for batch := range slices.Chunk(keys, maxStatementRows) {
		query := findGroupObjectsStmt.render("fairlead_group_object", "?", len(batch))
		found, err := s.queryGroupObjects(ctx, group, query, toArgs(batch)...)
		if err != nil {
			return nil, err
		}
		list = append(list, found...)
	}
	return list, nil
}

// RestoreGroupObject stores an object that FindGroupObjects returned earlier. An existing row keeps its replicas,
// which a concurrent scale may set.
func (s *Store) RestoreGroupObject(ctx context.Context, o GroupObject) error {
	_, err := s.db.ExecContext(ctx, restoreGroupObjectStmt.text,
		o.Group, o.Object, o.EncryptedManifest, o.Replicas, o.UntrackedChangeCount, o.User, o.AppliedAt)
	return wrapGroupObjectError(o, err)
}
