package store

import (
	"context"
	"database/sql"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// keyOfTarget returns the key of the object in the display text of an operation or a rollout. That text has the form
// "[NAMESPACE/]KIND NAME[ and N more]" or "[NAMESPACE/]KIND -l SELECTOR". The name is empty for a selector.
func keyOfTarget(target string) string {
	var ref kube.Ref
	ref.Kind, ref.Name, _ = strings.Cut(target, " ")
	if ref.Name, _, _ = strings.Cut(ref.Name, " "); ref.Name == "-l" {
		ref.Name = ""
	}
	if namespace, kind, found := strings.Cut(ref.Kind, "/"); found {
		ref.Namespace = namespace
		ref.Kind = kind
	}
	return ref.Key()
}

// convertOperations adds the object keys that 0.4.0 did not store, and redacts the messages that 0.2.0 stored, which
// can quote Secrets. The query uses the index started_idx.
func (s *Store) convertOperations(ctx context.Context, before int64) error {
	for after := (OperationCursor{}); ; {
		batch, err := queryList(ctx, s, `SELECT id, started, verb, target, outcome, reason, secret_free, mutation,
 COALESCE(objects, '') FROM fairlead_operation FORCE INDEX (started_idx)
 WHERE started >= ? AND (started > ? OR id > ?) AND started < ? ORDER BY started, id LIMIT ?`,
			[]any{after.StartedAt, after.StartedAt, after.ID, before, maxConvertedRows}, func(o *Operation) []any {
				return []any{&o.ID, &o.Started, &o.Verb, &o.Target, &o.Outcome, &o.Reason, &o.SecretFree, &o.Mutation,
					&o.ObjectKeys}
			})
		if err != nil || len(batch) == 0 {
			return err
		}
		last := batch[len(batch)-1]
		after = OperationCursor{StartedAt: last.Started, ID: last.ID}

		isCurrent := func(o Operation) bool { return !lacksKeys(o) && o.redactedReason() == o.Reason }
		if err := s.convertOperationBatch(ctx, slices.DeleteFunc(batch, isCurrent)); err != nil {
			return err
		}
	}
}

func lacksKeys(o Operation) bool { return o.Mutation && o.ObjectKeys == "" }

func (s *Store) convertOperationBatch(ctx context.Context, batch []Operation) error {
	if len(batch) == 0 {
		return nil
	}
	return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
		for _, o := range batch {
			if lacksKeys(o) {
				o.ObjectKeys = keyOfTarget(o.Target) + "\n"
			}
			_, err := tx.ExecContext(ctx,
				`UPDATE fairlead_operation SET reason = ?, objects = ? WHERE id = ? AND outcome = ?`,
				o.redactedReason(), o.ObjectKeys, o.ID, o.Outcome)
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// convertAuditEntries adds the structured fields that 0.3.0 did not store. The query uses the index at_idx.
func (s *Store) convertAuditEntries(ctx context.Context, before int64) error {
	for from := int64(0); ; {
		batch, err := queryList(ctx, s, `SELECT id, at, action, detail, outcome FROM fairlead_audit
 WHERE at >= ? AND at < ? AND outcome_code IS NULL ORDER BY at LIMIT ?`, []any{from, before, maxConvertedRows},
			func(e *AuditEntry) []any { return []any{&e.ID, &e.At, &e.Action, &e.Detail, &e.Outcome} })
		if err != nil || len(batch) == 0 {
			return err
		}
		from = batch[len(batch)-1].At

		err = s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
			for _, e := range batch {
				e = withStructuredFields(e)
				_, err := tx.ExecContext(ctx,
					`UPDATE fairlead_audit SET outcome_code = ?, dry_run = ?, no_wait = ?, rollout_id = ? WHERE id = ?`,
					string(e.OutcomeCode), e.DryRun, e.NoWait, e.RolloutID, e.ID)
				if err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
}

// withStructuredFields returns an audit entry with the fields that its outcome and its detail describe.
func withStructuredFields(e AuditEntry) AuditEntry {
	switch {
	case e.Outcome == "ok":
		e.OutcomeCode = reasoncode.Succeeded
	case strings.HasPrefix(e.Outcome, "permission_denied"):
		e.OutcomeCode = reasoncode.PermissionDenied
	default:
		e.OutcomeCode = reasoncode.Failed
	}
	// The detail of other actions can be any text from a user.
	if !slices.Contains([]string{"dynamic.change", "dynamic.put", "group.rollback", "group.sync"}, e.Action) {
		return e
	}

	var detail string
	detail, e.NoWait = strings.CutPrefix(e.Detail, "noWait=true ")
	if rest, found := strings.CutPrefix(detail, "rollout="); found {
		e.RolloutID, _, _ = strings.Cut(rest, " ")
	}
	detail, _, _ = strings.Cut(detail, " allowPartial=")
	e.DryRun = strings.HasSuffix(detail, "dryRun=true")
	return e
}
