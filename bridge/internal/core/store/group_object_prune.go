package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"
)

// This file bounds the desired state of groups.

// maxGroupObjectsWithVersions is the size beyond which a group loses its oldest superseded versions, so that they do
// not displace objects that are still in use.
const maxGroupObjectsWithVersions = MaxGroupObjects * 9 / 10

// versionSuffixPattern matches the version that Clouddriver appends to the name of a versioned object.
var versionSuffixPattern = regexp.MustCompile(`-v\d{3,}$`)

// PruneGroupObjects deletes the superseded versions that are older than age, and trims each group to MaxGroupObjects
// objects. Other objects expire only if their group is neither stored nor in activeGroups. No statement deletes more
// than limit rows. The queries use the index grp_told_idx.
func (s *Store) PruneGroupObjects(ctx context.Context, age time.Duration, limit int, activeGroups ...string) error {
	candidates, err := collectStrings(s.db.QueryContext(ctx, `SELECT grp FROM fairlead_group_object GROUP BY grp
 HAVING COUNT(*) > ? OR MIN(told) < `+nowExpression+` - ?`, maxGroupObjectsWithVersions, age.Milliseconds()))
	if err != nil {
		return fmt.Errorf("cannot count group resources: %w", err)
	}
	for _, group := range candidates {
		if !slices.Contains(activeGroups, group) {
			_, err = s.db.ExecContext(ctx, `DELETE FROM fairlead_group_object WHERE grp = ? AND told < `+nowExpression+
				` - ? AND NOT EXISTS (SELECT 1 FROM fairlead_group WHERE name = ?) LIMIT ?`,
				group, age.Milliseconds(), group, limit)
		}
		var remaining int
		if err == nil {
			remaining, err = s.deleteSupersededVersions(ctx, group, age)
		}
		if err == nil && remaining > MaxGroupObjects {
			err = s.trimGroupObjects(ctx, group, limit)
		}
		if err != nil {
			return fmt.Errorf("cannot delete the oldest resources of group %s: %w", group, err)
		}
	}
	return s.pruneGroupDeliveries(ctx, age)
}

// deleteSupersededVersions deletes the versions after which another version of the same object was deployed, if they
// are older than age or the group is nearly full. It returns the number of remaining objects.
func (s *Store) deleteSupersededVersions(ctx context.Context, group string, age time.Duration) (int, error) {
	type version struct {
		object    string
		appliedAt int64
		isExpired bool
	}
	var superseded []version
	remaining, seen := 0, map[string]bool{}
	err := s.eachRow(ctx, `SELECT object, told, told < `+nowExpression+` - ? FROM fairlead_group_object WHERE grp = ?
 ORDER BY told DESC, object DESC`, []any{age.Milliseconds(), group}, func(rows *sql.Rows) error {
		var v version
		err := rows.Scan(&v.object, &v.appliedAt, &v.isExpired)
		remaining++
		if base := versionSuffixPattern.ReplaceAllString(v.object, ""); base != v.object {
			if seen[base] {
				superseded = append(superseded, v)
			}
			seen[base] = true
		}
		return err
	})
	for _, v := range slices.Backward(superseded) {
		if err != nil || !v.isExpired && remaining <= maxGroupObjectsWithVersions {
			break
		}
		// The condition on the time keeps a version that was deployed again in the meantime.
		_, err = s.db.ExecContext(ctx, `DELETE FROM fairlead_group_object WHERE grp = ? AND object = ? AND told = ?`,
			group, v.object, v.appliedAt)
		remaining--
	}
	return remaining, err
}

// trimGroupObjects deletes all but the newest MaxGroupObjects objects of a group, in the order that GroupObjects uses.
// The queries use the index grp_told_idx.
func (s *Store) trimGroupObjects(ctx context.Context, group string, batchSize int) error {
	var oldestKept GroupObject
	err := s.db.QueryRowContext(ctx, `SELECT told, object FROM fairlead_group_object WHERE grp = ?
 ORDER BY told DESC, object LIMIT 1 OFFSET ?`, group, MaxGroupObjects-1).Scan(&oldestKept.AppliedAt, &oldestKept.Object)
	if errors.Is(err, sql.ErrNoRows) {
		return nil
	}
	if err != nil {
		return err
	}
	for {
		deleted, err := execRowsAffected(ctx, s.db, `DELETE FROM fairlead_group_object
 WHERE grp = ? AND (told < ? OR told = ? AND object > ?) LIMIT ?`,
			group, oldestKept.AppliedAt, oldestKept.AppliedAt, oldestKept.Object, batchSize)
		if err != nil || deleted == 0 {
			return err
		}
	}
}
