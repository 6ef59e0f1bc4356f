package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"
)

// BridgeSilence is how long after its last heartbeat a bridge is gone, and its sessions with it. Nothing else decides
// that: statements use alive, and Go code asks Bridge.Alive.
const BridgeHeartbeatTimeout = 30 * time.Second

// alive is true for a bridge that is not gone; b is the alias of fairlead_bridge. Its argument is silence().
const aliveCondition = `CAST(` + nowExpression + ` AS SIGNED) - b.heartbeat < ?`

func heartbeatTimeoutMillis() int64 { return BridgeHeartbeatTimeout.Milliseconds() }

// Bridge is a row of fairlead_bridge.
type Bridge struct {
	Name    string
	Version string
	// Address is where other bridges reach it, Agents where agents reach it alone; empty: not at all.
	Address, Agents string
	Started         int64
	// Milliseconds since its last heartbeat.
	Age int64
}

// Alive tells whether the bridge has given a heartbeat lately.
func (b Bridge) IsAlive() bool { return b.Age < heartbeatTimeoutMillis() }

// StartBridge announces a bridge and where it is reached. Sessions that an earlier process of the same name left behind
// end.
func (s *Store) RegisterBridge(ctx context.Context, b Bridge) error {
	return s.inTransaction(ctx, func(tx *sql.Tx) error {
		if err := endSessions(ctx, tx, `s.bridge = ?`, b.Name); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, `INSERT INTO fairlead_bridge (name, version, address, agents, started, heartbeat) VALUES (?, ?, ?, ?, `+nowExpression+`, `+nowExpression+`)
 ON DUPLICATE KEY UPDATE version = VALUES(version), address = VALUES(address), agents = VALUES(agents), started = VALUES(started), heartbeat = VALUES(heartbeat)`, b.Name, b.Version, b.Address, b.Agents)
		return err
	})
}

// Heartbeat says that the bridge lives. It touches one row that nobody else locks.
func (s *Store) Heartbeat(ctx context.Context, b Bridge) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_bridge (name, version, address, agents, started, heartbeat) VALUES (?, ?, ?, ?, `+nowExpression+`, `+nowExpression+`)
 ON DUPLICATE KEY UPDATE heartbeat = VALUES(heartbeat)`, b.Name, b.Version, b.Address, b.Agents)
	return err
}

// StopBridge takes a bridge out, with its sessions and agents. One that lives after all writes them again.
func (s *Store) UnregisterBridge(ctx context.Context, name string) error {
	return s.inTransaction(ctx, func(tx *sql.Tx) error {
		if err := endSessions(ctx, tx, `s.bridge = ?`, name); err != nil {
			return err
		}
		if _, err := tx.ExecContext(ctx,
			`DELETE a, w FROM fairlead_agent a LEFT JOIN fairlead_answer w ON w.session = a.session WHERE a.bridge = ?`,
			name); err != nil {
			return err
		}
		_, err := tx.ExecContext(ctx, `DELETE FROM fairlead_bridge WHERE name = ?`, name)
		return err
	})
}

// Bridges lists the bridges that announced themselves.
func (s *Store) Bridges(ctx context.Context) ([]Bridge, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT name, version, address, agents, started, CAST(`+nowExpression+
		` AS SIGNED) - heartbeat FROM fairlead_bridge ORDER BY name`)
	if err != nil {
		return nil, fmt.Errorf("cannot list bridges: %w", err)
	}
	defer rows.Close()
	var list []Bridge
	for rows.Next() {
		var b Bridge
		if err := rows.Scan(&b.Name, &b.Version, &b.Address, &b.Agents, &b.Started, &b.Age); err != nil {
			return nil, err
		}
		list = append(list, b)
	}
	return list, rows.Err()
}

// endSessions ends the sessions that a condition on alias s selects. An account was seen last when its bridge gave its
// last heartbeat, which is now unless that bridge is gone.
func endSessions(ctx context.Context, tx *sql.Tx, condition string, args ...any) error {
	if _, err := tx.ExecContext(ctx, `UPDATE fairlead_account a JOIN fairlead_session s ON s.account = a.name JOIN fairlead_bridge b ON b.name = s.bridge
 SET a.last_seen = GREATEST(a.last_seen, b.heartbeat), a.revision = GREATEST(a.revision + 1, `+nowExpression+`) WHERE `+condition, args...); err != nil {
		return err
	}
	_, err := tx.ExecContext(ctx, `DELETE s FROM fairlead_session s WHERE `+condition, args...)
	return err
}
