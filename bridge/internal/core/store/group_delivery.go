package store

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// maxDeliveryReads limits the attempts at a consistent read. An inconsistent one makes members unknown.
const maxDeliveryReads = 3

var (
	lockDeliveryStmt = statement{
		name: "lock group delivery", indexName: "PRIMARY",
		text: `INSERT INTO fairlead_group_delivery (grp, revision, updated) VALUES (?, 0, ` + nowExpression + `)
 ON DUPLICATE KEY UPDATE updated = VALUES(updated)`,
	}
	findDeliveryStmt = statement{
		name: "find group delivery", indexName: "PRIMARY",
		text: `SELECT content, updated FROM fairlead_group_delivery WHERE grp = ?`,
	}
	saveDeliveryStmt = statement{
		name: "save group delivery", indexName: "PRIMARY",
		text: `UPDATE fairlead_group_delivery SET content = ?, revision = revision + 1 WHERE grp = ?`,
	}
	objectVersionsStmt = statement{
		name: "versions of group objects", indexName: "grp_version_idx", usesCoveringIndex: true,
		text: `SELECT object, scaled, stale, told FROM fairlead_group_object FORCE INDEX (grp_version_idx) WHERE grp = ?`,
	}
	deliveryRevisionsStmt = statement{
		name: "revisions of group deliveries", indexName: "grp_version_idx", usesCoveringIndex: true,
		text: `SELECT grp, CONCAT_WS(' ', COUNT(*), SUM(told), SUM(stale), SUM(scaled + 1))
 FROM fairlead_group_object FORCE INDEX (grp_version_idx) GROUP BY grp
 UNION ALL SELECT grp, CONCAT_WS(' ', 'r', revision, updated) FROM fairlead_group_delivery ORDER BY 1, 2`,
	}
	pruneDeliveriesStmt = statement{
		name: "prune group deliveries", indexName: "PRIMARY",
		text: `DELETE FROM fairlead_group_delivery WHERE updated < ` + nowExpression + ` - ?
 AND NOT EXISTS (SELECT 1 FROM fairlead_group_object o WHERE o.grp = fairlead_group_delivery.grp)`,
	}
)

// GroupDelivery is a row of fairlead_group_delivery, with the desired state that it describes.
type GroupDelivery struct {
	// Content is empty if nothing was recorded.
	Content []byte
	// Objects is indexed by key. Only the objects that UpdateGroupState has locked have a manifest and a user.
	Objects map[string]GroupObject
	// UpdatedAt is when the last or current update started, in Unix milliseconds.
	UpdatedAt int64
}

// GroupDeliveryRevisions returns a text for each group that changes whenever its GroupDelivery does.
func (s *Store) GroupDeliveryRevisions(ctx context.Context) (map[string]string, error) {
	revisions := map[string]string{}
	err := s.eachRow(ctx, deliveryRevisionsStmt.text, nil, func(rows *sql.Rows) error {
		var group, part string
		err := rows.Scan(&group, &part)
		revisions[group] += part
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot read the deliveries of groups: %w", err)
	}
	return revisions, nil
}

// FindGroupDelivery returns the deliveries of a group.
func (s *Store) FindGroupDelivery(ctx context.Context, group string) (d GroupDelivery, err error) {
	err = s.runTransactionWithRetry(ctx, func(tx *sql.Tx) (err error) {
		// Read again if an update has committed between the content and the objects. A lock would wait for writers.
		for range maxDeliveryReads {
			if d, err = readGroupDelivery(ctx, tx, group); err != nil {
				return err
			}
			var last GroupDelivery
			err = tx.QueryRowContext(ctx, findDeliveryStmt.text, group).Scan(&last.Content, &last.UpdatedAt)
			if errors.Is(err, sql.ErrNoRows) {
				return nil
			} else if err != nil || bytes.Equal(last.Content, d.Content) {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return d, fmt.Errorf("cannot read the deliveries of group %s: %w", group, err)
	}
	return d, nil
}

func readGroupDelivery(ctx context.Context, tx *sql.Tx, group string) (d GroupDelivery, err error) {
	err = tx.QueryRowContext(ctx, findDeliveryStmt.text, group).Scan(&d.Content, &d.UpdatedAt)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return d, err
	}
	rows, err := tx.QueryContext(ctx, objectVersionsStmt.text, group)
	if err != nil {
		return d, err
	}
	list, err := scanList(rows, func(o *GroupObject) []any {
		return []any{&o.Object, &o.Replicas, &o.UntrackedChangeCount, &o.AppliedAt}
	})
	d.Objects = make(map[string]GroupObject, len(list))
	for _, o := range list {
		d.Objects[o.Object] = o
	}
	return d, err
}

// deleteDesiredState deletes the objects and the deliveries of a group.
func deleteDesiredState(ctx context.Context, tx *sql.Tx, group string) error {
	_, err := tx.ExecContext(ctx, `DELETE FROM fairlead_group_delivery WHERE grp = ?`, group)
	if err == nil {
		_, err = tx.ExecContext(ctx, `DELETE FROM fairlead_group_object WHERE grp = ?`, group)
	}
	return err
}

// pruneGroupDeliveries deletes the deliveries that are older than age, if their group has no objects left.
func (s *Store) pruneGroupDeliveries(ctx context.Context, age time.Duration) error {
	if _, err := s.db.ExecContext(ctx, pruneDeliveriesStmt.text, age.Milliseconds()); err != nil {
		return fmt.Errorf("cannot delete the deliveries of former groups: %w", err)
	}
	return nil
}
