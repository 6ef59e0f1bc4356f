package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// Refused is a row of fairlead_refused: an account that an agent declares at a bridge and does not get.
type Rejection struct {
	Bridge, Identity, Account string
	Agent, Reason             string
	// Since is in milliseconds since 1970.
	Since int64
	// Gone: its bridge gives no heartbeat.
	BridgeDead bool
}

// Refused lists the accounts that agents declare and do not get.
func (s *Store) Rejections(ctx context.Context) ([]Rejection, error) {
	var list []Rejection
	err := s.eachRow(ctx, `SELECT r.bridge, r.identity, r.account, r.agent, r.reason, r.since, COALESCE(NOT (`+aliveCondition+`), TRUE)
 FROM fairlead_refused r LEFT JOIN fairlead_bridge b ON b.name = r.bridge`, []any{heartbeatTimeoutMillis()}, func(rows *sql.Rows) error {
		var r Rejection
		err := rows.Scan(&r.Bridge, &r.Identity, &r.Account, &r.Agent, &r.Reason, &r.Since, &r.BridgeDead)
		list = append(list, r)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list rejected accounts: %w", err)
	}
	return list, nil
}

// PutRefused stores refusals.
func (s *Store) PutRejections(ctx context.Context, list []Rejection) error {
	for part := range slices.Chunk(list, maxStatementRows) {
		args := make([]any, 0, 6*len(part))
		for _, r := range part {
			args = append(args, r.Bridge, r.Identity, r.Account, r.Agent, r.Reason, r.Since)
		}
		if _, err := s.db.ExecContext(ctx,
			`REPLACE INTO fairlead_refused (bridge, identity, account, agent, reason, since) VALUES `+
				strings.Repeat(`, (?, ?, ?, ?, ?, ?)`, len(part))[2:], args...); err != nil {
			return fmt.Errorf("cannot store rejected accounts: %w", err)
		}
	}
	return nil
}

// DropRefused takes refusals out that are over, and those of bridges that are gone.
func (s *Store) DeleteRejections(ctx context.Context, list []Rejection) error {
	for part := range slices.Chunk(list, maxStatementRows) {
		args := make([]any, 0, 3*len(part))
		for _, r := range part {
			args = append(args, r.Bridge, r.Identity, r.Account)
		}
		if _, err := s.db.ExecContext(ctx, `DELETE FROM fairlead_refused WHERE (bridge, identity, account) IN (`+
			strings.Repeat(`, (?, ?, ?)`, len(part))[2:]+`)`, args...); err != nil {
			return fmt.Errorf("cannot delete rejected accounts: %w", err)
		}
	}
	return nil
}
