package store

import (
	"bytes"
	"context"
	"database/sql"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/fairlead/fairlead/internal/truncate"
)

// This file writes the objects and the deliveries of a group together.

const groupObjectTable = "fairlead_group_object"

var (
	findGroupObjectsStmt = statement{
		name: "find group objects", indexName: "PRIMARY",
		text: `SELECT object, sealed, scaled, stale, user, told FROM {table} FORCE INDEX (PRIMARY)
 WHERE grp = ? AND object IN ({list})`,
	}
	putGroupObjectsStmt = statement{
		name: "put group objects", indexName: "PRIMARY",
		text: `INSERT INTO {table} (grp, object, sealed, scaled, stale, user, told) VALUES {list}
 ON DUPLICATE KEY UPDATE sealed = VALUES(sealed), scaled = VALUES(scaled), stale = VALUES(stale),
 user = VALUES(user), told = VALUES(told)`,
	}
	deleteGroupObjectsStmt = statement{
		name: "delete group objects", indexName: "PRIMARY",
		text: `DELETE FROM {table} WHERE grp = ? AND object IN ({list})`,
	}
)

// UpdateGroupState stores, in one transaction, the changes that update makes to the content and to the objects with the
// given keys. The updates of all bridges run one at a time for each group. update can be called again after a deadlock,
// and must not block.
func (s *Store) UpdateGroupState(ctx context.Context, group string, keys []string,
	update func(*GroupDelivery) error) error {
	keys = slices.Compact(slices.Sorted(slices.Values(keys)))
	err := s.runPossibleDecision(ctx, func(tx *sql.Tx, _ changeEntry) (bool, error) {
		d, err := lockGroupState(ctx, tx, group, keys)
		if err != nil {
			return false, err
		}
		before := maps.Clone(d.Objects)
		contentBefore := bytes.Clone(d.Content)
		if err := update(&d); err != nil {
			return false, err
		}
		changed := slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
			return reflect.DeepEqual(before[key], d.Objects[key])
		})
		if err := writeGroupObjects(ctx, tx, group, changed, d.Objects); err != nil {
			return false, err
		}
		_, err = tx.ExecContext(ctx, saveDeliveryStmt.text, d.Content, group)
		return len(changed) > 0 || !bytes.Equal(contentBefore, d.Content), err
	})
	if err != nil {
		return fmt.Errorf("cannot store the desired state of group %s: %w", group, err)
	}
	return nil
}

// lockGroupState also locks the objects, because key rotations write them without the group's lock.
func lockGroupState(ctx context.Context, tx *sql.Tx, group string, keys []string) (d GroupDelivery, err error) {
	if _, err := tx.ExecContext(ctx, lockDeliveryStmt.text, group); err != nil {
		return d, err
	}
	if d, err = readGroupDelivery(ctx, tx, group); err != nil {
		return d, err
	}
	for _, key := range keys {
		delete(d.Objects, key)
	}
	for batch := range slices.Chunk(keys, maxStatementRows) {
		rows, err := tx.QueryContext(ctx, findGroupObjectsStmt.render(groupObjectTable, "?", len(batch))+" FOR UPDATE",
			append([]any{group}, toArgs(batch)...)...)
		if err != nil {
			return d, err
		}
		locked, err := scanList(rows, groupObjectColumns(group))
		if err != nil {
			return d, err
		}
		for _, o := range locked {
			d.Objects[o.Object] = o
		}
	}
	return d, nil
}

// writeGroupObjects stores the objects with the given keys, and deletes the rows of the keys without an object.
func writeGroupObjects(ctx context.Context, tx *sql.Tx, group string, keys []string,
	objects map[string]GroupObject) error {
	var deleted, args []any
	count, size := 0, 0
	for i, key := range keys {
		if o, exists := objects[key]; exists {
			args = append(args, group, key, o.EncryptedManifest, o.Replicas, o.UntrackedChangeCount,
				truncate.Text(o.User, 255), o.AppliedAt)
			count, size = count+1, size+len(o.EncryptedManifest)
		} else {
			deleted = append(deleted, key)
		}
		if count > 0 && (count == maxStatementRows || i == len(keys)-1 ||
			size+len(objects[keys[i+1]].EncryptedManifest) > maxStatementBytes) {
			query := putGroupObjectsStmt.render(groupObjectTable, "(?,?,?,?,?,?,?)", count)
			if _, err := tx.ExecContext(ctx, query, args...); err != nil {
				return err
			}
			args, count, size = nil, 0, 0
		}
	}
	for batch := range slices.Chunk(deleted, maxStatementRows) {
		if _, err := tx.ExecContext(ctx, deleteGroupObjectsStmt.render(groupObjectTable, "?", len(batch)),
			append([]any{group}, batch...)...); err != nil {
			return err
		}
	}
	return nil
}
