package store

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fairlead/fairlead/internal/redact"
	"github.com/fairlead/fairlead/internal/truncate"
)

// Operation is a row of fairlead_operation. The field names are JSON keys in support bundles.
type Operation struct {
	ID       string
	Account  string
	Verb     string
	Target   string
	Mutation bool
	User     string
	// Execution is the value of Orca's execution header, which usually has the form "execution:stage:task".
	Execution string
	// Application is the Spinnaker application that requested the operation. Group is the group through which the
	// operation reached Account. Both can be empty.
	Application, Group string
	Bridge             string
	// Agent identifies the agent process. AgentName is the agent's name, and can be empty.
	Agent, AgentName string
	// Age is how long ago the operation started, at the time that it is stored. The database subtracts Age from its own
	// clock to compute Started, the start time in Unix milliseconds.
	Age     time.Duration
	Started int64
	// These durations are measured from the start of the operation, and are negative if unknown. Waited ends when the
	// operation was sent to an agent. Begun ends when the agent started it, and Ended when the agent finished it.
	// Duration ends when the caller received the response.
	Waited, Begun, Ended, Duration time.Duration
	// Server is the time spent in the API server.
	Server  time.Duration
	Outcome string
	Reason  string
	// ObjectKeys has the key of each object of a mutation, one per line. An empty kind, namespace or name is unknown.
	// Unlike Target, which is for display, it is used for decisions.
	ObjectKeys string `json:"-"`
	// Digest is the SHA-256 of a change's manifests or command, or nil if unknown.
	Digest []byte
	// SecretFree is true if the operation is known not to touch a Secret. If it is false, Reason may quote Secret data
	// and is redacted when the row is read.
	SecretFree bool
}

// redactedReason returns o.Reason, redacted if the operation may have touched a Secret.
func (o *Operation) redactedReason() string {
	if o.SecretFree || !redact.MayHaveTouchedSecret(o.Verb, o.Target) {
		return o.Reason
	}
	return redact.HistoryReason(o.Outcome, o.Reason)
}

// HasSucceeded reports whether the operation is known to have succeeded.
func (o Operation) HasSucceeded() bool { return o.Outcome == "succeeded" }

// MayHaveEffect reports whether a mutation may have changed an object. One that failed has still changed its other
// objects.
func (o Operation) MayHaveEffect() bool {
	return !slices.Contains([]string{"absent", "refused", "not_started"}, o.Outcome) &&
		(o.Outcome != "failed" || strings.Count(o.ObjectKeys, "\n") > 1)
}

// maxExecutionHeaderLength is the size of the "execution" columns, in characters.
const maxExecutionHeaderLength = 64

// TruncateExecutionHeader returns the value of Orca's execution header as it is stored. Use it to compare a header with
// a
// stored value, because the header of an execution with a custom ID can be longer than the column.
func TruncateExecutionHeader(execution string) string {
	return truncate.Text(execution, maxExecutionHeaderLength)
}

// PutOperations stores operations. For an existing operation it updates the agent, timings and outcome, and keeps the
// start time.
func (s *Store) PutOperations(ctx context.Context, list []Operation) error {
	list = upsertable(s, list, func(o Operation) []string { return []string{o.ID} })
	for len(list) > 0 {
		n := min(len(list), maxStatementRows)
		args := make([]any, 0, 23*n)
		for _, o := range list[:n] {
			args = append(args, o.ID, truncate.Text(o.Account, 255), truncate.Text(o.Verb, 32), truncate.Text(o.Target,
				512), o.Mutation,
				truncate.Text(o.User, 255), TruncateExecutionHeader(o.Execution), truncate.Text(o.Bridge, 190),
				truncate.Text(o.Agent, 255), o.Age.Milliseconds(), toMilliseconds(o.Waited), toMilliseconds(o.Begun),
				toMilliseconds(o.Ended), toMilliseconds(o.Duration),
				o.Server.Milliseconds(), truncate.Text(o.Outcome, 32), truncate.Message(o.Reason, 1024), o.Digest,
				o.SecretFree, truncate.Text(o.AgentName, 255), truncate.Text(o.Application, 255),
				truncate.Text(o.Group, 255), truncate.Text(o.ObjectKeys, 65535))
		}
		if _, err := s.db.ExecContext(ctx, statement{text: `INSERT INTO {table}
 (id, account, verb, target, mutation, user, execution, bridge, agent, started, waited_ms, begun_ms, ended_ms, duration_ms, server_ms, outcome, reason, digest,
 secret_free, agent_name, application, grp, objects) VALUES {list}
 ON DUPLICATE KEY UPDATE agent = VALUES(agent), waited_ms = VALUES(waited_ms), begun_ms = VALUES(begun_ms), ended_ms = VALUES(ended_ms),
 duration_ms = VALUES(duration_ms), server_ms = VALUES(server_ms), outcome = VALUES(outcome), reason = VALUES(reason),
 secret_free = VALUES(secret_free), agent_name = VALUES(agent_name), objects = VALUES(objects)`}.
			render("fairlead_operation", "(?,?,?,?,?,?,?,?,?,"+nowExpression+"-?,?,?,?,?,?,?,?,?,?,?,?,?,?)", n),
			args...); err != nil {
			return fmt.Errorf("cannot store operations: %w", err)
		}
		list = list[n:]
	}
	return nil
}

func toMilliseconds(d time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return d.Milliseconds()
}

func fromMilliseconds(ms int64) time.Duration {
	if ms < 0 {
		return -1
	}
	return time.Duration(ms) * time.Millisecond
}

// OperationFilter selects operations. Empty fields match all operations.
type OperationFilter struct {
	ID, Account, Verb, Outcome, User, Group string
	// Execution matches the complete stored value, and also its leading parts: "execution" and "execution:stage".
	Execution string
	// Application matches the operations that the application requested, and the operations on a resource that is
	// named APPLICATION or APPLICATION-*.
	Application   string
	MutationsOnly bool
	Accounts      *AccountSet
	// MaxAge excludes operations that started longer ago.
	MaxAge        time.Duration
	Limit, Offset int
}

// whereClause returns the filter's WHERE clause with its index hint, and the arguments. If after is set, only later
// operations match. The query uses started_idx, account_started_idx, execution_idx or the primary key.
func (f OperationFilter) whereClause(after OperationCursor) (string, []any) {
	var indexHint string
	var conditions []string
	var args []any
	for _, c := range []struct{ column, value string }{{"id", f.ID}, {"account", f.Account}, {"verb", f.Verb},
		{"outcome", f.Outcome}, {"grp", f.Group}} {
		if c.value != "" {
			conditions, args = append(conditions, c.column+" = ?"), append(args, c.value)
		}
	}
	if f.Accounts != nil {
		condition, values := f.Accounts.condition("account")
		conditions, args = append(conditions, condition), append(args, values...)
	}
	if f.User != "" {
		// The user of an identity provider is recorded as "subject SUBJECT (ADDRESS)". Either part selects the user. An
		// unverified name is in quotes, so it never matches.
		pattern := "subject % (" + strings.TrimSuffix(likePrefix(f.User), "%") + ")"
		if strings.HasPrefix(f.User, "subject ") {
			pattern = likePrefix(f.User + " ")
		}
		conditions, args = append(conditions, "(user = ? OR user LIKE ?)"), append(args, f.User, pattern)
	}
	if f.Execution != "" {
		conditions = append(conditions, "(execution = ? OR execution LIKE ?)")
		args = append(args, TruncateExecutionHeader(f.Execution), likePrefix(f.Execution+":"))
		if f.ID == "" {
			// Without the hint, the optimizer can avoid the sort by scanning started_idx, which reads the whole history
			// to find an old execution.
			indexHint = " FORCE INDEX (execution_idx)"
		}
	}
	if f.Application != "" {
		name := "% " + strings.TrimSuffix(likePrefix(f.Application), "%")
		conditions = append(conditions, "(application = ? OR target LIKE ? OR target LIKE ?)")
		args = append(args, f.Application, name, name+"-%")
	}
	if f.MutationsOnly {
		conditions = append(conditions, "mutation")
	}
	if f.MaxAge > 0 {
		conditions, args = append(conditions, "started >= "+nowExpression+" - ?"), append(args, f.MaxAge.Milliseconds())
	}
	if after.ID != "" {
		conditions = append(conditions, "started >= ? AND (started > ? OR id > ?)")
		args = append(args, after.StartedAt, after.StartedAt, after.ID)
	}
	if len(conditions) == 0 {
		return "", nil
	}
	return indexHint + " WHERE " + strings.Join(conditions, " AND "), args
}

// Operations lists operations, newest first.
func (s *Store) Operations(ctx context.Context, f OperationFilter) ([]Operation, error) {
	where, args := f.whereClause(OperationCursor{})
	return s.queryOperations(ctx, where+` ORDER BY started DESC, id DESC LIMIT ? OFFSET ?`, append(args, f.Limit, f.Offset))
}

// OperationCursor is a position in the operation history.
type OperationCursor struct {
	StartedAt int64
	ID        string
}

// MutatingOperations lists the mutating operations that match f, oldest first. If after is set, the list starts after
// that position, and f.MaxAge is ignored. The cursor replaces f.Offset, which is always ignored.
func (s *Store) MutatingOperations(ctx context.Context, f OperationFilter, after OperationCursor) ([]Operation, error) {
	f.MutationsOnly = true
	if after.ID != "" {
		f.MaxAge = 0
	}
	where, args := f.whereClause(after)
	return s.queryOperations(ctx, where+` ORDER BY started, id LIMIT ?`, append(args, f.Limit))
}

// queryOperations returns the operations that match condition.
func (s *Store) queryOperations(ctx context.Context, condition string, args []any) ([]Operation, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT id, account, verb, target, mutation, user, execution, bridge, agent, started, waited_ms, begun_ms, ended_ms, duration_ms, server_ms, outcome, reason, digest,
 secret_free, agent_name, application, grp, COALESCE(objects, '') FROM fairlead_operation`+condition, args...)
	if err != nil {
		return nil, fmt.Errorf("cannot list operations: %w", err)
	}
	defer rows.Close()
	var list []Operation
	for rows.Next() {
		var o Operation
		var waited, begun, ended, duration, server int64
		if err := rows.Scan(&o.ID, &o.Account, &o.Verb, &o.Target, &o.Mutation, &o.User, &o.Execution, &o.Bridge,
			&o.Agent, &o.Started, &waited, &begun, &ended, &duration, &server, &o.Outcome, &o.Reason, &o.Digest,
			&o.SecretFree, &o.AgentName, &o.Application, &o.Group, &o.ObjectKeys); err != nil {
			return nil, err
		}
		o.Reason = o.redactedReason()
		o.Waited, o.Begun, o.Ended, o.Duration, o.Server = fromMilliseconds(waited), fromMilliseconds(begun),
			fromMilliseconds(ended), fromMilliseconds(duration), fromMilliseconds(server)
		list = append(list, o)
	}
	return list, rows.Err()
}

// OperationsPerMinute counts the operations that all bridges received in one minute.
type OperationsPerMinute struct {
	// StartTime is the start of the minute, in Unix milliseconds.
	StartTime  int64
	TotalCount uint64
	// FailedCount counts the operations that did not succeed. It excludes operations that are still running, were
	// canceled,
	// or were rejected because their account was frozen.
	FailedCount uint64
}

// CountOperationsPerMinute returns per-minute operation counts within window, oldest first. It omits minutes without
// operations, and uses started_idx.
func (s *Store) CountOperationsPerMinute(ctx context.Context, window time.Duration,
	accounts *AccountSet) ([]OperationsPerMinute, error) {
	condition, args := accounts.condition("account")
	var list []OperationsPerMinute
	err := s.eachRow(ctx, `SELECT started DIV 60000 AS minute, COUNT(*), COUNT(CASE WHEN outcome NOT IN ('succeeded', 'running', 'cancelled', 'caller gone', 'refused') THEN 1 END)
 FROM fairlead_operation WHERE `+condition+` AND started >= `+nowExpression+` - ? GROUP BY minute ORDER BY minute`, append(args, window.Milliseconds()),
		func(rows *sql.Rows) error {
			var m OperationsPerMinute
			err := rows.Scan(&m.StartTime, &m.TotalCount, &m.FailedCount)
			m.StartTime *= time.Minute.Milliseconds()
			list = append(list, m)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("cannot count operations: %w", err)
	}
	return list, nil
}

// PruneOperations deletes up to limit operations that are older than age, and returns how many it deleted.
func (s *Store) PruneOperations(ctx context.Context, age time.Duration, limit int) (int, error) {
	n, err := execRowsAffected(ctx, s.db, `DELETE FROM fairlead_operation WHERE started < `+nowExpression+
		` - ? ORDER BY started LIMIT ?`, age.Milliseconds(), limit)
	if err != nil {
		return 0, fmt.Errorf("cannot delete old operations: %w", err)
	}
	return n, nil
}

// OperationMode is a row of fairlead_mode. It overrides how operations are distributed among agents, for the accounts
// that match Pattern.
type OperationMode struct {
	Pattern, Mode string
	// SetAt is when the mode was set, in Unix milliseconds.
	SetAt int64
}

// OperationModes lists the account patterns that override the default mode for assigning operations to agents.
func (s *Store) OperationModes(ctx context.Context) ([]OperationMode, error) {
	rows, err := s.db.QueryContext(ctx, `SELECT pattern, mode, since FROM fairlead_mode ORDER BY pattern`)
	if err != nil {
		return nil, fmt.Errorf("cannot list operation modes: %w", err)
	}
	return scanList(rows, func(m *OperationMode) []any {
		return []any{&m.Pattern, &m.Mode, &m.SetAt}
	})
}

// SetOperationMode sets the mode of an account pattern. An empty mode deletes the override.
func (s *Store) SetOperationMode(ctx context.Context, pattern, mode string) error {
	var err error
	if mode == "" {
		_, err = s.execDecision(ctx, `DELETE FROM fairlead_mode WHERE pattern = ?`, pattern)
	} else {
		existing := s.existingRow("fairlead_mode")
		_, err = s.execDecision(ctx, `INSERT INTO fairlead_mode (pattern, mode, since) VALUES (?, ?, `+nowExpression+`)
 ON DUPLICATE KEY UPDATE since = IF(`+existing+`mode = VALUES(mode), `+existing+`since, VALUES(since)), mode = VALUES(mode)`, pattern, mode)
	}
	if err != nil {
		return fmt.Errorf("cannot set operation mode: %w", err)
	}
	return nil
}
