package store

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/fairlead/fairlead/internal/redact"
)

// Bridges up to 0.2.0 store API server messages that can quote Secrets. They can still do so after the schema
// migration, during a rolling upgrade or after a rollback. The store therefore redacts such rows on every read. The
// functions in this file scrub the rows, that is, they rewrite them in redacted form.

// maxScrubRows is how many rows one statement of a scrub reads or updates.
const maxScrubRows = 1000

// redactedReason returns o.Reason, redacted if the operation may have touched a Secret.
func (o *Operation) redactedReason() string {
	if o.SecretFree || !redact.MayHaveTouchedSecret(o.Verb, o.Target) {
		return o.Reason
	}
	return redact.HistoryReason(o.Outcome, o.Reason)
}

// ScrubOperations redacts the reasons in the operation history, and returns how many rows it changed.
//
// It saves its position after each batch, so the whole table is read only once. A later call starts at the saved
// position minus overlap. The overlap is necessary because rows are ordered by start time, but get their reason only
// when the operation ends.
func (s *Store) ScrubOperations(ctx context.Context, overlap time.Duration) (changed int, err error) {
	var after OperationCursor
	err = s.db.QueryRowContext(ctx, `SELECT COALESCE(MAX(started), 0) FROM fairlead_scrub`).Scan(&after.StartedAt)
	after.StartedAt -= overlap.Milliseconds()
	for more := true; more && err == nil; {
		var batch []Operation
		if batch, err = s.operationsToScrub(ctx, after); err != nil || len(batch) == 0 {
			break
		}
		last := batch[len(batch)-1]
		after, more = OperationCursor{StartedAt: last.Started, ID: last.ID}, len(batch) == maxScrubRows
		var n int
		n, err = s.scrubOperationBatch(ctx, batch)
		changed += n
		if err == nil {
			// Cap the saved position at the current time. Otherwise a row with a future start time would cause later
			// rows to be skipped.
			_, err = s.db.ExecContext(ctx, `INSERT INTO fairlead_scrub (id, started) VALUES (1, LEAST(?, `+nowExpression+`))
 ON DUPLICATE KEY UPDATE started = GREATEST(`+s.existingRow("fairlead_scrub")+`started, VALUES(started))`, after.StartedAt)
		}
	}
	if err != nil {
		return changed, fmt.Errorf("cannot scrub the operation history: %w", err)
	}
	return changed, nil
}

// operationsToScrub returns the next batch of operations after the cursor, with their reasons not yet redacted. The
// query uses the index started_idx.
func (s *Store) operationsToScrub(ctx context.Context, after OperationCursor) ([]Operation, error) {
	return queryList(ctx, s, `SELECT id, started, verb, target, outcome, reason, secret_free
 FROM fairlead_operation FORCE INDEX (started_idx) WHERE started >= ? AND (started > ? OR id > ?)
 ORDER BY started, id LIMIT ?`, []any{after.StartedAt, after.StartedAt, after.ID, maxScrubRows},
		func(o *Operation) []any {
			return []any{&o.ID, &o.Started, &o.Verb, &o.Target, &o.Outcome, &o.Reason, &o.SecretFree}
		})
}

// scrubOperationBatch stores the redacted reasons of a batch, by primary key. It runs one statement for each distinct
// pair of outcome and reason.
func (s *Store) scrubOperationBatch(ctx context.Context, batch []Operation) (changed int, err error) {
	type update struct{ outcome, reason string }
	setReason := statement{text: `UPDATE {table} SET reason = ? WHERE outcome = ? AND id IN ({list})`}
	updates := map[update][]any{}
	for _, o := range batch {
		if reason := o.redactedReason(); reason != o.Reason {
			key := update{o.Outcome, reason}
			updates[key] = append(updates[key], o.ID)
		}
	}
	for u, ids := range updates {
		n, err := execRowsAffected(ctx, s.db, setReason.render("fairlead_operation", "?", len(ids)),
			append([]any{u.reason, u.outcome}, ids...)...)
		if err != nil {
			return changed, err
		}
		changed += n
	}
	return changed, nil
}

// ScrubRollouts redacts the rollouts that an older bridge has owned, and returns how many rows it changed. It uses the
// primary key. Owner, state and version are unchanged, so a running rollout can still be resumed.
func (s *Store) ScrubRollouts(ctx context.Context) (changed int, err error) {
	const maxRollouts = 100 // Use small batches, because a plan lists every member of its group.
	for after := ""; ; {
		batch, err := queryList(ctx, s, `SELECT id, verb, target, plan FROM fairlead_group_change
 WHERE id > ? AND redacted_by <> owner ORDER BY id LIMIT ?`, []any{after, maxRollouts}, func(c *Rollout) []any {
			return []any{&c.ID, &c.Verb, &c.Target, &c.Plan}
		})
		for i := 0; i < len(batch) && err == nil; i++ {
			var n int
			n, err = s.scrubRollout(ctx, batch[i])
			changed, after = changed+n, batch[i].ID
		}
		if err != nil {
			return changed, fmt.Errorf("cannot scrub the group journal: %w", err)
		}
		if len(batch) < maxRollouts {
			return changed, nil
		}
	}
}

// scrubRollout redacts the plan and the member results of one rollout. It updates only values that are unchanged since
// they were read, because the rollout's owner may still be writing.
func (s *Store) scrubRollout(ctx context.Context, c Rollout) (changed int, err error) {
	if !redact.MayHaveTouchedSecret(c.Verb, c.Target) {
		return 0, nil
	}
	if plan := redactPlan(c.Plan); plan != c.Plan {
		changed, err = execRowsAffected(ctx, s.db, `UPDATE fairlead_group_change SET plan = ? WHERE id = ? AND plan = ?`,
			plan, c.ID, c.Plan)
		if err != nil {
			return 0, err
		}
	}
	results, err := queryList(ctx, s, `SELECT account, problem FROM fairlead_group_part WHERE id = ? AND problem <> ''`, []any{c.ID},
		func(p *LegacyMemberResult) []any {
			return []any{&p.Account, &p.ErrorMessage}
		})
	for i := 0; i < len(results) && err == nil; i++ {
		if problem := redact.MemberError(results[i].ErrorMessage); problem != results[i].ErrorMessage {
			var n int
			n, err = execRowsAffected(ctx, s.db,
				`UPDATE fairlead_group_part SET problem = ? WHERE id = ? AND account = ? AND problem = ?`,
				problem, c.ID, results[i].Account, results[i].ErrorMessage)
			changed += n
		}
	}
	return changed, err
}

// redactPlan redacts the JSON field "said", which is the only field of a rollout's plan that quotes API server
// messages. If the plan is not valid JSON, it returns the text "invalid". An empty result would make a resumed rollout
// start over.
func redactPlan(plan string) string {
	var fields map[string]any
	if json.Unmarshal([]byte(plan), &fields) != nil {
		return "invalid"
	}
	message, _ := fields["said"].(string)
	if redact.RolloutError(message) == message {
		return plan
	}
	fields["said"] = redact.RolloutError(message)
	redacted, _ := json.Marshal(fields) // Values that were decoded from JSON can always be encoded.
	return string(redacted)
}
