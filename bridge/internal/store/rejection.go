package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// Rejection is a row of fairlead_refused: an account that an agent declared and a bridge rejected.
type Rejection struct {
	Bridge, Identity, Account string
	Agent, Reason             string
	// RejectedAt is when the bridge rejected the account, in Unix milliseconds.
	RejectedAt int64
	// BridgeDead is true if the rejecting bridge no longer sends heartbeats.
	BridgeDead bool
}

// Rejections lists the account declarations that bridges have rejected.
func (s *Store) Rejections(ctx context.Context) ([]Rejection, error) {
	list, err := queryList(ctx, s, `SELECT r.bridge, r.identity, r.account, r.agent, r.reason, r.since, COALESCE(NOT (`+bridgeAliveCondition+`), TRUE)
 FROM fairlead_refused r LEFT JOIN fairlead_bridge b ON b.name = r.bridge`, []any{heartbeatTimeoutMillis()}, func(r *Rejection) []any {
		return []any{&r.Bridge, &r.Identity, &r.Account, &r.Agent, &r.Reason, &r.RejectedAt, &r.BridgeDead}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list rejected accounts: %w", err)
	}
	return list, nil
}

// PutRejections stores rejections.
func (s *Store) PutRejections(ctx context.Context, list []Rejection) error {
	list = upsertable(s, list, func(r Rejection) []string { return []string{r.Bridge, r.Identity, r.Account} })
	for part := range slices.Chunk(list, maxStatementRows) {
		args := make([]any, 0, 6*len(part))
		for _, r := range part {
			args = append(args, r.Bridge, r.Identity, r.Account, r.Agent, r.Reason, r.RejectedAt)
		}
		if _, err := s.db.ExecContext(ctx,
			s.pick("REPLACE", "INSERT")+` INTO fairlead_refused (bridge, identity, account, agent, reason, since) VALUES `+
				strings.Repeat(`, (?, ?, ?, ?, ?, ?)`, len(part))[2:]+
				s.pick("", ` ON CONFLICT (bridge, identity, account) DO UPDATE SET agent = excluded.agent,
 reason = excluded.reason, since = excluded.since`), args...); err != nil {
			return fmt.Errorf("cannot store rejected accounts: %w", err)
		}
	}
	return nil
}

// DeleteRejections deletes the given rejections. Callers use it when the cause was resolved or the rejecting bridge is
// dead.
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
