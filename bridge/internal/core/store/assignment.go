package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
)

// AssignmentResult is a row of fairlead_answer: an agent's response to the assignment of a dynamic account. Problem is
// why the agent does not serve the account, or empty if the agent has recovered and serves it.
type AssignmentResult struct {
	Account, SessionID string
	Revision           uint64
	Attempt            int
	ErrorMessage       string
	ErrorCode          reasoncode.Code
}

// PutAssignmentResults stores the latest assignment results, replacing earlier ones.
func (s *Store) PutAssignmentResults(ctx context.Context, list []AssignmentResult) error {
	list = upsertable(s, list, func(r AssignmentResult) []string { return []string{r.Account, r.SessionID} })
	for part := range slices.Chunk(list, maxStatementRows) {
		var args []any
		var names []string
		for _, r := range part {
			names = append(names, r.Account)
			args = append(args, r.Account, r.SessionID, r.Revision, r.Attempt, r.ErrorMessage,
				encodeReasonCode(r.ErrorCode, r.ErrorMessage))
		}
		if _, err := s.execLogged(ctx, DynamicChanges, names,
			s.pick("REPLACE", "INSERT")+` INTO fairlead_answer (account, session, revision, attempt, problem, problem_code, at) VALUES `+
				strings.Repeat(`, (?, ?, ?, ?, ?, ?, `+nowExpression+`)`, len(part))[2:]+
				s.pick("", ` ON CONFLICT (account, session) DO UPDATE SET revision = excluded.revision,
 attempt = excluded.attempt, problem = excluded.problem, problem_code = excluded.problem_code, at = excluded.at`), args...); err != nil {
			return fmt.Errorf("cannot store agent responses: %w", err)
		}
	}
	return nil
}

// AssignmentResults lists the results that were stored at or after since, oldest first. since is in Unix milliseconds.
// The query uses the index at_idx.
func (s *Store) AssignmentResults(ctx context.Context, since int64) ([]AssignmentResult, error) {
	var list []AssignmentResult
	err := s.eachRow(ctx,
		`SELECT account, session, revision, attempt, problem, problem_code FROM fairlead_answer WHERE at >= ? ORDER BY at`,
		[]any{max(0, since)}, func(rows *sql.Rows) error {
			var r AssignmentResult
			var code sql.NullString
			err := rows.Scan(&r.Account, &r.SessionID, &r.Revision, &r.Attempt, &r.ErrorMessage, &code)
			r.ErrorCode = decodeReasonCode(code, r.ErrorMessage)
			list = append(list, r)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot list agent responses: %w", err)
	}
	return list, nil
}
