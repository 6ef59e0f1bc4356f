package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/truncate"
)

// This file records which agents are connected, in two tables. fairlead_agent has one row for each agent session.
// fairlead_session has one row for each account that a session serves, and duplicates some columns of fairlead_agent.
// Package directory is their only writer.

// Agent is an agent's session at a bridge.
type Agent struct {
	SessionID, BridgeName, Name, InstanceID string
	Zone, Placement, Version                string
	Capability                              uint32
	AccountPatterns                         []string
	ConnectedAt                             int64
	// IssuerPatterns is Token.IssuerPatterns of the agent's token.
	IssuerPatterns []string
	// OwnAccountsOnly is true if the agent must not receive dynamic accounts.
	OwnAccountsOnly bool
	// DisconnectRequested is true if a user has requested that the session be closed, so that the agent reconnects.
	DisconnectRequested bool
	// DescriptionJSON is the agent's self-description (fairlead.link.v1.Agent as JSON).
	DescriptionJSON string
	// HasAgentRow is true if the session has a row in fairlead_agent, which a restore can remove. Without that row,
	// only SessionID, BridgeName, Name, InstanceID, Version, Capability and ConnectedAt are set.
	HasAgentRow bool
	// Accounts are the accounts that the session serves.
	Accounts []string
	// BridgeAddress is the address at which other bridges reach the agent's bridge, or empty if there is none.
	// BridgeDead is true if that bridge's heartbeat has timed out. Of the queries, only AgentsForAccounts sets these
	// fields.
	BridgeAddress string
	BridgeDead    bool
}

// ConnectedAgents lists the agents of all bridges with their accounts, sorted by session. It includes the agents of
// dead bridges.
func (s *Store) ConnectedAgents(ctx context.Context) ([]Agent, error) {
	return s.ChangedAgents(ctx, Changes{All: true})
}

// ChangedAgents is like ConnectedAgents for the changed sessions. It needs no query for sessions that have only ended.
func (s *Store) ChangedAgents(ctx context.Context, changes Changes) ([]Agent, error) {
	changes.Keys = slices.DeleteFunc(slices.Clone(changes.Keys), isEndedSessionKey)
	return queryChanged(changes, "session", func(condition string, args []any) ([]Agent, error) {
		return s.queryAgents(ctx, condition, args)
	})
}

// agentsQuery returns a row for each agent, and a row for each served account. It uses the primary key of
// fairlead_agent and the index session_idx.
const agentsQuery = `SELECT TRUE, '', session, bridge, agent, instance, version, capability, since,
 zone, place, patterns, closing, COALESCE(described, '') FROM fairlead_agent WHERE {condition}
 UNION ALL SELECT FALSE, account, session, bridge, agent, instance, version, capability, since,
 '', '', '', FALSE, '' FROM fairlead_session WHERE {condition}`

func (s *Store) queryAgents(ctx context.Context, condition string, args []any) ([]Agent, error) {
	bySession := map[string]*Agent{}
	accountsBySession := map[string][]string{}
	query := strings.ReplaceAll(agentsQuery, "{condition}", condition)
	err := s.eachRow(ctx, query, slices.Concat(args, args), func(rows *sql.Rows) error {
		var a Agent
		var account, patterns string
		err := rows.Scan(&a.HasAgentRow, &account, &a.SessionID, &a.BridgeName, &a.Name, &a.InstanceID, &a.Version,
			&a.Capability, &a.ConnectedAt, &a.Zone, &a.Placement, &patterns, &a.DisconnectRequested, &a.DescriptionJSON)
		if err != nil {
			return err
		}
		if a.HasAgentRow {
			bySession[a.SessionID] = &a
			return a.decodePatterns(patterns)
		}

		if bySession[a.SessionID] == nil {
			bySession[a.SessionID] = &a
		}
		accountsBySession[a.SessionID] = append(accountsBySession[a.SessionID], account)
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list sessions: %w", err)
	}

	for id, accounts := range accountsBySession {
		slices.Sort(accounts)
		bySession[id].Accounts = accounts
	}
	list := make([]Agent, 0, len(bySession))
	for _, a := range bySession {
		list = append(list, *a)
	}
	slices.SortFunc(list, func(a, b Agent) int { return strings.Compare(a.SessionID, b.SessionID) })
	return list, nil
}

// DeclaringAgents returns the name of the agent that last declared each account. It omits accounts that are being
// removed. The query scans the table.
func (s *Store) DeclaringAgents(ctx context.Context) (map[string]string, error) {
	agentsByAccount := map[string]string{}
	const query = `SELECT name, agent FROM fairlead_account WHERE NOT removing`
	err := s.eachRow(ctx, query, nil, func(rows *sql.Rows) error {
		var account, agent string
		err := rows.Scan(&account, &agent)
		agentsByAccount[account] = agent
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list the agents of accounts: %w", err)
	}
	return agentsByAccount, nil
}

// ConnectedAgentsDigest returns a checksum that changes whenever the result of ConnectedAgents changes, except for
// Agent.DescriptionJSON. The database computes it, so one row is transferred instead of thousands.
func (s *Store) ConnectedAgentsDigest(ctx context.Context) (digest string, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT CONCAT_WS(' ', a.n, a.total, s.n, s.total) FROM
 (SELECT COUNT(*) n, SUM(CRC32(CONCAT_WS(' ', session, bridge, closing))) total FROM fairlead_agent) a,
 (SELECT COUNT(*) n, SUM(CRC32(CONCAT_WS(' ', session, bridge, account))) total FROM fairlead_session) s`).Scan(&digest)
	if err != nil {
		return "", fmt.Errorf("cannot check connected agents: %w", err)
	}
	return digest, nil
}

// AgentsForAccounts lists the sessions that serve any of the given accounts, sorted by session ID. Each Agent.Accounts
// contains only the given accounts. The query uses the primary key.
func (s *Store) AgentsForAccounts(ctx context.Context, accounts []string) ([]Agent, error) {
	bySession := map[string]*Agent{}
	for part := range slices.Chunk(accounts, maxStatementRows) {
		err := s.eachRow(ctx, `SELECT s.account, s.session, s.bridge, b.address, s.agent, s.instance,
 COALESCE(a.place, ''), a.session IS NOT NULL, NOT (`+bridgeAliveCondition+`)
 FROM fairlead_session s `+s.pick("STRAIGHT_JOIN", "JOIN")+` fairlead_bridge b ON b.name = s.bridge
 LEFT JOIN fairlead_agent a ON a.session = s.session
 WHERE s.account IN (`+strings.Repeat(",?", len(part))[1:]+`) ORDER BY s.account`, append([]any{heartbeatTimeoutMillis()},
			toArgs(part)...), func(rows *sql.Rows) error {
			var a Agent
			var account string
			if err := rows.Scan(&account, &a.SessionID, &a.BridgeName, &a.BridgeAddress, &a.Name, &a.InstanceID,
				&a.Placement, &a.HasAgentRow, &a.BridgeDead); err != nil {
				return err
			}
			if bySession[a.SessionID] == nil {
				bySession[a.SessionID] = &a
			}
			bySession[a.SessionID].Accounts = append(bySession[a.SessionID].Accounts, account)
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
	slices.SortFunc(list, func(a, b Agent) int { return strings.Compare(a.SessionID, b.SessionID) })
	return list, nil
}

// PutAgents records connected agents and the accounts that they serve. It does not remove accounts that were stored for
// a session earlier.
//
// Other bridges can use an agent as soon as it is recorded, so PutAgents first records any restore that it revealed.
func (s *Store) PutAgents(ctx context.Context, agents []Agent) error {
	return s.ReplaceAgents(ctx, nil, agents)
}

// ReplaceAgents is like PutAgents. In the same transaction, it deletes the sessions that have ended, and records when
// their accounts were last seen.
func (s *Store) ReplaceAgents(ctx context.Context, endedSessions []string, agents []Agent) error {
	if err := s.verifyReturnedMarks(ctx); err != nil {
		return err
	}
	return s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		for ids := range slices.Chunk(endedSessions, maxStatementRows) {
			if err := s.deleteSessions(ctx, tx, entry, ids); err != nil {
				return err
			}
		}
		for _, a := range agents {
			entry.add(SessionChanges, a.SessionID)
		}
		return s.putAgents(ctx, tx, agents)
	})
}

func (s *Store) putAgents(ctx context.Context, tx *sql.Tx, agents []Agent) error {
	var served [][]any
	agents = upsertable(s, agents, func(a Agent) []string { return []string{a.SessionID} })
	for part := range slices.Chunk(agents, maxStatementRows) {
		var args []any
		for _, a := range part {
			patterns, err := a.encodePatterns()
			if err != nil {
				return err
			}
			name, instance, version := truncate.Text(a.Name, 255), truncate.Text(a.InstanceID, 255),
				truncate.Text(a.Version, 64)
			args = append(args, a.SessionID, a.BridgeName, name, instance, truncate.Text(a.Zone, 255), a.Placement,
				version,
				a.Capability, string(patterns), sql.NullString{String: a.DescriptionJSON,
					Valid: a.DescriptionJSON != ""})
			for _, account := range upsertable(s, a.Accounts, func(name string) []string { return []string{name} }) {
				served = append(served, []any{account, a.SessionID, a.BridgeName, name, instance, version,
					a.Capability})
			}
		}
		if _, err := tx.ExecContext(ctx, `INSERT INTO fairlead_agent (session, bridge, agent, instance, zone, place,
 version, capability, dynamic, patterns, described, since, closing) VALUES `+
			strings.Repeat(`, (?, ?, ?, ?, ?, ?, ?, ?, TRUE, ?, ?, `+nowExpression+`, FALSE)`, len(part))[2:]+
			` ON DUPLICATE KEY UPDATE bridge = VALUES(bridge), described = VALUES(described)`, args...); err != nil {
			return fmt.Errorf("cannot store agents: %w", err)
		}
	}
	for part := range slices.Chunk(served, maxStatementRows) {
		if _, err := tx.ExecContext(ctx, `INSERT INTO fairlead_session (account, session, bridge, agent, instance,
 version, capability, since) VALUES `+strings.Repeat(`, (?, ?, ?, ?, ?, ?, ?, `+nowExpression+`)`, len(part))[2:]+
			` ON DUPLICATE KEY UPDATE bridge = VALUES(bridge)`, slices.Concat(part...)...); err != nil {
			return fmt.Errorf("cannot store agent accounts: %w", err)
		}
	}
	return nil
}

// DeleteSessionAccounts removes accounts from a session and records when they were last seen.
func (s *Store) DeleteSessionAccounts(ctx context.Context, session string, accounts []string) error {
	for part := range slices.Chunk(accounts, maxStatementRows) {
		err := s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
			list := strings.Repeat(",?", len(part))[1:]
			return s.endSessions(ctx, tx, entry, `s.session = ? AND s.account IN (`+list+`)`,
				append([]any{session}, toArgs(part)...)...)
		})
		if err != nil {
			return fmt.Errorf("cannot delete session %s: %w", session, err)
		}
	}
	return nil
}

// DisconnectAgent marks an agent's sessions on all bridges for closing, and returns how many it marked.
func (s *Store) DisconnectAgent(ctx context.Context, agent string) (int64, error) {
	n, err := s.execLogged(ctx, SessionChanges, []string{allKeys},
		`UPDATE fairlead_agent SET closing = TRUE WHERE (agent = ? OR instance = ?) AND NOT closing`, agent, agent)
	if err != nil {
		return 0, fmt.Errorf("disconnect agent %q: %w", agent, err)
	}
	return int64(n), nil
}
