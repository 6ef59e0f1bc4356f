package store

import (
	"cmp"
	"context"
	"database/sql"
	"encoding/json"
	"strings"

	"github.com/fairlead/fairlead/internal/reasoncode"
	"github.com/fairlead/fairlead/internal/redact"
)

// oldRollout is a row of 0.4.0 or earlier. Those releases stored no target key.
type oldRollout struct {
	Rollout

	// mayQuoteSecret is true if a bridge of 0.2.0, which did not redact messages, wrote about a Secret.
	mayQuoteSecret bool
	// hasTargets is false for a row of 0.2.0, which has no rows in fairlead_group_target.
	hasTargets bool
}

// jsonObject is a part of a plan. It keeps the fields that the conversion does not know.
type jsonObject map[string]any

func (o jsonObject) text(key string) string {
	text, _ := o[key].(string)
	return text
}

func (o jsonObject) list(key string) []any {
	list, _ := o[key].([]any)
	return list
}

// convertRollouts converts the rollouts without a target key. Each update sets that key, so the loop ends.
func (s *Store) convertRollouts(ctx context.Context) error {
	const maxRollouts = 100 // A plan lists every member of its group.
	for {
		batch, err := queryList(ctx, s, `SELECT id, grp, verb, target, state, waves, plan, stop_reason,
 COALESCE(stop_code, ''), began, redacted_by <> owner, detail IS NOT NULL FROM fairlead_group_change
 WHERE target_key IS NULL LIMIT ?`, []any{maxRollouts}, func(r *oldRollout) []any {
			return []any{&r.ID, &r.Group, &r.Verb, &r.Target, &r.State, &r.StartedWaveCount, &r.Plan, &r.StopReason,
				&r.StopCode, &r.StartedAt, &r.mayQuoteSecret, &r.hasTargets}
		})
		if err != nil || len(batch) == 0 {
			return err
		}
		for _, r := range batch {
			r.mayQuoteSecret = r.mayQuoteSecret && redact.MayHaveTouchedSecret(r.Verb, r.Target)
			if err := s.convertRollout(ctx, r); err != nil {
				return err
			}
		}
	}
}

func (s *Store) convertRollout(ctx context.Context, r oldRollout) error {
	storedPlan := r.Plan
	if err := s.convertPlan(ctx, &r); err != nil {
		return err
	}
	key := keyOfTarget(r.Target)
	stopCode := cmp.Or(r.StopCode, codeOfMessage(r.StopReason, rolloutPatterns))

	return s.runTransactionWithRetry(ctx, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, `UPDATE fairlead_group_change
 SET plan = ?, state = ?, stop_code = ?, target_key = ?, redacted_by = owner WHERE id = ? AND plan = ?`,
			r.Plan, r.State, string(stopCode), key, r.ID, storedPlan)
		if err != nil || r.hasTargets || r.Verb == RollbackVerb {
			return err
		}
		_, err = tx.ExecContext(ctx,
			`INSERT INTO fairlead_group_target (object, id, began) VALUES (?, ?, ?) ON DUPLICATE KEY UPDATE id = id`,
			targetHash(key), r.ID, r.StartedAt)
		return err
	})
}

// convertPlan redacts the plan of a rollout, and adds its state or the reason codes of that state.
func (s *Store) convertPlan(ctx context.Context, r *oldRollout) error {
	var plan jsonObject
	decoder := json.NewDecoder(strings.NewReader(r.Plan))
	decoder.UseNumber()
	if decoder.Decode(&plan) != nil || plan == nil {
		if r.mayQuoteSecret {
			r.Plan = "invalid"
		}
		return nil // The journal reports an unreadable plan for that rollout alone.
	}
	if message := plan.text("said"); r.mayQuoteSecret && message != "" {
		plan["said"] = redact.RolloutError(message)
	}

	if state, hasState := plan["rollout"].(map[string]any); hasState {
		addReasonCodes(state, r.isUnfinished())
	} else if r.Verb != RollbackVerb {
		problems, err := s.readMemberProblems(ctx, r)
		if err != nil {
			return err
		}
		plan["rollout"] = r.stateOfWaves(plan, problems)
	}
	content, err := json.Marshal(plan)
	r.Plan = string(content)
	return err
}

func (r *oldRollout) isUnfinished() bool { return r.State == "running" || r.State == "interrupted" }

// addReasonCodes adds the codes on which decisions depend to a state of 0.3.0.
func addReasonCodes(state jsonObject, isUnfinished bool) {
	missingCode := func(o jsonObject, patterns []messagePattern) reasoncode.Code {
		if o.text("reasonCode") != "" {
			return ""
		}
		return codeOfMessage(o.text("reason"), patterns)
	}
	if code := missingCode(state, rolloutPatterns); code != "" && isUnfinished {
		state["reasonCode"] = code
	}
	for _, item := range state.list("members") {
		member, _ := item.(map[string]any)
		code := missingCode(member, memberPatterns)
		if code == "" {
			continue
		}
		if isUnfinished || code == reasoncode.FailedEarlier {
			member["reasonCode"] = code
		}
	}
}

// readMemberProblems returns the redacted results that 0.2.0 stored, by member. A result is empty for a success.
func (s *Store) readMemberProblems(ctx context.Context, r *oldRollout) (map[string]string, error) {
	problems := map[string]string{}
	err := s.eachRow(ctx, `SELECT account, problem FROM fairlead_group_part WHERE id = ?`, []any{r.ID},
		func(rows *sql.Rows) error {
			var account, problem string
			err := rows.Scan(&account, &problem)
			if r.mayQuoteSecret {
				problem = redact.MemberError(problem)
			}
			problems[account] = problem
			return err
		})
	return problems, err
}

// stateOfWaves returns the state of a rollout of 0.2.0, which stored only waves and results. It stops an unfinished
// rollout, because no supported plugin can resume one.
func (r *oldRollout) stateOfWaves(plan jsonObject, problems map[string]string) jsonObject {
	headline, _, _ := strings.Cut(strings.TrimPrefix(plan.text("said"), "group "+r.Group+": "), ":\n")
	state := jsonObject{"started": r.StartedWaveCount, "reason": headline}
	if r.isUnfinished() {
		r.State = "stopped"
		state["reason"] = "an upgrade of the bridges interrupted the rollout"
		state["reasonCode"] = reasoncode.Interrupted
		plan["said"] = "group " + r.Group + ": " + state.text("reason")
	}
	state["outcome"] = r.State

	var members []jsonObject
	for i, wave := range plan.list("waves") {
		names, _ := wave.([]any)
		for _, name := range names {
			member := jsonObject{"name": name, "wave": i + 1, "phase": "pending"}
			members = append(members, member)
			if i >= r.StartedWaveCount {
				continue
			}

			member["changed"] = true
			member["phase"] = "failed"
			switch problem, hasEnded := problems[member.text("name")]; {
			case !hasEnded:
				member["reason"] = "outcome unknown: the bridge stopped during the change"
				member["reasonCode"] = reasoncode.OutcomeUnknown
			case problem != "":
				member["reason"] = problem
			default:
				member["phase"] = "applied"
			}
		}
	}
	state["members"] = members
	return state
}
