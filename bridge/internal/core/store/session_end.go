package store

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
)

// endedSessionPrefix marks a key of SessionChanges whose session has no rows anymore. A later write logs the plain ID.
const endedSessionPrefix = "ended:"

// sessionPropagationDelay is the age at which every bridge has seen a session, or has paused for so long that it
// reloads all accounts.
const sessionPropagationDelay = 3 * maxPollInterval

func isEndedSessionKey(key string) bool { return strings.HasPrefix(key, endedSessionPrefix) }

// SessionIDOfKey returns the session ID in a key of SessionChanges.
func SessionIDOfKey(key string) string { return strings.TrimPrefix(key, endedSessionPrefix) }

// servedAccount is a row of fairlead_session.
type servedAccount struct {
	account, session string
	ageMillis        int64
}

// deleteSessions deletes all rows of sessions that have ended on a running bridge. Other bridges usually need no query
// for that, because a bridge that has seen a session knows when its accounts were last served.
func (s *Store) deleteSessions(ctx context.Context, tx *sql.Tx, entry changeEntry, ids []string) error {
	ended, err := s.deleteServedAccounts(ctx, tx, inCondition("s.session", len(ids)), toArgs(ids)...)
	if err != nil {
		return fmt.Errorf("cannot delete agent accounts: %w", err)
	}
	if err := s.deleteAgents(ctx, tx, inCondition("a.session", len(ids)), toArgs(ids)...); err != nil {
		return fmt.Errorf("cannot delete agent sessions: %w", err)
	}

	for _, id := range ids {
		entry.add(SessionChanges, endedSessionPrefix+id)
	}
	for _, row := range ended {
		if row.ageMillis < sessionPropagationDelay.Milliseconds() {
			entry.add(AccountChanges, row.account)
		}
	}
	return nil
}

// endSessions is like deleteServedAccounts, and makes all bridges read the affected sessions and accounts.
func (s *Store) endSessions(ctx context.Context, tx *sql.Tx, entry changeEntry, condition string, args ...any) error {
	ended, err := s.deleteServedAccounts(ctx, tx, condition, args...)
	for _, row := range ended {
		entry.add(AccountChanges, row.account)
		entry.add(SessionChanges, row.session)
	}
	return err
}

// deleteServedAccounts deletes and returns the rows of fairlead_session that match condition, which refers to that
// table as s. It sets the last-seen time of each affected account to the last heartbeat of the session's bridge. That
// heartbeat is recent unless the bridge is dead.
func (s *Store) deleteServedAccounts(ctx context.Context, tx *sql.Tx, condition string,
	args ...any) ([]servedAccount, error) {
	rows, err := tx.QueryContext(ctx, `SELECT s.account, s.session, CAST(`+nowExpression+` AS SIGNED) - s.since
 FROM fairlead_session s WHERE `+condition, args...)
	if err != nil {
		return nil, err
	}
	ended, err := scanList(rows, func(r *servedAccount) []any {
		return []any{&r.account, &r.session, &r.ageMillis}
	})
	if err != nil || len(ended) == 0 {
		return nil, err
	}

	const assignments = `last_seen = GREATEST(a.last_seen, b.heartbeat)`
	// With outdated statistics, a plain join can start at a bridge and read all of its sessions.
	updateSQL := s.pick(`UPDATE fairlead_session s STRAIGHT_JOIN fairlead_account a ON a.name = s.account
 STRAIGHT_JOIN fairlead_bridge b ON b.name = s.bridge SET `+assignments+` WHERE `,
		`UPDATE fairlead_account a SET `+assignments+`
 FROM fairlead_session s JOIN fairlead_bridge b ON b.name = s.bridge WHERE s.account = a.name AND `)
	if _, err := tx.ExecContext(ctx, updateSQL+condition, args...); err != nil {
		return nil, err
	}
	_, err = tx.ExecContext(ctx, s.pick("DELETE s", "DELETE")+` FROM fairlead_session s WHERE `+condition, args...)
	return ended, err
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
