package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// Rejection is a row of fairlead_refused: an account that a bridge rejected or an agent cannot load.
type Rejection struct {
	Bridge, Identity, Account string
	Agent, Reason             string
	// LoadFailure is the code of Reason if the agent cannot load the account, and empty if the bridge rejected it.
	LoadFailure reasoncode.Code
	// Verdict is WaitingForHandover or DeclarationRejected. It is empty for a load failure.
	Verdict reasoncode.Code
	// Instance is the ID of the agent's process. It is set only with Verdict.
	Instance string
	// Blockers has the comma-separated subjects of the differences that keep the agent waiting.
	Blockers string
	// PlanBlockers is like Blockers for the last comparison. Only SetPlanBlockers writes it, and a new verdict
	// clears it.
	PlanBlockers string
	// RejectedAt is when the bridge rejected the account, in Unix milliseconds.
	RejectedAt int64
	// BridgeDead is true if the rejecting bridge no longer sends heartbeats.
	BridgeDead bool
}

// Rejections lists the account declarations that bridges have rejected.
func (s *Store) Rejections(ctx context.Context) ([]Rejection, error) {
	type row struct {
		Rejection

		code, verdict, blockers, planBlockers, instance sql.NullString
	}
	rows, err := queryList(ctx, s, `SELECT r.bridge, r.identity, r.account, r.agent, r.reason, r.since, r.load_failure,
 r.verdict, r.blockers, r.plan_blockers, r.instance, COALESCE(NOT (`+bridgeAliveCondition+`), TRUE)
 FROM fairlead_refused r LEFT JOIN fairlead_bridge b ON b.name = r.bridge`, []any{heartbeatTimeoutMillis()}, func(r *row) []any {
		return []any{&r.Bridge, &r.Identity, &r.Account, &r.Agent, &r.Reason, &r.RejectedAt, &r.code, &r.verdict,
			&r.blockers, &r.planBlockers, &r.instance, &r.BridgeDead}
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list rejected accounts: %w", err)
	}
	list := make([]Rejection, 0, len(rows))
	for _, r := range rows {
		r.LoadFailure = decodeReasonCode(r.code, r.Reason)
		r.Verdict = decodeReasonCode(r.verdict, r.Reason)
		if r.Verdict != "" {
			r.Instance = r.instance.String
			r.Blockers = r.blockers.String
			r.PlanBlockers = r.planBlockers.String
		}
		list = append(list, r.Rejection)
	}
	return list, nil
}

// PutRejections stores rejections.
func (s *Store) PutRejections(ctx context.Context, list []Rejection) error {
	list = upsertable(s, list, func(r Rejection) []string { return []string{r.Bridge, r.Identity, r.Account} })
	for part := range slices.Chunk(list, maxStatementRows) {
		args := make([]any, 0, 10*len(part))
		for _, r := range part {
			args = append(args, r.Bridge, r.Identity, r.Account, r.Agent, r.Reason, r.RejectedAt,
				encodeReasonCode(r.LoadFailure, r.Reason), encodeReasonCode(r.Verdict, r.Reason),
				r.Blockers, r.Instance)
		}
		if _, err := s.db.ExecContext(ctx,
			s.pick("REPLACE", "INSERT")+` INTO fairlead_refused
 (bridge, identity, account, agent, reason, since, load_failure, verdict, blockers, instance) VALUES `+
				strings.Repeat(`, (?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`, len(part))[2:]+
				s.pick("", ` ON CONFLICT (bridge, identity, account) DO UPDATE SET agent = excluded.agent,
 reason = excluded.reason, since = excluded.since, load_failure = excluded.load_failure,
 verdict = excluded.verdict, blockers = excluded.blockers, plan_blockers = NULL, instance = excluded.instance`), args...); err != nil {
			return fmt.Errorf("cannot store rejected accounts: %w", err)
		}
	}
	return nil
}

// SetPlanBlockers records what a comparison has found for the agents that wait for an account. It scans the table,
// which has only the accounts that are not accepted.
func (s *Store) SetPlanBlockers(ctx context.Context, account, blockers string) error {
	_, err := s.db.ExecContext(ctx, `UPDATE fairlead_refused SET plan_blockers = ? WHERE account = ?`, blockers, account)
	if err != nil {
		return fmt.Errorf("cannot store the result of comparing account %q: %w", account, err)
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
