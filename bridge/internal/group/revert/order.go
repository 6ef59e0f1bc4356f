package revert

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file keeps a rollback from undoing other changes. A rollback never stops a rollout. It commits its write set and
// then reads those of other rollouts, as described in package deploy. If it finds a rollout, it leaves that rollout's
// objects alone. If a rollout finds the rollback, that rollout stops the rollback and waits. A scale or a restart
// runs next to a rollback instead, because they write different fields.

// loadLaterChanges sets r.later. For the given waiting members, it includes the deploys through their own accounts.
func (r *rollbackRun) loadLaterChanges(ctx context.Context, waiting ...string) (err error) {
	scope := history.RollbackScope{Target: r.target.Event(&r.report), WriteSet: r.detail.WriteSet,
		IsResumed: r.report.IsResumed, HasRevertedDesiredState: r.hasRevertedDesiredState()}
	scope.Target.Age += time.Since(r.startedAt)
	if r.existing != nil {
		scope.StartedAt = time.UnixMilli(r.existing.Row.StartedAt)
	}
	r.later, err = r.Journal.LoadLaterChanges(ctx, scope)
	if err != nil {
		return err
	}

	addDeploy := func(e *history.Event) {
		if e.Action == history.Deploy {
			r.later.Add(e)
		}
	}
	for _, name := range waiting {
		if err := r.Journal.VisitOperations(ctx, name, r.requestedAt(), addDeploy); err != nil {
			return err
		}
	}
	return nil
}

// requestedAt returns when an existing rollback was started, or was last retried by a user.
func (r *rollbackRun) requestedAt() time.Time {
	return time.UnixMilli(r.existing.Row.StartedAt).Add(r.report.WaitLimit - rollback.WaitTimeout)
}

// checkOtherRollouts excludes the members in which a conflicting rollout is running, and finds the objects that other
// changes need.
func (r *rollbackRun) checkOtherRollouts(ctx context.Context) error {
	var waiting []string
	for _, m := range r.report.Members {
		if r.report.IsResumed && m.State == rollback.MemberPending {
			waiting = append(waiting, m.Name)
		}
	}
	if err := r.loadLaterChanges(ctx, waiting...); err != nil {
		return err
	}

	r.forEachPendingMember(func(m *rollback.MemberResult) {
		if other := r.later.Conflicts[m.Name]; other != nil {
			setFailure(m, reasoncode.Superseded, other.Description+" is changing the same resources")
			m.IsUntouched = !r.interrupted[m.Name]
		}
	})
	return errors.Join(r.findLaterStages(ctx), r.findLaterVersionChanges(ctx))
}

// findLaterStages finds the members that a later stage of a successful target's pipeline has changed or may still
// change. That stage and the rollback could otherwise each take one version out of service. Both commit their row
// before they look for the other, so at least one of them finds the other.
func (r *rollbackRun) findLaterStages(ctx context.Context) error {
	r.laterStages = map[string]string{}
	if !r.later.Target.Outcome.Succeeded() || r.later.Target.Pipeline == "" {
		return nil
	}
	return r.visitLaterRollouts(ctx, r.later.Target.Pipeline, []history.Action{history.RunJob, history.Restart},
		func(e *history.Event, reason string) {
			for _, name := range e.AffectedMembers() {
				r.laterStages[name] = reason
			}
		})
}

// findLaterVersionChanges keeps a versioned ReplicaSet if a later rollout has changed another of its versions. A
// blue/green pipeline disables or deletes the old version in a later stage, and the new version is then the only one.
func (r *rollbackRun) findLaterVersionChanges(ctx context.Context) error {
	r.neededVersions = map[history.MemberObject]string{}
	versions := r.later.VersionedReplicaSets()
	if len(versions) == 0 {
		return nil
	}
	return r.visitLaterRollouts(ctx, "", []history.Action{history.Deploy}, func(e *history.Event, reason string) {
		for _, key := range versions {
			if e.ChangesVersionOf(key) {
				for _, name := range e.AffectedMembers() {
					r.neededVersions[history.MemberObject{Member: name, Key: key}] = reason
				}
			}
		}
	})
}

// visitLaterRollouts visits the rollouts of the group or of a pipeline after the target. It ends with the newest,
// which must be rolled back first.
func (r *rollbackRun) visitLaterRollouts(ctx context.Context, pipeline string, ignored []history.Action,
	visit func(e *history.Event, reason string)) error {
	sources, err := r.Journal.ListSources(ctx, r.target.Row.Group, pipeline)
	if err != nil {
		return err
	}

	slices.Reverse(sources)
	sources = slices.DeleteFunc(sources, func(s *history.Source) bool {
		return !s.StartedAt.After(r.later.Target.StartedAt) || slices.Contains(ignored, s.Action)
	})
	return r.Journal.VisitSources(ctx, sources, func(e *history.Event) bool {
		visit(e, "roll back the later "+e.Description+" first")
		return true
	})
}

// newerChange returns why another change keeps an object, or "".
func (r *memberReverter) newerChange(c rollback.Change) string {
	id := history.MemberObject{Member: r.result.Name, Key: c.Ref.Key()}
	planned := history.MemberObject{Member: r.result.Name, Key: c.PlanKey}
	if reason := cmp.Or(r.neededVersions[id], r.neededVersions[planned]); reason != "" {
		return reason
	}
	if other := cmp.Or(r.later.Redeploys[id], r.later.Redeploys[planned]); other != nil {
		return other.Description + " also deploys it"
	}
	return ""
}

// mayStopServing reports whether undoing a change can take a version out of service, instead of replacing that version.
func (r *rollbackRun) mayStopServing(c rollback.Change) bool {
	if r.later.Target.Action == history.Enable {
		return true
	}
	if !c.RunsPods() {
		return false
	}
	return c.IsCreation() || c.Intent.OnlyScales()
}

// reportOtherRollouts reports the members that lack their previous state because of an earlier failed rollout, or
// because of a later sync. r.later must have been loaded after the last write.
func (r *rollbackRun) reportOtherRollouts(ctx context.Context) error {
	if err := r.reportEarlierFailures(ctx); err != nil {
		return err
	}
	if r.later.Target.Outcome.Succeeded() { // A sync copies only a success.
		r.reportCopies()
	}
	return nil
}

// reportEarlierFailures fails the members whose previous state is itself the change of a failed rollout.
func (r *rollbackRun) reportEarlierFailures(ctx context.Context) error {
	group := r.target.Row.Group
	sources, err := r.Journal.ListSources(ctx, group, "")
	if err != nil {
		return err
	}
	failures := &history.EarlierFailures{Target: r.later.Target}
	err = r.Journal.VisitSources(ctx, failures.Select(sources), failures.Add)

	for i := range r.report.Members {
		m := &r.report.Members[i]
		earlier := failures.ByMember[m.Name]
		if earlier == nil {
			continue
		}

		step := `run "` + rollback.Command(group, earlier.ID) + `"`
		if earlier.Rollback.FindMember(m.Name).IsWaiting {
			step = "its rollback resumes automatically, or " + step
		}
		setFailure(m, reasoncode.FailedEarlier,
			"it still has the change of an earlier rollout that has not succeeded; "+step)
		m.NeedsOtherRollback = true
		m.OtherRolloutID = earlier.ID
	}
	return err
}

// reportCopies adds the members to which a sync has copied the target's change.
func (r *rollbackRun) reportCopies() {
	syncIDs := map[string]string{}
	for id, s := range r.later.Copies() {
		syncIDs[id.Member] = max(syncIDs[id.Member], s.ID)
	}
	for _, name := range slices.Sorted(maps.Keys(syncIDs)) {
		r.report.Members = append(r.report.Members, rollback.MemberResult{
			Name: name, State: rollback.MemberNotRestored, NeedsOtherRollback: true, ReasonCode: reasoncode.Superseded,
			OtherRolloutID: syncIDs[name],
			Reason: fmt.Sprintf(`it got the change from a sync; sync the group again, or run "%s"`,
				rollback.Command(r.target.Row.Group, syncIDs[name])),
		})
	}
}
