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

// This file loads the previous states to which a rollback returns.

// loadPreviousStates verifies that the previous states are available and that a team may revert to them, and adds the
// objects to revert to the write set. It keeps no member's state, because all states together may not fit in memory.
func (r *rollbackRun) loadPreviousStates(ctx context.Context) error {
	if r.existing != nil && r.existing.Summary.Rollback.PredatesRestore() {
		return rejectRollback(r.target, rollback.RestoreAdvice)
	}

	// The group's row is deleted first, so its presence proves that no row of a member has expired.
	found, err := r.Journal.Previous.Load(ctx, r.target.Row.ID, "", &r.previousDesired)
	isUnreadable := errors.Is(err, journal.ErrStateUnreadable)
	unavailable := ""
	switch {
	case isUnreadable:
		unavailable = err.Error()
	case err != nil:
		return err
	case !found:
		unavailable = "its previous state has expired or was never stored; deploy the previous version instead"
	}
	if unavailable != "" && r.isManual {
		return rejectRollback(r.target, unavailable)
	}

	missing, denied, err := r.loadMemberStates(ctx, unavailable)
	if err != nil && !isUnreadable { // Without the group's row, no member is rolled back anyway.
		return err
	}
	if len(denied) > 0 {
		first := slices.MinFunc(denied, compareNames)
		return rejectRollback(r.target, first.Name+": "+first.Reason+"; ask an operator to roll it back")
	}
	if len(missing) > 0 && r.isManual && !r.AllowPartial {
		return rejectRollback(r.target, r.describeMissingStates(missing))
	}
	return nil
}

// loadMemberStates adds the objects of each pending member to the write set. It fails and returns the members without a
// previous state, which are all of them if unavailable has a reason. It also returns the members that the caller's team
// may not change.
func (r *rollbackRun) loadMemberStates(ctx context.Context,
	unavailable string) (missing, denied []rollout.Member, err error) {
	r.forEachPendingMember(func(m *rollback.MemberResult) {
		changes, reason, loadErr := r.loadChanges(ctx, m.Name)
		reason = cmp.Or(unavailable, reason)
		denial := r.teamDenial(ctx, m.Name, changes)

		r.mu.Lock()
		defer r.mu.Unlock()
		err = cmp.Or(err, loadErr)
		if denial != "" {
			denied = append(denied, rollout.Member{Name: m.Name, Problem: rollout.Problem{Reason: denial}})
		}
		if reason != "" {
			setFailure(m, reasoncode.PreviousStateMissing, reason)
			m.LacksPreviousState = true
			missing = append(missing, rollout.Member{Name: m.Name,
				Problem: rollout.Problem{Reason: reason, Summary: reason}})
		}
		r.addToWriteSet(changes)
	})
	return missing, denied, err
}

// addToWriteSet adds the objects that the rollback may write to its write set. The caller has locked r.mu.
func (r *rollbackRun) addToWriteSet(changes []rollback.Change) {
	for _, c := range changes {
		if !c.IsAlwaysKept() && !c.Intent.IsTrafficPatch {
			r.detail.WriteSet[c.Ref.Key()] = ""
			r.detail.WriteSet[c.PlanKey] = ""
		}
	}
}

func (r *rollbackRun) describeMissingStates(missing []rollout.Member) string {
	slices.SortFunc(missing, compareNames)
	reason := rollout.SummarizeReasons(missing)[0] + "; " + r.report.MissingStateAdvice()
	if r.report.HasRestorableMembers() {
		reason += ", and add --allow-partial to roll back the other clusters"
	}
	return reason
}

func compareNames(a, b rollout.Member) int { return cmp.Compare(a.Name, b.Name) }

// loadChanges returns the objects that the rollout changed in a member, or the reason why they are not known.
func (r *rollbackRun) loadChanges(ctx context.Context, member string) (_ []rollback.Change, reason string, err error) {
	var entries []rollback.Entry
	var outcomes []rollback.Outcome
	found, err := r.Journal.Previous.Load(ctx, r.target.ChangedBy(member), member, &entries, &outcomes)
	switch {
	case errors.Is(err, journal.ErrStateUnreadable):
		return nil, err.Error(), nil
	case err != nil:
		return nil, "", err
	case !found && r.mayBeChangedWithoutState(member):
		return nil, "the previous state was not stored", nil
	}

	start := time.UnixMilli(r.target.Row.StartedAt)
	period := rollback.Period{Start: start, End: start.Add(r.target.Row.Age - r.target.Row.HeartbeatAge)}
	return rollback.Changes(entries, outcomes, period), "", nil
}

// mayBeChangedWithoutState reports whether the target may have changed a member although it stored no previous state.
func (r *rollbackRun) mayBeChangedWithoutState(member string) bool {
	if !r.target.Detail.AutoRollback {
		return true
	}
	// With autoRollback, a member without a state was not changed. An earlier attempt may have had another setting.
	detail := r.target.Detail.Members[member]
	return detail != nil && detail.AppliedByEarlierAttempt
}
