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
	// CapacityJSON is the capacity.Report of the last heartbeat.
	CapacityJSON string `json:"Capacity,omitempty"`
}

// IsAlive reports whether the bridge's last heartbeat is within BridgeHeartbeatTimeout.
func (b Bridge) IsAlive() bool { return b.HeartbeatAgeMillis < heartbeatTimeoutMillis() }

// RegisterBridge records a bridge and its addresses. It ends any sessions that an earlier process of the same name left
// behind. Bridges of 0.7.0 trust the change log only while logged_heartbeat equals heartbeat.
func (s *Store) RegisterBridge(ctx context.Context, b Bridge) error {
	return s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		if err := s.endSessions(ctx, tx, entry, `s.bridge = ?`, b.Name); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, `INSERT INTO fairlead_bridge (name, version, address, agents, started, heartbeat, logged_heartbeat) VALUES (?, ?, ?, ?, `+nowExpression+`, `+nowExpression+`, `+nowExpression+`)
 ON DUPLICATE KEY UPDATE version = VALUES(version), address = VALUES(address), agents = VALUES(agents), started = VALUES(started), heartbeat = VALUES(heartbeat), logged_heartbeat = VALUES(heartbeat)`, b.Name, b.Version, b.Address, b.AgentAddress)
		return err
	})
}

// RecordBridgeHeartbeat records that the bridge is alive. It updates only the bridge's own row, so it never waits for
// another bridge's lock. It also writes the addresses, because a restore can bring back those of an earlier process.
func (s *Store) RecordBridgeHeartbeat(ctx context.Context, b Bridge) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_bridge (name, version, address, agents, capacity, started, heartbeat, logged_heartbeat) VALUES (?, ?, ?, ?, ?, `+nowExpression+`, `+nowExpression+`, `+nowExpression+`)
 ON DUPLICATE KEY UPDATE version = VALUES(version), address = VALUES(address), agents = VALUES(agents),
 heartbeat = VALUES(heartbeat), logged_heartbeat = VALUES(heartbeat), capacity = VALUES(capacity)`, b.Name, b.Version, b.Address, b.AgentAddress, b.CapacityJSON)
	return err
}

// UnregisterBridge deletes a bridge with its sessions and agents. If the deleted bridge is in fact still running, it
// recreates these rows.
func (s *Store) UnregisterBridge(ctx context.Context, name string) error {
	return s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		entry.add(SessionChanges, allKeys)
		if err := s.endSessions(ctx, tx, entry, `s.bridge = ?`, name); err != nil {
			return err
		}
		if err := s.deleteAgents(ctx, tx, `a.bridge = ?`, name); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, `DELETE FROM fairlead_bridge WHERE name = ?`, name)
		return err
	})
}

// Bridges lists the registered bridges, sorted by name.
func (s *Store) Bridges(ctx context.Context) ([]Bridge, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT name, version, address, agents, capacity, started, CAST(`+nowExpression+
		` AS SIGNED) - heartbeat FROM fairlead_bridge ORDER BY name`)
	if err != nil {
		return nil, fmt.Errorf("cannot list bridges: %w", err)
	}
	return scanList(rows, func(b *Bridge) []any {
		return []any{&b.Name, &b.Version, &b.Address, &b.AgentAddress, &b.CapacityJSON, &b.StartedAt,
			&b.HeartbeatAgeMillis}
	})
}
