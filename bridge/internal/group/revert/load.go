package revert

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file loads the previous states that a rollback reverts.

// loadPreviousStates verifies that the previous states are available and that a team may revert them, and claims the
// objects to revert. It keeps no member's state, because all states together may not fit in memory.
func (r *rollbackRun) loadPreviousStates(ctx context.Context) error {
	if r.existing != nil && r.existing.Summary.Rollback.PredatesRestore() {
		return rejectRollback(r.target, rollback.RestoreAdvice)
	}
	// The group's row is deleted first, so its presence proves that no row of a member has expired.
	found, err := r.Journal.Previous.Load(ctx, r.target.Row.ID, "", &r.previousDesired)
	unavailable := ""
	switch {
	case errors.Is(err, journal.ErrStateUnreadable):
		unavailable = err.Error()
	case err != nil:
		return err
	case !found:
		unavailable = "its previous state has expired or was never stored; deploy the previous version instead"
	}
	if unavailable != "" && r.isManual {
		return rejectRollback(r.target, unavailable)
	}
	var missing, denied []rollout.Member
	r.forEachPendingMember(func(m *rollback.MemberResult) {
		changes, reason, loadErr := r.loadChanges(ctx, m.Name)
		denial := r.teamDenial(ctx, m.Name, changes)
		r.mu.Lock()
		defer r.mu.Unlock()
		if denial != "" {
			denied = append(denied, rollout.Member{Name: m.Name, Problem: rollout.Problem{Reason: denial}})
		}
		if err = cmp.Or(err, loadErr); cmp.Or(unavailable, reason) != "" {
			m.State, m.Reason = rollback.MemberNotRestored, cmp.Or(unavailable, reason)
			m.LacksPreviousState, m.ReasonCode = true, reasoncode.PreviousStateMissing
			missing = append(missing, rollout.Member{Name: m.Name,
				Problem: rollout.Problem{Reason: m.Reason, Summary: m.Reason}})
		}
		for _, c := range changes {
			if !c.IsAlwaysKept() && !c.Intent.IsTrafficPatch {
				r.detail.ClaimedObjects[c.Ref.Key()], r.detail.ClaimedObjects[c.PlanKey] = "", ""
			}
		}
	})
	if err != nil && !errors.Is(err, journal.ErrStateUnreadable) {
		return err
	}
	byName := func(a, b rollout.Member) int { return cmp.Compare(a.Name, b.Name) }
	if len(denied) > 0 {
		first := slices.MinFunc(denied, byName)
		return rejectRollback(r.target, first.Name+": "+first.Reason+"; ask an operator to roll it back")
	}
	if len(missing) > 0 && r.isManual && !r.AllowPartial {
		slices.SortFunc(missing, byName)
		reason := rollout.SummarizeReasons(missing)[0] + "; " + r.report.MissingStateAdvice()
		if r.report.HasRestorableMembers() {
			reason += ", and add --allow-partial to roll back the other clusters"
		}
		return rejectRollback(r.target, reason)
	}
	return nil
}

// teamDenial returns why the team that requests the rollback may not undo the changes in a member, or "". A rollback
// withdraws the release from the whole group, so one denied object denies the request.
func (r *rollbackRun) teamDenial(ctx context.Context, member string, changes []rollback.Change) string {
	if !r.isManual || !r.detail.Caller.IsTeam {
		return ""
	}
	if _, found := r.Directory.Accounts.Find(ctx, member); !found {
		return "" // The rollback reports the missing member, as it does for an operator.
	}
	if err := r.validateScope(ctx, member, changes...); err != nil {
		return err.Error()
	}
	return ""
}

// loadChanges returns the objects that the rollout changed in a member, or the reason why they are not known.
func (r *rollbackRun) loadChanges(ctx context.Context, member string) (_ []rollback.Change, reason string, err error) {
	// With autoRollback, a member without a state was not changed. An earlier attempt may have had another setting.
	detail := r.target.Detail.Members[member]
	needsState := !r.target.Detail.AutoRollback || detail != nil && detail.AppliedByEarlierAttempt
	var entries []rollback.Entry
	var outcomes []rollback.Outcome
	switch found, err := r.Journal.Previous.Load(ctx, r.target.ChangedBy(member), member, &entries, &outcomes); {
	case errors.Is(err, journal.ErrStateUnreadable):
		return nil, err.Error(), nil
	case err != nil:
		return nil, "", err
	case !found && needsState:
		return nil, "the previous state was not stored", nil
	}
	start := time.UnixMilli(r.target.Row.StartedAt)
	period := rollback.Period{Start: start, End: start.Add(r.target.Row.Age - r.target.Row.HeartbeatAge)}
	return rollback.Changes(entries, outcomes, period), "", nil
}
