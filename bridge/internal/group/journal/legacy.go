package journal

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/fairlead/fairlead/bridge/internal/base/legacy"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// convertLegacyRecord fills in the state of a rollout that release 0.2.0 stored as a list of waves and one result row
// for each member.
func (j *Journal) convertLegacyRecord(ctx context.Context, r *Record) error {
	parts, err := j.LegacyMemberResults(ctx, r.Row.ID)
	if err != nil {
		return err
	}
	problems := map[string]string{}
	for _, part := range parts {
		problems[part.Account] = part.ErrorMessage
	}
	r.State = rollout.State{StartedWaveCount: r.Row.StartedWaveCount, Outcome: rollout.Outcome(r.Row.State)}
	if r.IsUnfinished() {
		r.State.Outcome = rollout.Running
	}
	r.Detail.Members = map[string]*history.MemberDetail{}
	for i, wave := range r.Summary.Waves {
		for _, name := range wave {
			m := rollout.Member{Name: name, Wave: i + 1, Phase: rollout.Applied, Changed: true}
			switch problem, ended := problems[name]; {
			case m.Wave > r.Row.StartedWaveCount:
				m.Phase, m.Changed = rollout.Pending, false
			case !ended:
				m.Phase = rollout.Applying
			case problem != "":
				m.Phase, m.Reason = rollout.Failed, problem
			case m.Wave == r.Row.StartedWaveCount && r.IsUnfinished():
				m.Phase = rollout.Progressing
			}
			r.State.Members = append(r.State.Members, m)
			if m.Changed {
				r.Detail.Members[name] = &history.MemberDetail{
					AgentProcessIDs: r.Summary.AgentProcessIDs[name], StartedAt: time.Now().Add(-r.Row.Age),
				}
			}
		}
	}
	return nil
}

// maxLegacyRollouts limits the rollouts of release 0.2.0 that are searched, of all objects with the same name.
const maxLegacyRollouts = 1000

// visitLegacyRollouts visits the rollouts of release 0.2.0 that may include the objects. They have no write set, but
// each ran one command.
func (j *Journal) visitLegacyRollouts(ctx context.Context, objects []history.Object,
	visit func(*history.Event) bool) error {
	names, keys := sets.New[string](), sets.New[string]()
	for _, o := range objects {
		names.Insert(o.Name)
		keys.Insert(o.LookupKeys()...)
	}
	ctx, cancel := context.WithTimeout(ctx, QueryTimeout)
	defer cancel()
	rows, err := j.LegacyRollouts(ctx, sets.List(names), maxLegacyRollouts)
	counts := map[string]int{}
	for _, row := range rows {
		key := KeysOf("", row.Target)
		if counts[key]++; counts[key] > maxHistoryRollouts || !keys.Has(key) {
			continue
		}
		if r, err := j.DecodeRecord(ctx, row); err != nil || !visit(r.Event(nil)) {
			return err
		}
	}
	return err
}

// StopRequest returns a stored stop request, or the zero Problem if there is none.
func StopRequest(code reasoncode.Code, reason string) rollout.Problem {
	if reason == "" {
		return rollout.Problem{}
	}
	return rollout.Problem{ReasonCode: legacy.RolloutCode(code, reason), Reason: reason}
}

// completeReasonCodes adds the codes that decisions need to a running rollout of an older bridge.
func (r *Record) completeReasonCodes() {
	if !r.IsUnfinished() {
		return
	}
	r.State.ReasonCode = legacy.RolloutCode(r.State.ReasonCode, r.State.Reason)
	for i, m := range r.State.Members {
		r.State.Members[i].ReasonCode = legacy.MemberCode(m.ReasonCode, m.Reason)
	}
}
