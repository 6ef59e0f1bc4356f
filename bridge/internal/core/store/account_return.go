package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"
)

// ReturnCause is the request that started a return. The values are stored.
type ReturnCause string

// These are the causes of a return.
const (
	// CauseExplicitReturn is Registry.Return. The other causes return the name because its account is removed.
	CauseExplicitReturn ReturnCause = "release"
	CauseRemoval        ReturnCause = "removal"
	CauseDynamicRemoval ReturnCause = "dynamic"
)

// ReturnPhase is the progress of a return. The values are stored.
type ReturnPhase string

// These are the phases of a return, in order.
const (
	// PhasePreparing means that the agent is fenced, and that Clouddriver still uses the agent's account.
	PhasePreparing ReturnPhase = "preparing"
	// PhaseSwitching means that the account has left Clouddriver's list, and that Clouddriver has not confirmed that.
	PhaseSwitching ReturnPhase = "switching"
	// PhaseDraining means that the agent runs the operations of tasks that started before the switch.
	PhaseDraining ReturnPhase = "draining"
	// PhaseSweeping means that the account has left the registry, and that some of its agent's rows may remain.
	PhaseSweeping ReturnPhase = "sweeping"
	// PhaseDone means that the row only records the outcome.
	PhaseDone ReturnPhase = "done"
)

// ReturnOutcome is the result of the switch, and later that of Clouddriver's first poll. The values are stored.
type ReturnOutcome string

// These are the outcomes of a return.
const (
	ReturnConfirmed ReturnOutcome = "confirmed"
	// ReturnUnconfirmed means that no plugin has reported which account Clouddriver uses.
	ReturnUnconfirmed ReturnOutcome = "unconfirmed"
	// ReturnWithoutBuiltIn means that no built-in account takes the name.
	ReturnWithoutBuiltIn ReturnOutcome = "none"

	// The outcomes below replace ReturnConfirmed in PhaseSweeping. Only ReturnPolled is final.

	// ReturnPolled means that Clouddriver has polled the built-in account.
	ReturnPolled ReturnOutcome = "polled"
	// ReturnPollFailed means that Clouddriver's polls have not read the cluster so far.
	ReturnPollFailed ReturnOutcome = "poll-failed"
	// ReturnPollUnknown means that no plugin has reported a poll, and that no row proves one.
	ReturnPollUnknown ReturnOutcome = "poll-unknown"
	// ReturnPollDisabled means that no running Clouddriver caches the account.
	ReturnPollDisabled ReturnOutcome = "poll-disabled"
)

// IsConfirmed reports whether Clouddriver has confirmed that it uses the built-in account.
func (o ReturnOutcome) IsConfirmed() bool {
	return o != "" && o != ReturnUnconfirmed && o != ReturnWithoutBuiltIn
}

// AccountReturn is a row of fairlead_return. All statements on that table use its primary key or read the whole table.
type AccountReturn struct {
	Account string
	Cause   ReturnCause
	Phase   ReturnPhase
	// Outcome is empty until it is known.
	Outcome ReturnOutcome
	// Since is the start of the phase, in Unix milliseconds. The first poll restarts PhaseSweeping.
	Since int64
}

// IsPending reports whether the account's agents still run its operations.
func (r AccountReturn) IsPending() bool { return r.Phase == PhasePreparing || r.IsUnlisted() }

// AwaitsFirstPoll reports whether Clouddriver uses the built-in account, and is not known to have polled it.
func (r AccountReturn) AwaitsFirstPoll() bool {
	expectsPoll := r.Outcome.IsConfirmed() && r.Outcome != ReturnPolled && r.Outcome != ReturnPollDisabled
	return r.Phase == PhaseSweeping && expectsPoll
}

// LeavesAgentsWaiting reports whether a built-in account takes the name of an account in an agent's configuration, and
// no approval remains.
func (r AccountReturn) LeavesAgentsWaiting() bool {
	hasBuiltIn := r.Outcome != "" && r.Outcome != ReturnWithoutBuiltIn
	return r.Cause == CauseRemoval && hasBuiltIn
}

// IsUnlisted reports whether the account is in the registry, but not in Clouddriver's list.
func (r AccountReturn) IsUnlisted() bool {
	return r.Phase == PhaseSwitching || r.Phase == PhaseDraining
}

const (
	pendingReturnCondition = `phase IN ('preparing', 'switching', 'draining')`
	// sameReturnCondition lets only one of several bridges end a phase. Its arguments are AccountReturn.identity.
	sameReturnCondition = `account = ? AND cause = ? AND phase = ? AND since = ?`
	endReturnPauseSQL   = `DELETE FROM fairlead_pause WHERE account = ? AND why = 'return'`
)

func (r AccountReturn) identity() []any {
	return []any{r.Account, string(r.Cause), string(r.Phase), r.Since}
}

// Returns returns all returns by account.
func (s *Store) Returns(ctx context.Context) (map[string]AccountReturn, error) {
	list, err := queryList(ctx, s, `SELECT account, cause, phase, outcome, since FROM fairlead_return`, nil,
		func(r *AccountReturn) []any { return []any{&r.Account, &r.Cause, &r.Phase, &r.Outcome, &r.Since} })
	if err != nil {
		return nil, fmt.Errorf("cannot list returning accounts: %w", err)
	}

	byAccount := make(map[string]AccountReturn, len(list))
	for _, r := range list {
		byAccount[r.Account] = r
	}
	return byAccount, nil
}

// BeginReturn starts the return of a stored account, or joins a pending return. It also pauses caching, which bridges
// of every release respect.
func (s *Store) BeginReturn(ctx context.Context, account string, cause ReturnCause) error {
	err := s.runDecision(ctx, func(tx *sql.Tx, _ changeEntry) error {
		stored, err := collectStrings(tx.QueryContext(ctx,
			`SELECT name FROM fairlead_account WHERE name = ? AND NOT removing FOR UPDATE`, account))
		if err != nil || len(stored) == 0 {
			return err
		}

		if _, err := tx.ExecContext(ctx, `DELETE FROM fairlead_return WHERE account = ? AND NOT (`+pendingReturnCondition+`)`,
			account); err != nil {
			return err
		}
		onConflict := `cause = cause`
		if cause == CauseExplicitReturn { // An explicit return includes a removal.
			onConflict = `cause = VALUES(cause)`
		}
		if _, err := tx.ExecContext(ctx, `INSERT INTO fairlead_return (account, cause, phase, outcome, since)
 VALUES (?, ?, 'preparing', '', `+nowExpression+`) ON DUPLICATE KEY UPDATE `+onConflict, account, string(cause)); err != nil {
			return err
		}

		_, err = tx.ExecContext(ctx, `INSERT INTO fairlead_pause (account, since, why) VALUES (?, `+nowExpression+
			`, 'return') ON DUPLICATE KEY UPDATE since = since`, account)
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot start the return of account %q: %w", account, err)
	}
	return nil
}

// AdvanceReturn moves a return to another phase, and stores r.Outcome. It reports false if r is outdated. The move to
// PhaseSweeping removes the account in the same transaction.
func (s *Store) AdvanceReturn(ctx context.Context, r AccountReturn, next ReturnPhase) (advanced bool, err error) {
	err = s.runLoggedTransaction(ctx, func(tx *sql.Tx, entry changeEntry) error {
		n, err := execRowsAffected(ctx, tx, `UPDATE fairlead_return SET phase = ?, outcome = ?, since = `+nowExpression+
			` WHERE `+sameReturnCondition, append([]any{string(next), string(r.Outcome)}, r.identity()...)...)
		advanced = n > 0
		if err != nil || !advanced || next != PhaseSweeping {
			return err
		}
		entry.add(AccountChanges, r.Account)
		entry.add(FenceChanges, r.Account)
		entry.add(ReservationChanges, r.Account)
		return removeReturnedAccount(ctx, tx, r)
	})
	if err != nil {
		return false, fmt.Errorf("cannot continue the return of account %q: %w", r.Account, err)
	}
	return advanced, nil
}

// RecordFirstPoll stores another outcome of a return in PhaseSweeping, unless r is outdated. ReturnPolled restarts the
// phase, so that no bridge can overwrite that outcome.
func (s *Store) RecordFirstPoll(ctx context.Context, r AccountReturn, outcome ReturnOutcome) error {
	since := "since"
	if outcome == ReturnPolled {
		since = nowExpression
	}
	_, err := s.db.ExecContext(ctx, `UPDATE fairlead_return SET outcome = ?, since = `+since+` WHERE `+
		sameReturnCondition, append([]any{string(outcome)}, r.identity()...)...)
	if err != nil {
		return fmt.Errorf("cannot record the first poll of account %q: %w", r.Account, err)
	}
	return nil
}

func removeReturnedAccount(ctx context.Context, tx *sql.Tx, r AccountReturn) error {
	rejectAgentsSQL := `DELETE FROM fairlead_claim WHERE name = ? AND NOT is_group`
	if r.Cause == CauseExplicitReturn {
		rejectAgentsSQL = markReturnedSQL
	}
	const revokeFenceSQL = `UPDATE fairlead_fence SET epoch = epoch + 1, tracked_epoch = 0, holder = '' WHERE account = ?`
	for _, text := range []string{revokeFenceSQL, markRemovingSQL, rejectAgentsSQL, endReturnPauseSQL} {
		if _, err := tx.ExecContext(ctx, text, r.Account); err != nil {
			return err
		}
	}
	return nil
}

// DeleteReturn deletes a return, which cancels it if it is pending. It reports false if r is outdated.
func (s *Store) DeleteReturn(ctx context.Context, r AccountReturn) (deleted bool, err error) {
	err = s.runDecision(ctx, func(tx *sql.Tx, _ changeEntry) error {
		n, err := execRowsAffected(ctx, tx, `DELETE FROM fairlead_return WHERE `+sameReturnCondition, r.identity()...)
		deleted = n > 0
		if err != nil || !deleted {
			return err
		}
		_, err = tx.ExecContext(ctx, endReturnPauseSQL, r.Account)
		return err
	})
	if err != nil {
		return false, fmt.Errorf("cannot end the return of account %q: %w", r.Account, err)
	}
	return deleted, nil
}

// HasRecentOperation reports whether an account has an operation that is running, or that ended within period. It
// ignores the operations that a crashed bridge left running. The query uses the index account_started_idx.
func (s *Store) HasRecentOperation(ctx context.Context, account string, period time.Duration) (bool, error) {
	const lookbackPeriod = time.Hour
	var id string
	err := s.db.QueryRowContext(ctx, `SELECT o.id FROM fairlead_operation o LEFT JOIN fairlead_bridge b ON b.name = o.bridge
 WHERE o.account = ? AND o.started > `+nowExpression+` - ? AND (o.started + o.duration_ms > `+nowExpression+` - ?
 OR (o.outcome = 'running' AND o.started >= b.started AND `+bridgeAliveCondition+`)) LIMIT 1`,
		account, lookbackPeriod.Milliseconds(), period.Milliseconds(), heartbeatTimeoutMillis()).Scan(&id)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("cannot read the operations of account %q: %w", account, err)
	}
	return true, nil
}

// VacantFence returns the fence of an account that has left the registry. isVacant is false if the account is stored
// again, or was never attached. The query uses the primary keys.
func (s *Store) VacantFence(ctx context.Context, account string) (fence Fence, isVacant bool, err error) {
	rows, err := s.db.QueryContext(ctx, `SELECT account, epoch, holder FROM fairlead_fence WHERE account = ?
 AND NOT EXISTS (SELECT 1 FROM fairlead_account WHERE name = ? AND NOT removing)`, account, account)
	if err != nil {
		return Fence{}, false, fmt.Errorf("cannot read the fence of account %q: %w", account, err)
	}
	fences, err := collectFences(rows)
	fence, isVacant = fences[account]
	return fence, isVacant, err
}
