package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
)

// This file keeps who is connected. Two tables say it: fairlead_agent has one row for each agent's session, and
// fairlead_session one for each account that a session serves, which repeats some of the first. They stay two, because
// bridges of 0.1.0 read and write both; package directory is the one writer of either.

// Agent is an agent's session at a bridge.
type Agent struct {
	Session, Bridge, Agent, Instance string
	Zone, Placement, Version         string
	Capability                       uint32
	Patterns                         []string
	Since                            int64
	// Closing: a person wants the agent to connect again.
	Closing bool
	// Described is everything that the agent says of itself (fairlead.link.v1.Agent as JSON); "": its bridge does not
	// tell.
	Description string
	// Listed: fairlead_agent has the session. A bridge of 0.1.0 may write a moment earlier which accounts it serves;
	// until then only Session, Bridge, Agent, Instance, Version, Capability and Since are known.
	Listed bool
	// Accounts that the session serves.
	Accounts []string
	// Address is where other bridges reach its bridge; empty: not at all. Gone: the bridge has been silent too long.
	// Only AgentsOf knows them.
	Address    string
	BridgeDead bool
}

// ConnectedAgents lists the agents of all bridges with their accounts, by session. Those of bridges that are gone are
// among them.
func (s *Store) ConnectedAgents(ctx context.Context) ([]Agent, error) {
	// Accounts first: a bridge notes the agent before them.
	bySession := map[string]*Agent{}
	err := s.eachRow(ctx, `SELECT account, session, bridge, agent, instance, version, capability, since
 FROM fairlead_session ORDER BY account`, nil, func(rows *sql.Rows) error {
		var a Agent
		var account string
		if err := rows.Scan(&account, &a.Session, &a.Bridge, &a.Agent, &a.Instance, &a.Version, &a.Capability,
			&a.Since); err != nil {
			return err
		}
		if bySession[a.Session] == nil {
			bySession[a.Session] = &a
		}
		bySession[a.Session].Accounts = append(bySession[a.Session].Accounts, account)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list sessions: %w", err)
	}
	err = s.eachRow(ctx, `SELECT session, bridge, agent, instance, zone, place, version, capability, patterns,
 since, closing, COALESCE(described, '') FROM fairlead_agent`, nil, func(rows *sql.Rows) error {
		a := Agent{Listed: true}
		var patterns string
		if err := rows.Scan(&a.Session, &a.Bridge, &a.Agent, &a.Instance, &a.Zone, &a.Placement, &a.Version,
			&a.Capability, &patterns, &a.Since, &a.Closing, &a.Description); err != nil {
			return err
		}
		if existing := bySession[a.Session]; existing != nil {
			a.Accounts = existing.Accounts
		}
		bySession[a.Session] = &a
		return json.Unmarshal([]byte(patterns), &a.Patterns)
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list agents: %w", err)
	}
	list := make([]Agent, 0, len(bySession))
	for _, a := range bySession {
		list = append(list, *a)
	}
	slices.SortFunc(list, func(a, b Agent) int { return strings.Compare(a.Session, b.Session) })
	return list, nil
}

// ConnectedDigest is another one once ConnectedAgents would list something else. The database adds it up and sends one
// line, where the list has thousands.
func (s *Store) ConnectedAgentsDigest(ctx context.Context) (digest string, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', a.n, a.total, s.n, s.total) FROM
 (SELECT COUNT(*) n, SUM(CRC32(CONCAT_WS(' ', session, bridge, closing))) total FROM fairlead_agent) a,
 (SELECT COUNT(*) n, SUM(CRC32(CONCAT_WS(' ', session, bridge, account))) total FROM fairlead_session) s`).Scan(&digest)
	if err != nil {
		return "", fmt.Errorf("cannot check connected agents: %w", err)
	}
	return digest, nil
}

// AgentsOf lists the sessions that serve some accounts (primary key), by their ids. Of their accounts they have those
// that were asked for.
func (s *Store) AgentsForAccounts(ctx context.Context, accounts []string) ([]Agent, error) {
	bySession := map[string]*Agent{}
	for part := range slices.Chunk(accounts, maxStatementRows) {
		err := s.eachRow(ctx, `SELECT s.account, s.session, s.bridge, b.address, s.agent, s.instance,
 COALESCE(a.place, ''), a.session IS NOT NULL, NOT (`+aliveCondition+`)
 FROM fairlead_session s JOIN fairlead_bridge b ON b.name = s.bridge LEFT JOIN fairlead_agent a ON a.session = s.session
 WHERE s.account IN (`+strings.Repeat(",?", len(part))[1:]+`) ORDER BY s.account`, append([]any{heartbeatTimeoutMillis()},
			toArgs(part)...), func(rows *sql.Rows) error {
			var a Agent
			var account string
			if err := rows.Scan(&account, &a.Session, &a.Bridge, &a.Address, &a.Agent, &a.Instance, &a.Placement,
				&a.Listed, &a.BridgeDead); err != nil {
				return err
			}
			if bySession[a.Session] == nil {
				bySession[a.Session] = &a
			}
			bySession[a.Session].Accounts = append(bySession[a.Session].Accounts, account)
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("cannot list account sessions: %w", err)
		}
	}
	list := make([]Agent, 0, len(bySession))
	for _, a := range bySession {
		list = append(list, *a)
	}
	slices.SortFunc(list, func(a, b Agent) int { return strings.Compare(a.Session, b.Session) })
	return list, nil
}

// PutAgents notes that agents are connected, and the accounts of theirs that are named; those that are there stay.
// Bridges of 0.1.0 give dynamic accounts only to agents whose column dynamic is true.
func (s *Store) PutAgents(ctx context.Context, agents []Agent) error {
	var served [][]any
	for part := range slices.Chunk(agents, maxStatementRows) {
		var args []any
		for _, a := range part {
			patterns, err := json.Marshal(a.Patterns)
			if err != nil {
				return err
			}
			name, instance, version := truncate.Text(a.Agent, 255), truncate.Text(a.Instance, 255),
				truncate.Text(a.Version, 64)
			args = append(args, a.Session, a.Bridge, name, instance, truncate.Text(a.Zone, 255), a.Placement, version,
				a.Capability, string(patterns), sql.NullString{String: a.Description, Valid: a.Description != ""})
			for _, account := range a.Accounts {
				served = append(served, []any{account, a.Session, a.Bridge, name, instance, version, a.Capability})
			}
		}
		if _, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_agent (session, bridge, agent, instance, zone, place,
 version, capability, dynamic, patterns, described, since, closing) VALUES `+
			strings.Repeat(`, (?, ?, ?, ?, ?, ?, ?, ?, TRUE, ?, ?, `+nowExpression+`, FALSE)`, len(part))[2:]+
			` ON DUPLICATE KEY UPDATE bridge = VALUES(bridge)`, args...); err != nil {
			return fmt.Errorf("cannot store agents: %w", err)
		}
	}
	for part := range slices.Chunk(served, maxStatementRows) {
		if _, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_session (account, session, bridge, agent, instance,
 version, capability, since) VALUES `+strings.Repeat(`, (?, ?, ?, ?, ?, ?, ?, `+nowExpression+`)`, len(part))[2:]+
			` ON DUPLICATE KEY UPDATE bridge = VALUES(bridge)`, slices.Concat(part...)...); err != nil {
			return fmt.Errorf("cannot store agent accounts: %w", err)
		}
	}
	return nil
}

// EndServing takes accounts from a session and notes when they were seen last.
func (s *Store) DeleteSessionAccounts(ctx context.Context, session string, accounts []string) error {
	for part := range slices.Chunk(accounts, maxStatementRows) {
		err := s.inTransaction(ctx, func(tx *sql.Tx) error {
			list := strings.Repeat(",?", len(part))[1:]
			return endSessions(ctx, tx, `s.session = ? AND s.account IN (`+list+`)`,
				append([]any{session}, toArgs(part)...)...)
		})
		if err != nil {
			return fmt.Errorf("cannot delete session %s: %w", session, err)
		}
	}
	return nil
}

// EndAgents forgets sessions that serve no account any more, with what was said in them.
func (s *Store) DeleteAgents(ctx context.Context, sessions []string) error {
	for part := range slices.Chunk(sessions, maxStatementRows) {
		for _, table := range []string{"fairlead_answer", "fairlead_agent"} {
			if _, err := s.db.ExecContext(ctx, `DELETE FROM `+table+` WHERE session IN (`+
				strings.Repeat(",?", len(part))[1:]+`)`, toArgs(part)...); err != nil {
				return fmt.Errorf("cannot delete agent sessions: %w", err)
			}
		}
	}
	return nil
}

// CloseAgent asks for the end of an agent's sessions, at whichever bridge. It returns how many there are.
func (s *Store) DisconnectAgent(ctx context.Context, agent string) (int64, error) {
	result, err := s.db.ExecContext(ctx,
		`UPDATE fairlead_agent SET closing = TRUE WHERE (agent = ? OR instance = ?) AND NOT closing`, agent, agent)
	if err != nil {
		return 0, fmt.Errorf("disconnect agent %q: %w", agent, err)
	}
	return result.RowsAffected()
}
