package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
)

// Answer is a row of fairlead_answer: why an agent does not serve a dynamic account that it was given; Problem "": it
// does after all.
type AssignmentResult struct {
	Account, Session string
	Revision         uint64
	Attempt          int
	Problem          string
}

// PutAnswers stores what agents said last of accounts.
func (s *Store) PutAssignmentResults(ctx context.Context, list []AssignmentResult) error {
	for part := range slices.Chunk(list, maxStatementRows) {
		var args []any
		for _, r := range part {
			args = append(args, r.Account, r.Session, r.Revision, r.Attempt, r.Problem)
		}
		if _, err := s.db.ExecContext(ctx,
			`REPLACE INTO fairlead_answer (account, session, revision, attempt, problem, at) VALUES `+
				strings.Repeat(`, (?, ?, ?, ?, ?, `+nowExpression+`)`, len(part))[2:], args...); err != nil {
			return fmt.Errorf("cannot store agent responses: %w", err)
		}
	}
	return nil
}

// Answers lists what agents said since a time in milliseconds since 1970 (at_idx), in that order.
func (s *Store) AssignmentResults(ctx context.Context, since int64) ([]AssignmentResult, error) {
	var list []AssignmentResult
	err := s.eachRow(ctx,
		`SELECT account, session, revision, attempt, problem FROM fairlead_answer WHERE at >= ? ORDER BY at`,
		[]any{max(0, since)}, func(rows *sql.Rows) error {
			var r AssignmentResult
			err := rows.Scan(&r.Account, &r.Session, &r.Revision, &r.Attempt, &r.Problem)
			list = append(list, r)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot list agent responses: %w", err)
	}
	return list, nil
}
