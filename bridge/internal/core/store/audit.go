package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// AuditEntry is a row of fairlead_audit. The field names are JSON keys in support bundles.
type AuditEntry struct {
	ID uint64
	// At is when the entry was added, in Unix milliseconds by the database's clock.
	At                                                           int64
	Actor, Role, Remote, Bridge, Action, Target, Detail, Outcome string
	OutcomeCode                                                  reasoncode.Code
	DryRun, NoWait                                               bool
	RolloutID                                                    string
}

// AddAuditEntry appends an entry to the audit log. The database assigns its ID and time.
func (s *Store) AddAuditEntry(ctx context.Context, a AuditEntry) error {
	return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error { return s.addAuditEntry(ctx, tx, a) })
}

func (s *Store) addAuditEntry(ctx context.Context, tx *sql.Tx, a AuditEntry) error {
	_, err := s.insertInOrder(ctx, tx, "fairlead_audit",
		`INSERT INTO fairlead_audit (at, actor, role, remote, bridge, action, target, detail, outcome, outcome_code, dry_run,
 no_wait, rollout_id) VALUES (`+nowExpression+`, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		a.Actor, a.Role, a.Remote, a.Bridge, a.Action, a.Target, a.Detail, a.Outcome, string(a.OutcomeCode), a.DryRun,
		a.NoWait, a.RolloutID)
	if err != nil {
		return fmt.Errorf("cannot store audit entry: %w", err)
	}
	return nil
}

// AuditFilter selects audit log entries.
type AuditFilter struct {
	// BeforeID selects entries with a smaller ID. Zero starts at the newest entry.
	BeforeID uint64
	// Target selects entries that have this target. Empty matches any target.
	Target string
	// MaxAge excludes older entries. Zero means no limit.
	MaxAge time.Duration
	Limit  int
	Search AuditSearch
}

// AuditEntries lists the audit log entries that match f, newest first. The query uses the primary key, or the index
// at_idx if MaxAge is set.
func (s *Store) AuditEntries(ctx context.Context, f AuditFilter) ([]AuditEntry, error) {
	conditions, args := f.Search.conditions(s.isPostgres())
	if f.BeforeID != 0 {
		conditions, args = conditions+" AND id < ?", append(args, f.BeforeID)
	}
	if f.Target != "" {
		conditions += s.pick(" AND FIND_IN_SET(?, target)", " AND ? = ANY (string_to_array(target, ','))")
		args = append(args, f.Target)
	}
	if f.MaxAge > 0 {
		conditions, args = conditions+" AND at >= "+nowExpression+" - ?", append(args, f.MaxAge.Milliseconds())
	}
	rows, err := s.db.QueryContext(ctx, `SELECT id, at, actor, role, remote, bridge, action, target, detail, outcome,
 COALESCE(outcome_code, ''), COALESCE(dry_run, FALSE), COALESCE(no_wait, FALSE), COALESCE(rollout_id, '')
 FROM fairlead_audit WHERE `+conditions+` ORDER BY id DESC LIMIT ?`, append(args, f.Limit)...)
	if err != nil {
		return nil, fmt.Errorf("cannot list audit entries: %w", err)
	}
	return scanList(rows, func(a *AuditEntry) []any {
		return []any{&a.ID, &a.At, &a.Actor, &a.Role, &a.Remote, &a.Bridge, &a.Action, &a.Target, &a.Detail,
			&a.Outcome, &a.OutcomeCode, &a.DryRun, &a.NoWait, &a.RolloutID}
	})
}

// PruneAuditEntries deletes at most limit entries that are older than age milliseconds. The query uses the index
// at_idx.
func (s *Store) PruneAuditEntries(ctx context.Context, age int64, limit int) (deleted int64, err error) {
	result, err := s.db.ExecContext(ctx, `DELETE FROM fairlead_audit WHERE at < `+nowExpression+` - ? ORDER BY at LIMIT ?`, age,
		limit)
	if err != nil {
		return 0, fmt.Errorf("cannot delete old audit entries: %w", err)
	}
	return result.RowsAffected()
}
