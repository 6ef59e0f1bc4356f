package store

import (
	"context"
	"database/sql"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/redact"
	"github.com/fairlead/fairlead/internal/clip"
)

// GroupChange is a row of fairlead_group_change.
type GroupChange struct {
	ID, Group, Verb, Target, User, Execution string
	// Bridge does it; Owner tells its process, and each takeover, apart.
	Bridge, Owner string
	State         string
	// Waves were begun, of those in Plan.
	Waves int
	Plan  string
	// Command and Printed are sealed.
	Command, Printed []byte
	// Age is how long ago it began, Silent how long ago its bridge wrote last, by the database's clock.
	Age, Silent time.Duration
}

// GroupPart is how a member's part of a change ended.
type GroupPart struct {
	Account string
	// Problem is empty for an account that has the change.
	Problem string
}

// BeginGroupChange stores a change that begins. Its owner must redact what it stores about Secrets.
func (s *Store) BeginGroupChange(ctx context.Context, c GroupChange) error {
	_, err := s.db.ExecContext(ctx, `INSERT INTO fairlead_group_change
 (id, grp, verb, target, user, execution, bridge, owner, state, waves, plan, command, version, began, seen,
 redacted_by)
 VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, 1, `+now+`, `+now+`, ?)`, c.ID, c.Group, clip.Text(c.Verb, 32),
		clip.Text(c.Target, 512), clip.Text(c.User, 255), clip.Text(c.Execution, 64), clip.Text(c.Bridge, 190), c.Owner,
		c.State, c.Waves, c.Plan, c.Command, c.Owner)
	if err != nil {
		return fmt.Errorf("store a change of group %s: %w", c.Group, err)
	}
	return nil
}

// SaveGroupChange stores how far a change came. It does nothing, and says so, once another process has taken it over.
func (s *Store) SaveGroupChange(ctx context.Context, c GroupChange) (mine bool, err error) {
	return s.updateGroupChange(ctx, `state = ?, waves = ?, plan = ?, printed = ? WHERE id = ? AND owner = ?`,
		c.State, c.Waves, c.Plan, c.Printed, c.ID, c.Owner)
}

// KeepGroupChange says that the owner of a change lives.
func (s *Store) KeepGroupChange(ctx context.Context, id, owner string) (mine bool, err error) {
	return s.updateGroupChange(ctx, `state = state WHERE id = ? AND owner = ?`, id, owner)
}

// TakeGroupChange gives an unfinished change to another owner, unless somebody else was faster. Older bridges change
// the owner without redacted_by, so the two columns differ forever once such a bridge has owned the change.
func (s *Store) TakeGroupChange(ctx context.Context, id, before, owner, bridge, state string) (mine bool, err error) {
	return s.updateGroupChange(ctx,
		`redacted_by = IF(redacted_by = ?, ?, ''), owner = ?, bridge = ?, state = ?
 WHERE id = ? AND owner = ? AND state IN ('running', 'interrupted')`,
		before, owner, owner, bridge, state, id, before)
}

func (s *Store) updateGroupChange(ctx context.Context, rest string, args ...any) (mine bool, err error) {
	result, err := s.db.ExecContext(ctx,
		`UPDATE fairlead_group_change SET version = version + 1, seen = `+now+`, `+rest, args...)
	if err != nil {
		return false, fmt.Errorf("store how far a change of a group came: %w", err)
	}
	n, err := result.RowsAffected()
	return n > 0, err
}

// PutGroupParts stores how parts of a change ended.
func (s *Store) PutGroupParts(ctx context.Context, id string, parts []GroupPart) error {
	for len(parts) > 0 {
		n := min(len(parts), statementRows)
		args := make([]any, 0, 3*n)
		for _, p := range parts[:n] {
			args = append(args, id, p.Account, clip.Text(p.Problem, 1024))
		}
		if _, err := s.db.ExecContext(ctx, statement{text: `INSERT INTO {table} (id, account, problem) VALUES {list}
 ON DUPLICATE KEY UPDATE problem = VALUES(problem)`}.sql("fairlead_group_part", "(?,?,?)", n), args...); err != nil {
			return fmt.Errorf("store parts of a change of a group: %w", err)
		}
		parts = parts[n:]
	}
	return nil
}

// GroupParts are how the parts of a change ended, as far as they have. Problems that an older bridge may have written
// about a Secret are redacted.
func (s *Store) GroupParts(ctx context.Context, id string) (parts []GroupPart, err error) {
	err = s.eachRow(ctx, `SELECT p.account, p.problem, c.verb, c.target, c.redacted_by = c.owner
 FROM fairlead_group_part p JOIN fairlead_group_change c ON c.id = p.id WHERE p.id = ?`, []any{id},
		func(rows *sql.Rows) error {
			var p GroupPart
			var verb, target string
			var redacted bool
			err := rows.Scan(&p.Account, &p.Problem, &verb, &target, &redacted)
			if !redacted && redact.MayHaveTouchedSecret(verb, target) {
				p.Problem = redact.StoredProblem(p.Problem)
			}
			parts = append(parts, p)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("read parts of a change of a group: %w", err)
	}
	return parts, nil
}

// FindGroupChange returns a change by its id; none: there is no such one.
func (s *Store) FindGroupChange(ctx context.Context, id string) ([]GroupChange, error) {
	return s.groupChanges(ctx, `WHERE id = ?`, id)
}

// LastGroupChange returns the change of a group that began last; none: there was none.
func (s *Store) LastGroupChange(ctx context.Context, group string) ([]GroupChange, error) {
	return s.groupChanges(ctx, `WHERE grp = ? ORDER BY began DESC, id LIMIT 1`, group)
}

// SilentGroupChanges are those that run, and whose bridge has said nothing for a time.
func (s *Store) SilentGroupChanges(ctx context.Context, silence time.Duration) ([]GroupChange, error) {
	return s.groupChanges(ctx, `WHERE state = 'running' AND seen < `+now+` - ?`, silence.Milliseconds())
}

func (s *Store) groupChanges(ctx context.Context, condition string, args ...any) (list []GroupChange, err error) {
	err = s.eachRow(ctx, `SELECT id, grp, verb, target, user, execution, bridge, owner, state, waves, plan, command, printed,
 redacted_by = owner,
 CAST(`+now+` AS SIGNED) - began, CAST(`+now+` AS SIGNED) - seen FROM fairlead_group_change `+condition, args,
		func(rows *sql.Rows) error {
			var c GroupChange
			var age, silent int64
			var redacted bool
			err := rows.Scan(&c.ID, &c.Group, &c.Verb, &c.Target, &c.User, &c.Execution, &c.Bridge, &c.Owner, &c.State,
				&c.Waves, &c.Plan, &c.Command, &c.Printed, &redacted, &age, &silent)
			if !redacted && redact.MayHaveTouchedSecret(c.Verb, c.Target) {
				c.Plan = redactPlan(c.Plan)
			}
			c.Age, c.Silent = time.Duration(age)*time.Millisecond, time.Duration(silent)*time.Millisecond
			list = append(list, c)
			return err
		})
	if err != nil {
		return nil, fmt.Errorf("read changes of groups: %w", err)
	}
	return list, nil
}

// ForgetGroupChanges deletes changes that began longer ago, at most limit. Their parts go first.
func (s *Store) ForgetGroupChanges(ctx context.Context, age time.Duration, limit int) error {
	old := []string{}
	err := s.eachRow(ctx, `SELECT id FROM fairlead_group_change WHERE began < `+now+` - ? LIMIT ?`,
		[]any{age.Milliseconds(), limit}, func(rows *sql.Rows) error {
			var id string
			err := rows.Scan(&id)
			old = append(old, id)
			return err
		})
	for _, id := range old {
		for _, table := range []string{"fairlead_group_part", "fairlead_group_change"} {
			if err == nil {
				_, err = s.db.ExecContext(ctx, `DELETE FROM `+table+` WHERE id = ?`, id)
			}
		}
	}
	if err != nil {
		return fmt.Errorf("forget changes of groups: %w", err)
	}
	return nil
}
