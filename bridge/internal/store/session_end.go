package store

import (
	"context"
	"database/sql"
)

// endSessions deletes the rows of fairlead_session that match condition, which refers to that table as s. It sets the
// last-seen time of each affected account to the last heartbeat of the session's bridge. That heartbeat is recent
// unless the bridge is dead.
func (s *Store) endSessions(ctx context.Context, tx *sql.Tx, entry changeEntry, condition string, args ...any) error {
	type endedRow struct{ account, session string }
	var hasOlderBridge bool
	rows, err := tx.QueryContext(ctx,
		`SELECT s.account, s.session, `+olderBridgeCondition+` FROM fairlead_session s WHERE `+condition, args...)
	if err != nil {
		return err
	}
	ended, err := scanList(rows, func(r *endedRow) []any { return []any{&r.account, &r.session, &hasOlderBridge} })
	if err != nil || len(ended) == 0 {
		return err
	}
	for _, row := range ended {
		entry.add(AccountChanges, row.account)
		entry.add(SessionChanges, row.session)
	}

	// A new revision makes every bridge reload the account, but older bridges read the time in no other case.
	assignments := `last_seen = GREATEST(a.last_seen, b.heartbeat)`
	if hasOlderBridge {
		assignments += `, revision = ` + nextRevisionExpression
	}
	updateSQL := s.pick(`UPDATE fairlead_account a JOIN fairlead_session s ON s.account = a.name
 JOIN fairlead_bridge b ON b.name = s.bridge SET `+assignments+` WHERE `,
		`UPDATE fairlead_account a SET `+assignments+`
 FROM fairlead_session s JOIN fairlead_bridge b ON b.name = s.bridge WHERE s.account = a.name AND `)
	if _, err := tx.ExecContext(ctx, updateSQL+condition, args...); err != nil {
		return err
	}
	_, err = tx.ExecContext(ctx, s.pick("DELETE s", "DELETE")+` FROM fairlead_session s WHERE `+condition, args...)
	return err
}

// deleteAgents deletes the rows of fairlead_agent that match condition, which refers to that table as a. It also
// deletes their responses to dynamic account assignments.
func (s *Store) deleteAgents(ctx context.Context, tx *sql.Tx, condition string, args ...any) error {
	_, err := tx.ExecContext(ctx, s.pick(
		`DELETE a, w FROM fairlead_agent a LEFT JOIN fairlead_answer w ON w.session = a.session WHERE `+condition,
		`WITH deleted AS (DELETE FROM fairlead_agent a WHERE `+condition+` RETURNING session)
 DELETE FROM fairlead_answer WHERE session IN (SELECT session FROM deleted)`), args...)
	return err
}
