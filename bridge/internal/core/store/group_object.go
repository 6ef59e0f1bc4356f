package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
)

// GroupObjectSecretPrefix, followed by "GROUP/OBJECT", is the secret name of an encrypted manifest in a group's desired
// state.
const GroupObjectSecretPrefix = "group-object/"

// MaxGroupObjects is how many objects PruneGroupObjects keeps for each group.
const MaxGroupObjects = 1000

// GroupObject is a row of fairlead_group_object: one object of a group's desired state.
type GroupObject struct {
	Group, Object     string
	EncryptedManifest []byte
	// Replicas is the replica count that the object was scaled to after the manifest was applied. If it is nil, the
	// manifest's count applies.
	Replicas *int32
	// UntrackedChangeCount is the number of later changes that the stored manifest does not reflect.
	UntrackedChangeCount int
	User                 string
	// AppliedAt is when the manifest was applied to the group, in Unix milliseconds.
	AppliedAt int64
}

// SecretName returns the name with which the object's manifest is encrypted.
func (o GroupObject) SecretName() string { return GroupObjectSecretPrefix + o.Group + "/" + o.Object }

// GroupObjects returns up to limit of a group's most recently applied objects, oldest first.
func (s *Store) GroupObjects(ctx context.Context, group string, limit int) (list []GroupObject, err error) {
	return s.queryGroupObjects(ctx, group, `SELECT object, sealed, scaled, stale, user, told FROM
 (SELECT * FROM fairlead_group_object WHERE grp = ? ORDER BY told DESC, object LIMIT ?) latest ORDER BY told, object`,
		limit)
}

// queryGroupObjects runs a query whose first parameter is the group.
func (s *Store) queryGroupObjects(ctx context.Context, group, query string, args ...any) ([]GroupObject, error) {
	list, err := queryList(ctx, s, query, append([]any{group}, args...), groupObjectColumns(group))
	if err != nil {
		return nil, fmt.Errorf("cannot read the resources of group %s: %w", group, err)
	}
	return list, nil
}

// EachGroupObject calls visit for each stored manifest. It pages by primary key and reads one manifest
// at a time, because all manifests together may not fit in memory. No query is open while visit runs.
func (s *Store) EachGroupObject(ctx context.Context, visit func(GroupObject) error) error {
	const pageSize = 500
	var last GroupObject
	for {
		page, err := queryList(ctx, s, `SELECT grp, object FROM fairlead_group_object WHERE grp > ? OR grp = ? AND object > ?
 ORDER BY grp, object LIMIT ?`, []any{last.Group, last.Group, last.Object, pageSize}, func(o *GroupObject) []any {
			return []any{&o.Group, &o.Object}
		})
		if err != nil {
			return fmt.Errorf("cannot list group resources: %w", err)
		}
		for _, o := range page {
			err := s.db.QueryRowContext(ctx, `SELECT sealed FROM fairlead_group_object WHERE grp = ? AND object = ?`,
				o.Group, o.Object).Scan(&o.EncryptedManifest)
			if errors.Is(err, sql.ErrNoRows) {
				continue // The object was deleted after the page was read.
			}
			if err != nil {
				return fmt.Errorf("cannot read resource %s of group %s: %w", o.Object, o.Group, err)
			}
			if err := visit(o); err != nil {
				return err
			}
		}
		if len(page) < pageSize {
			return nil
		}
		last = page[len(page)-1]
	}
}

func groupObjectColumns(group string) func(*GroupObject) []any {
	return func(o *GroupObject) []any {
		o.Group = group
		return []any{&o.Object, &o.EncryptedManifest, &o.Replicas, &o.UntrackedChangeCount, &o.User, &o.AppliedAt}
	}
}

// FindGroupObjects returns the objects of a group's desired state that have the given keys. The query uses the primary
// key.
func (s *Store) FindGroupObjects(ctx context.Context, group string, keys []string) (list []GroupObject, err error) {
	for batch := range slices.Chunk(keys, maxStatementRows) {
		query := findGroupObjectsStmt.render(groupObjectTable, "?", len(batch))
		found, err := s.queryGroupObjects(ctx, group, query, toArgs(batch)...)
		if err != nil {
			return nil, err
		}
		list = append(list, found...)
	}
	return list, nil
}
