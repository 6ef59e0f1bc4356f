package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

// BridgeHeartbeatTimeout is how long after its last heartbeat a bridge and its sessions count as dead. SQL statements
// apply it through bridgeAliveCondition, and Go code through Bridge.IsAlive. All checks of whether a bridge is alive
// must use this timeout.
const BridgeHeartbeatTimeout = 30 * time.Second

// bridgeAliveCondition is the SQL condition that a bridge's heartbeat has not timed out. The query must alias
// fairlead_bridge as b, and pass heartbeatTimeoutMillis() as the argument.
const bridgeAliveCondition = `CAST(` + nowExpression + ` AS SIGNED) - b.heartbeat < ?`

func heartbeatTimeoutMillis() int64 { return BridgeHeartbeatTimeout.Milliseconds() }

// Bridge is a row of fairlead_bridge. The field names are JSON keys in support bundles.
type Bridge struct {
	Name    string
	Version string
	// Address is the address at which other bridges reach this bridge. It is empty if there is no such address.
	Address string
	// AgentAddress is the address at which agents reach this bridge directly. It is empty if there is no such address.
	AgentAddress string `json:"Agents"`
	StartedAt    int64  `json:"Started"`
	// HeartbeatAgeMillis is the time since the last heartbeat.
	HeartbeatAgeMillis int64 `json:"Age"`
}

// IsAlive reports whether the bridge's last heartbeat is within BridgeHeartbeatTimeout.
func (b Bridge) IsAlive() bool { return b.HeartbeatAgeMillis < heartbeatTimeoutMillis() }

// RegisterBridge records a bridge and its addresses. It ends any sessions that an earlier process of the same name left
// behind.
func (s *Store) RegisterBridge(ctx context.Context, b Bridge) error {
	return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
		if err := s.endSessions(ctx, tx, `s.bridge = ?`, b.Name); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, `INSERT INTO fairlead_bridge (name, version, address, agents, started, heartbeat) VALUES (?, ?, ?, ?, `+nowExpression+`, `+nowExpression+`)
 ON DUPLICATE KEY UPDATE version = VALUES(version), address = VALUES(address), agents = VALUES(agents), started = VALUES(started), heartbeat = VALUES(heartbeat)`, b.Name, b.Version, b.Address, b.AgentAddress)
		return err
	})
}

// RecordBridgeHeartbeat records that the bridge is alive. It updates only the bridge's own row, so it never waits for
// another bridge's lock.
func (s *Store) RecordBridgeHeartbeat(ctx context.Context, b Bridge) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_bridge (name, version, address, agents, started, heartbeat) VALUES (?, ?, ?, ?, `+nowExpression+`, `+nowExpression+`)
 ON DUPLICATE KEY UPDATE heartbeat = VALUES(heartbeat)`, b.Name, b.Version, b.Address, b.AgentAddress)
	return err
}

// UnregisterBridge deletes a bridge with its sessions and agents. If the deleted bridge is in fact still running, it
// recreates these rows.
func (s *Store) UnregisterBridge(ctx context.Context, name string) error {
	return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
		if err := s.endSessions(ctx, tx, `s.bridge = ?`, name); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx, s.pick(
			`DELETE a, w FROM fairlead_agent a LEFT JOIN fairlead_answer w ON w.session = a.session WHERE a.bridge = ?`,
			`WITH a AS (DELETE FROM fairlead_agent WHERE bridge = ? RETURNING session)
 DELETE FROM fairlead_answer WHERE session IN (SELECT session FROM a)`),
			name); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, `DELETE FROM fairlead_bridge WHERE name = ?`, name)
		return err
	})
}

// Bridges lists the registered bridges, sorted by name.
func (s *Store) Bridges(ctx context.Context) ([]Bridge, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT name, version, address, agents, started, CAST(`+nowExpression+
		` AS SIGNED) - heartbeat FROM fairlead_bridge ORDER BY name`)
	if err != nil {
		return nil, fmt.Errorf("cannot list bridges: %w", err)
	}
	return scanList(rows, func(b *Bridge) []any {
		return []any{&b.Name, &b.Version, &b.Address, &b.AgentAddress, &b.StartedAt,
			&b.HeartbeatAgeMillis}
	})
}

// endSessions deletes the rows of fairlead_session that match condition, which refers to that table as s. It sets the
// last-seen time of each affected account to the last heartbeat of the session's bridge. That heartbeat is recent
// unless the bridge is dead.
func (s *Store) endSessions(ctx context.Context, tx *sql.Tx, condition string, args ...any) error {
	if _, err := tx.ExecContext(ctx, s.pick(`UPDATE fairlead_account a JOIN fairlead_session s ON s.account = a.name JOIN fairlead_bridge b ON b.name = s.bridge
 SET a.last_seen = GREATEST(a.last_seen, b.heartbeat), a.revision = GREATEST(a.revision + 1, `+nowExpression+`) WHERE `,
		`UPDATE fairlead_account a SET last_seen = GREATEST(a.last_seen, b.heartbeat), revision = `+nextRevisionExpression+`
 FROM fairlead_session s JOIN fairlead_bridge b ON b.name = s.bridge WHERE s.account = a.name AND `)+condition, args...); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, s.pick("DELETE s", "DELETE")+` FROM fairlead_session s WHERE `+condition, args...)
	return err
}
