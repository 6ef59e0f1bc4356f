package store

import (
	"context"
	"database/sql"
	"fmt"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/truncate"
)

// managerActorPrefix starts the actor column of a freeze that a manager role has set.
const managerActorPrefix = "manager/"

// Freeze is a row of fairlead_freeze: a temporary block on changes to the accounts that match Pattern.
type Freeze struct {
	Pattern, Reason, Actor string
	// IsSetByManager is false if the freeze counts as an operator's.
	IsSetByManager bool
	// ExpiresAt is when the freeze expires, and CreatedAt is when it was set. Both are in Unix milliseconds.
	ExpiresAt, CreatedAt int64
	// TimeRemaining is the time until the freeze expires, by the database's clock.
	TimeRemaining time.Duration
}

// Freezes lists the active freezes, sorted by pattern.
func (s *Store) Freezes(ctx context.Context) ([]Freeze, error) {
	var list []Freeze
	err := s.eachRow(ctx, `SELECT pattern, reason, actor, until, since, until - `+nowExpression+` FROM fairlead_freeze
 WHERE until > `+nowExpression+` ORDER BY pattern`, nil, func(rows *sql.Rows) error {
		var f Freeze
		var remaining int64
		err := rows.Scan(&f.Pattern, &f.Reason, &f.Actor, &f.ExpiresAt, &f.CreatedAt, &remaining)
		f.Actor, f.IsSetByManager = strings.CutPrefix(f.Actor, managerActorPrefix)
		f.TimeRemaining = time.Duration(remaining) * time.Millisecond
		list = append(list, f)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot list freezes: %w", err)
	}
	return list, nil
}

// PutFreezes stores freezes atomically, replacing any with the same pattern. It also deletes expired freezes.
func (s *Store) PutFreezes(ctx context.Context, list []Freeze) error {
	if _, err := s.db.ExecContext(ctx, `DELETE FROM fairlead_freeze WHERE until <= `+nowExpression); err != nil {
		return fmt.Errorf("cannot freeze accounts: %w", err)
	}
	list = upsertable(s, list, func(f Freeze) []string { return []string{f.Pattern} })
	args := make([]any, 0, 4*len(list))
	for _, f := range list {
		if f.IsSetByManager {
			f.Actor = managerActorPrefix + f.Actor
		}
		args = append(args, f.Pattern, f.ExpiresAt, f.Reason, truncate.Text(f.Actor, 255))
	}
	_, err := s.execDecision(ctx, `INSERT INTO fairlead_freeze (pattern, until, reason, actor, since) VALUES `+
		strings.Repeat(`, (?, ?, ?, ?, `+nowExpression+`)`, len(list))[2:]+
		` ON DUPLICATE KEY UPDATE until = VALUES(until), reason = VALUES(reason), actor = VALUES(actor), since = VALUES(since)`,
		args...)
	if err != nil {
		return fmt.Errorf("cannot freeze accounts: %w", err)
	}
	return nil
}

// DeleteFreezes deletes the freezes that have these patterns.
func (s *Store) DeleteFreezes(ctx context.Context, patterns []string) error {
	_, err := s.execDecision(ctx, `DELETE FROM fairlead_freeze WHERE pattern IN (`+
		strings.Repeat(",?", len(patterns))[1:]+`)`, toArgs(patterns)...)
	if err != nil {
		return fmt.Errorf("cannot unfreeze accounts: %w", err)
	}
	return nil
}
