package deploy

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/job"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollback"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/revert"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file replaces the caller's plans for an undo. Clouddriver counts back in each member's own revisions, which
// include failed releases and lack missed ones. history.TemplateHistory resolves one release for the group instead.

// undoRequest is an undo as the caller has planned it.
type undoRequest struct {
	workload kube.Ref
	// plans has the caller's plan for each member.
	plans map[string]planset.MemberPlan
	// revision is the number that the caller has set for all members, or 0 for an undo of the latest release.
	revision int64
	// isPlannedByMember is true if Clouddriver has turned a number of revisions into a revision of each member.
	isPlannedByMember bool
	// resolved is the plan for the group. It is empty if the rollout was resumed.
	resolved history.UndoPlan
}

// parseUndo returns the undo in a set of plans, or nil if there is none of a workload with revisions.
func parseUndo(set *planset.Set) *undoRequest {
	for _, name := range set.Members {
		p := set.Plans[name]
		if p.PlanningFailed() || len(p.Steps) != 1 {
			continue
		}
		step := p.Steps[0]
		if step.Op.GetRolloutUndo() == nil || kube.RevisionKind(step.Ref) == "" {
			return nil
		}

		u := &undoRequest{workload: step.Ref, plans: maps.Clone(set.Plans), isPlannedByMember: set.ReplanEachWave}
		if !u.isPlannedByMember {
			u.revision = step.Op.GetRolloutUndo().GetToRevision()
		}
		return u
	}
	return nil
}

// skipReason returns why the undo skips a member, or the zero Problem. u may be nil.
func (u *undoRequest) skipReason(member string) rollout.Problem {
	if u == nil || !u.resolved.Steps[member].IsSkipped {
		return rollout.Problem{}
	}
	return u.resolved.Steps[member].Problem
}

// idleProblem returns why an undo without members fails, or the zero Problem. u may be nil.
func (u *undoRequest) idleProblem() rollout.Problem {
	if u == nil {
		return rollout.Problem{}
	}
	return u.resolved.Problem
}

// countReleasesBack returns the stage's number of revisions. A member that has got a new revision since Clouddriver
// read it yields too high a count, so the lowest count applies.
func (u *undoRequest) countReleasesBack(members map[string]history.LiveWorkload) int {
	var counts []int
	for name, live := range members {
		p := u.plans[name]
		if p.PlanningFailed() || len(p.Steps) != 1 || len(live.Revisions) == 0 {
			continue
		}
		planned := p.Steps[0].Op.GetRolloutUndo().GetToRevision()
		if planned == 0 {
			continue
		}
		isNotNewer := func(r kube.Revision) bool { return r.Number <= planned }
		newer := slices.DeleteFunc(slices.Clone(live.Revisions), isNotNewer)
		counts = append(counts, len(newer))
	}
	if len(counts) == 0 {
		return 1
	}
	return slices.Min(counts)
}

// awaitSupersededRollbacks waits for the automatic rollbacks of the rollouts that an undo has stopped. A rollback
// renumbers the members' revisions, so the undo must not be planned until that rollback has ended.
func (c *coordinator) awaitSupersededRollbacks(ctx context.Context) error {
	if c.undo == nil {
		return nil
	}
	timeline, err := c.Journal.LoadTimeline(ctx, c.Spec.Name, c.Members, c.undo.workload)
	if err != nil {
		return err
	}

	for _, e := range timeline.Events {
		if e.SupersededBy != c.id || !e.HasUnfinishedRollback() {
			continue
		}
		c.reportProgressLine("group " + c.Spec.Name + ": waiting for the automatic rollback of " + e.Description)
		_, err := c.Reverter.RollBackAutomatically(ctx, e.ID, job.Progress{Group: e.Group, Send: c.onProgress})
		if err != nil && !revert.IsRejection(err) { // A rejected rollback leaves the members to the undo.
			return err
		}
	}
	return nil
}

// resolveUndo sets the plans of a new undo. It returns the members that take part, and messages for the caller.
func (c *coordinator) resolveUndo(ctx context.Context) (members, notes []string, err error) {
	timeline, err := c.Journal.LoadUndoTimeline(ctx, c.Spec.Name, c.Members, c.undo.workload, c.id)
	if err != nil {
		return nil, nil, err
	}
	live := c.readWorkloads(ctx)
	if err := ctx.Err(); err != nil {
		return nil, nil, err
	}

	execution := call.CallerOf(ctx).Execution
	request := history.UndoRequest{ID: c.id, Revision: c.undo.revision, Members: live,
		IsSubstituted: c.Spec.Substitute, Pipeline: journal.PipelineID(execution)}
	request.Stage, _ = journal.SplitExecutionHeader(store.TruncateExecutionHeader(execution))
	if request.Revision == 0 {
		request.ReleasesBack = c.undo.countReleasesBack(live)
	}
	resolved := timeline.TemplateHistory(c.Spec.Name, c.Members).PlanUndo(request)
	c.undo.resolved = resolved

	revisions := map[string]int64{}
	for _, name := range c.Members {
		step, takesPart := resolved.Steps[name]
		if !takesPart {
			continue
		}
		members = append(members, name)
		if step.Problem.ReasonCode != "" {
			c.Plans[name] = planset.MemberPlan{Problem: step.Problem}
		} else {
			revisions[name] = step.Revision
		}
	}
	c.tracker.detail.UndoRevisions = revisions
	c.tracker.detail.UndoReleasesBack = request.ReleasesBack
	return members, c.describeUndo(resolved, len(revisions)), c.setUndoPlans(ctx, revisions)
}

// setUndoPlans returns each member to the given revision. No later wave needs new plans.
func (c *coordinator) setUndoPlans(ctx context.Context, revisions map[string]int64) error {
	ref := c.undo.workload
	plans := map[int64]*plan.Plan{}
	for name, revision := range revisions {
		if plans[revision] == nil {
			op := &linkv1.Operation{Operation: &linkv1.Operation_RolloutUndo{RolloutUndo: &linkv1.RolloutUndo{
				Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, ToRevision: revision}}}
			p, err := plan.New([]*linkv1.Operation{op}, c.id, member.CallerOf(ctx))
			if err != nil {
				return err
			}
			plans[revision] = p
		}
		c.Plans[name] = planset.MemberPlan{Plan: plans[revision]}
	}
	c.ReplanEachWave = false
	return nil
}

func (c *coordinator) readWorkloads(ctx context.Context) map[string]history.LiveWorkload {
	results := make([]history.LiveWorkload, len(c.Members))
	member.ForEach(c.Members, func(i int, name string) { results[i] = c.readWorkload(ctx, name) })

	byMember := map[string]history.LiveWorkload{}
	for i, name := range c.Members {
		byMember[name] = results[i]
	}
	return byMember
}

func (c *coordinator) readWorkload(ctx context.Context, account string) (live history.LiveWorkload) {
	if problem := c.undo.plans[account].Problem; problem.ReasonCode == reasoncode.Disconnected {
		return history.LiveWorkload{ReadProblem: problem} // Clouddriver has already waited for the agent.
	}

	if r := c.admitMember(ctx, account); r.ReasonCode == reasoncode.OutOfScope {
		return history.LiveWorkload{ReadProblem: r.Problem}
	}

	client := c.preflight.client.WithRepeatedReads()
	workload, result := client.Get(ctx, account, c.undo.workload)
	if result.OK() && workload != nil {
		live.Fingerprint = workload.Fingerprint()
		query := rollback.Query{Kind: kube.RevisionKind(c.undo.workload), LabelSelector: workload.PodSelector()}
		result = client.VisitObjects(ctx, account, workload.Ref().Namespace, query, func(o kube.Object) {
			if revision, found := o.RevisionOf(workload); found {
				live.Revisions = append(live.Revisions, revision)
			}
		})
	}
	if !result.OK() {
		return history.LiveWorkload{ReadProblem: result.ToProblem(nil, false)}
	}
	return live
}

// describeUndo returns the first progress line of an undo, or the warnings of an undo that succeeds without members.
func (c *coordinator) describeUndo(p history.UndoPlan, returnedCount int) (notes []string) {
	prefix := "group " + c.Spec.Name + ": "
	if returnedCount > 0 {
		return []string{fmt.Sprintf("%sreturning %d of %d clusters to the pod template of %s", prefix, returnedCount,
			len(c.Members), p.Target)}
	}
	if len(p.Steps) > 0 || p.Problem.ReasonCode != "" {
		return nil // The error explains the result.
	}

	result := "nothing was rolled back"
	if p.HasStoppedRelease {
		result = "the undo stopped the running release, and needed no further change"
	}
	notes = append(notes, fmt.Sprintf("%s%s: the target is %s, and no cluster runs a newer release of %s", prefix,
		result, p.Target, c.undo.workload))
	for _, warning := range c.undo.warnings() {
		notes = append(notes, prefix+warning)
	}
	return notes
}

// warnings names the members that run neither the target nor a withdrawn release. u may be nil.
func (u *undoRequest) warnings() []string {
	if u == nil || len(u.resolved.Others) == 0 {
		return nil
	}
	return []string{rollout.FormatNames(u.resolved.Others) + ": neither the latest nor the previous release runs " +
		`there, so the undo changes nothing; see "fairlead group drift"`}
}
