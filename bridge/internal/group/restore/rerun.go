package restore

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/store"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file finds the members whose previous state is itself the change of a failed rollout, as when a failed stage is
// run again. Such a member must not be reported as rolled back.

// reportOtherRollouts reports the members that lack their previous state because of another rollout.
func (r *rollbackRun) reportOtherRollouts(ctx context.Context) error {
	if err := r.reportEarlierFailures(ctx); err != nil || !r.target.State.Outcome.Succeeded() {
		return err
	}
	return r.reportSyncedMembers(ctx)
}

// reportEarlierFailures changes the result of each restored member that has the change of an earlier failed rollout.
func (r *rollbackRun) reportEarlierFailures(ctx context.Context) error {
	rows, rollbacks, err := r.findRolloutsSinceFailures(ctx)
	if err != nil {
		return err
	}
	// openKeys has the objects of each member for which no successful rollout has been found yet.
	openKeys := claimsByMember(&r.target.Detail, r.report.RestoredMembers())
	for _, row := range rows {
		if len(openKeys) == 0 {
			break
		}
		earlier, err := r.Journal.FindRecord(ctx, row.ID)
		if err != nil {
			return err
		}
		if earlier == nil {
			continue
		}
		restored := rollbacks[row.ID].RestoredMembers()
		for _, m := range earlier.State.Members {
			switch keys := openKeys[m.Name]; {
			case keys == nil || !m.Changed || restored[m.Name]:
			case !earlier.State.Outcome.Succeeded() && row.Verb != journal.SyncVerb: // A sync copies a success.
				if r.mayHaveRestoredChangeOf(earlier, m.Name, keys) {
					r.reportEarlierFailure(m.Name, row, rollbacks[row.ID].FindMember(m.Name).IsWaiting)
					delete(openKeys, m.Name)
				}
			case journal.Replaces(row.Verb, r.target.Row.Verb):
				for key := range earlier.Detail.ClaimedObjects {
					delete(keys, key)
				}
				if len(keys) == 0 {
					delete(openKeys, m.Name)
				}
			}
		}
	}
	return nil
}

// claimsByMember returns the claims of a rollout that apply to each of the given members. A manifest without a
// namespace is also claimed in every member's default namespace, and those claims do not apply to the other members.
func claimsByMember(detail *journal.Detail, members map[string]bool) map[string]map[string]string {
	isResolved := map[string]bool{}
	for _, m := range detail.Members {
		for stepKey, t := range m.Clone().Objects {
			if key := t.Ref.Key(); key != stepKey {
				isResolved[key] = true
			}
		}
	}
	claims := map[string]map[string]string{}
	for name := range members {
		claims[name] = maps.Clone(detail.ClaimedObjects)
		for key := range isResolved {
			if _, isTracked := detail.Members[name].FindObject(key); !isTracked {
				delete(claims[name], key)
			}
		}
	}
	return claims
}

// findRolloutsSinceFailures returns the group's recent rollouts before the target, newest first, and their rollbacks.
// The list ends with the oldest failed rollout that is not rolled back.
func (r *rollbackRun) findRolloutsSinceFailures(ctx context.Context) ([]store.Rollout, map[string]*rollback.Report,
	error) {
	ctx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
	defer cancel()
	rows, err := r.Journal.RecentRollouts(ctx, r.target.Row.Group, journal.MaxRollbackCandidates)
	if err != nil {
		return nil, nil, err
	}
	rows = slices.DeleteFunc(rows, func(row store.Rollout) bool {
		return row.ID == r.RolloutID || row.StartedAt > r.target.Row.StartedAt || row.StartedWaveCount == 0 ||
			journal.IsRestartVerb(row.Verb)
	})
	rollbacks, err := r.Journal.FindRollbacks(ctx, rows)
	for ; len(rows) > 0; rows = rows[:len(rows)-1] {
		if oldest := rows[len(rows)-1]; !rollout.Outcome(oldest.State).Succeeded() &&
			!rollbacks[oldest.ID].HasUndoneRollout() {
			break
		}
	}
	return rows, rollbacks, err
}

// mayHaveRestoredChangeOf reports whether one of the objects with the given keys may have had the change of an earlier
// rollout when the target changed a member.
func (r *rollbackRun) mayHaveRestoredChangeOf(earlier *journal.Record, member string, keys map[string]string) bool {
	detail := earlier.Detail.Members[member]
	if detail != nil && detail.LeftUnchanged {
		return false
	}
	for key := range keys {
		theirs, isTracked := detail.FindObject(key)
		ours, _ := r.target.Detail.Members[member].FindObject(key)
		_, isClaimed := earlier.Detail.ClaimedObjects[key]
		before, after, restored := theirs.FingerprintBefore, theirs.FingerprintAfter, ours.FingerprintBefore
		switch {
		case !isClaimed && !isTracked:
		case before != nil && (after != nil && *before == *after || restored != nil && *before == *restored):
		case after != nil && restored != nil && !after.HasSameVersion(*restored): // It was changed since.
		default:
			return true
		}
	}
	return false
}

func (r *rollbackRun) reportEarlierFailure(member string, earlier store.Rollout, isWaiting bool) {
	i := slices.IndexFunc(r.report.Members, func(m rollback.MemberResult) bool { return m.Name == member })
	m := &r.report.Members[i]
	m.State, m.NeedsOtherRollback, m.ReasonCode = rollback.MemberNotRestored, true, reasoncode.FailedEarlier
	m.OtherRolloutID = earlier.ID
	step := `run "` + rollback.Command(r.target.Row.Group, earlier.ID) + `"`
	if isWaiting {
		step = "its rollback resumes automatically, or " + step
	}
	m.Reason = "it still has the change of an earlier rollout that has not succeeded; " + step
}
