package store

import (
	"context"
	"database/sql"
	"fmt"
)

// This file reads who created tokens and accounts. Its queries work with the schema of 0.4.0 and later.

// teamLimitsSchemaVersion is the first migration of release 0.5.0, which started to record what teams create.
const teamLimitsSchemaVersion = 44

// TeamLimitsStart returns when bridges started to record what teams create, in Unix milliseconds. Before the upgrade,
// that is the current time. hasEarlierEntries reports whether the audit log starts earlier, using the index at_idx.
func (s *Store) TeamLimitsStart(ctx context.Context) (start int64, hasEarlierEntries bool, err error) {
	seconds := s.pick("UNIX_TIMESTAMP(MIN(tstamp))", "EXTRACT(EPOCH FROM CAST(MIN(tstamp) AS timestamptz))")
	err = s.db.QueryRowContext(ctx, `SELECT COALESCE(CAST(`+seconds+` * 1000 AS SIGNED), `+nowExpression+`) FROM `+
		schemaVersionTable+` WHERE version_id >= ?`, teamLimitsSchemaVersion).Scan(&start)
	if err != nil {
		return 0, false, fmt.Errorf("cannot read the times of the migrations: %w", err)
	}
	err = s.db.QueryRowContext(ctx, `SELECT EXISTS (SELECT 1 FROM fairlead_audit WHERE at < ?)`, start).
		Scan(&hasEarlierEntries)
	if err != nil {
		return 0, false, fmt.Errorf("cannot read the audit log: %w", err)
	}
	return start, hasEarlierEntries, nil
}

// TokenGrant is what a token allows. Its fields are those of Token.
type TokenGrant struct {
	ID, Role                        string
	AccountPatterns, IssuerPatterns []string
	ManagerPatterns                 []string
	CreatedAt                       int64
	// IsUsable is false if the token is revoked, or has expired and is not bound to an agent.
	IsUsable bool
}

// TokenGrants lists all tokens, oldest first.
func (s *Store) TokenGrants(ctx context.Context) (list []TokenGrant, err error) {
	err = s.eachRow(ctx, `SELECT id, role, patterns, created, revoked = 0 AND (expires = 0 OR expires > `+nowExpression+`
 OR EXISTS (SELECT 1 FROM fairlead_token_use u WHERE u.token = t.id)) FROM fairlead_token t ORDER BY created, id`, nil,
		func(rows *sql.Rows) (err error) {
			var grant TokenGrant
			var patterns string
			if err := rows.Scan(&grant.ID, &grant.Role, &patterns, &grant.CreatedAt, &grant.IsUsable); err != nil {
				return err
			}
			grant.AccountPatterns, grant.IssuerPatterns, grant.ManagerPatterns, err = decodePatterns(patterns)
			list = append(list, grant)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot list tokens: %w", err)
	}
	return list, nil
}

// AuditedRoles returns the roles with which each actor appears in the audit log. It scans the table.
func (s *Store) AuditedRoles(ctx context.Context) (map[string][]string, error) {
	entries, err := queryList(ctx, s, `SELECT DISTINCT actor, role FROM fairlead_audit WHERE role <> ''`, nil,
		func(e *AuditEntry) []any { return []any{&e.Actor, &e.Role} })
	if err != nil {
		return nil, fmt.Errorf("cannot read the audit log: %w", err)
	}
	roles := map[string][]string{}
	for _, e := range entries {
		roles[e.Actor] = append(roles[e.Actor], e.Role)
	}
	return roles, nil
}

// These actions in the audit log create or supply credentials.
const (
	ActionCreateToken    = "token.create"
	ActionAddAccount     = "dynamic.add"
	ActionReplaceAccount = "dynamic.replace"
)

// EachCredentialEntry visits the audit log entries that create or supply credentials, oldest first. It scans the table.
func (s *Store) EachCredentialEntry(ctx context.Context, visit func(AuditEntry)) error {
	err := s.eachRow(ctx, `SELECT at, actor, role, action, target, detail FROM fairlead_audit
 WHERE action IN (?, ?, ?) ORDER BY id`, []any{ActionCreateToken, ActionAddAccount, ActionReplaceAccount},
		func(rows *sql.Rows) error {
			var e AuditEntry
			if err := rows.Scan(&e.At, &e.Actor, &e.Role, &e.Action, &e.Target, &e.Detail); err != nil {
				return err
			}
			visit(e)
			return nil
		})
	if err != nil {
		return fmt.Errorf("cannot read the audit log: %w", err)
	}
	return nil
}
