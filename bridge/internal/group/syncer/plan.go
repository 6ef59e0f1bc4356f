package syncer

import (
	"cmp"
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/fairlead/fairlead/bridge/internal/group/capture"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/member"
	"github.com/fairlead/fairlead/bridge/internal/group/planset"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/plan"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

const overwriteAdvice = `deploy the version that you want, or run "fairlead group sync" with --overwrite`

// planner decides what one sync applies.
type planner struct {
	*Syncer

	spec *groupspec.Spec
	// members lists all members of the group, including those that are not synced.
	members   []string
	visible   registry.Visibility
	overwrite bool
	// claim is nil unless the sync is automatic.
	claim *claim

	// objects and outdated together are the desired state.
	objects, outdated []*compare.DeployedObject
	record            *delivery.Record
	clusters          []delivery.Cluster
	// gaps has what each synced member has missed, by key.
	gaps map[string]map[string]delivery.Gap
	// interrupted has the attempt that the sync repeats in each member.
	interrupted map[string]capture.Attempt
	// restoredAt is when the database was last restored before the sync, or 0.
	restoredAt int64
}

// load reads the desired state, and what the given members have missed of it.
func (p *planner) load(ctx context.Context, accounts []string) error {
	state := p.Comparer.DesiredState
	all, err := p.Comparer.LoadDeployedObjects(ctx, p.visible, p.spec)
	if err != nil {
		return err
	}
	if p.record, err = state.LoadDeliveries(ctx, p.spec.Name); err != nil {
		return err
	}
	inUse := map[string]bool{}
	for _, o := range all {
		if inUse[o.Key] = true; p.claim != nil {
			o.UseDeployedValues()
		}
		if o.Problem == "" {
			p.objects = append(p.objects, o)
		} else {
			p.outdated = append(p.outdated, o)
		}
	}
	p.clusters, p.gaps = state.ClustersOf(p.spec), map[string]map[string]delivery.Gap{}
	for _, cluster := range p.clusters {
		if !slices.Contains(accounts, cluster.Name) {
			continue
		}
		p.gaps[cluster.Name] = map[string]delivery.Gap{}
		for _, gap := range p.record.Gaps(cluster, inUse) {
			p.gaps[cluster.Name][gap.Key] = gap
		}
	}
	if p.interrupted, err = p.findInterrupted(ctx); err != nil {
		return err
	}
	p.restoredAt, err = state.RestoredAt(ctx)
	return err
}

// objectsOf returns the objects that the sync covers in a member.
func (p *planner) objectsOf(account string) []*compare.DeployedObject {
	if p.claim == nil {
		return p.objects
	}
	return slices.DeleteFunc(slices.Clone(p.objects), func(o *compare.DeployedObject) bool {
		return p.claim.gaps[account][o.Key].Version != o.Version()
	})
}

// item is an object that is out of sync in one member, cannot be checked there, or has yet to pass its checks.
type item struct {
	compare.Difference

	account string
	// changes has the recorded changes that are in effect, newest first. stored relates them to the desired state.
	changes []history.Change
	stored  *history.Release
	// lacksOnlyPatch is true if the object differs only in fields that the group has patched.
	lacksOnlyPatch bool
	// isRejected is true if the sync continues without the object and those that are related to it.
	isRejected bool
	// jobKeys has the keys of the verification Jobs, without the suffixes of their names.
	jobKeys []string
	// problem is why the object stays out of sync.
	problem rollout.Problem
}

// findItems returns the items of each account, in the order in which they can be applied.
func (p *planner) findItems(ctx context.Context, accounts []string) ([][]*item, error) {
	items := make([][]*item, len(accounts))
	err := p.Comparer.CheckEach(ctx, p.spec, accounts,
		func(i int) []*compare.DeployedObject { return p.objectsOf(accounts[i]) },
		func(i int, d compare.Difference) {
			lacksOnlyPatch := d.Object.HasPatched(d.Changes)
			if d.Changes = nil; d.Action != diff.Unchanged || p.needsChecks(accounts[i], d.Object) {
				items[i] = append(items[i], &item{Difference: d, account: accounts[i], problem: findObstacle(d),
					stored: &history.Release{}, lacksOnlyPatch: lacksOnlyPatch})
			}
		})
	if err != nil {
		return nil, err
	}
	if err := p.loadHistory(ctx, slices.DeleteFunc(slices.Concat(items...), func(it *item) bool {
		return it.problem.ReasonCode != "" || p.overwrite
	})); err != nil {
		return nil, err
	}
	for i, account := range accounts {
		for _, it := range items[i] {
			it.problem = cmp.Or(it.problem, p.findUnknownJobs(it))
		}
		skipUsersOfOtherVersions(items[i])
		if !p.overwrite {
			p.skipNewer(items[i], p.gaps[account])
		}
	}
	return items, nil
}

// findObstacle returns why not even a sync that overwrites can apply an object.
func findObstacle(d compare.Difference) rollout.Problem {
	switch {
	case d.Action == diff.Unknown:
		return rollout.Problemf(d.ReasonCode, "%s", d.Note)
	case d.IsTerminating:
		return rollout.Problemf(reasoncode.Terminating, "skipped: it is being deleted; sync again when it is gone")
	case d.HasEarlierValues && d.Step.Manifest.IsVersioned(): // Running pods may use the version.
		return rollout.Problemf(reasoncode.VersionConflict,
			"the values have changed since this version was deployed; deploy again to create a new version")
	case d.IsOtherVersion:
		return rollout.Problemf(reasoncode.VersionConflict,
			"this version already exists with different content; deploy again to create a new version")
	case len(d.Unrepaired) > 0 && len(d.Unrepaired) >= len(d.Writes):
		return unrepairedProblem(d.Unrepaired[0].Field)
	}
	return rollout.Problem{}
}

func unrepairedProblem(field string) rollout.Problem {
	return rollout.Problemf(reasoncode.Mismatch,
		"an apply does not repair %s; edit the resource in the cluster, or delete it there and sync again", field)
}

// skipUsersOfOtherVersions skips the items of one member that would use a version with the wrong content.
func skipUsersOfOtherVersions(items []*item) {
	for _, version := range items {
		for i := 0; version.IsOtherVersion && i < len(items); i++ {
			if it := items[i]; it.uses(version) {
				it.problem = cmp.Or(it.problem, rollout.Problemf(reasoncode.Blocked,
					"skipped: it uses %s; deploy again", formatKey(version.Object.Key)))
			}
		}
	}
}

// skipNewer skips the items of one member that may be newer than the desired state. It also skips the updates of the
// same release, because the newer object may depend on their current versions.
func (p *planner) skipNewer(items []*item, gaps map[string]delivery.Gap) {
	skipped := map[string]string{}
	for _, it := range items {
		if it.problem.ReasonCode != "" || it.Action == diff.Unchanged {
			continue
		}
		code, reason := it.findNewerChange()
		switch gap, hasGap := gaps[it.Object.Key]; {
		case code != "":
		case it.Action == diff.Missing && !hasGap && p.record.PredatesRestore(it.Object.Version(), p.restoredAt):
			code, reason = reasoncode.DatabaseRestored, "the restored database may lack its deletion or rollback "+
				"(if so, delete it through the group)"
		case gap.HasOtherVersion && gap.Kind == delivery.Missed && it.Action == diff.Missing:
			code, reason = reasoncode.VersionConflict, "it would run next to an earlier version, which no sync disables"
		case p.claim != nil, gap.Blocker.Code == reasoncode.ConcurrentChange && it.Action == diff.Updated:
			// With that blocker, the status says that only --overwrite discards the edit.
			code, reason = it.findManualChange(gap)
		}
		if code != "" {
			it.problem = rollout.Problemf(code, "skipped: %s; %s", reason, overwriteAdvice)
			skipped[it.release()] = it.Object.Key
		}
	}
	for _, it := range items {
		if key := skipped[it.release()]; key != "" && it.problem.ReasonCode == "" && it.Action == diff.Updated {
			it.problem = rollout.Problemf(reasoncode.Blocked, "skipped with %s of the same release; %s", formatKey(key),
				overwriteAdvice)
		}
	}
}

// release identifies the objects that were deployed together. Without the journal, only their application is known.
func (it *item) release() string {
	return it.stored.RolloutID + "/" + it.Object.Application()
}

// planMember returns the plan for the items of one member. A member that was not checked completely is not changed.
func (p *planner) planMember(ctx context.Context, items []*item, id string) (planset.MemberPlan, error) {
	var commands []*linkv1.Operation
	for _, it := range items {
		switch code := it.problem.ReasonCode; {
		case code == "":
			more, err := p.commands(ctx, it)
			if err != nil {
				return planset.MemberPlan{}, err
			}
			commands = append(commands, more...)
		case it.Action == diff.Unknown && code != reasoncode.OutOfScope && !it.isRejected:
			return planset.MemberPlan{
				Problem: rollout.Problemf(code, "%s: %s", formatKey(it.Object.Key), it.problem.Reason)}, nil
		}
	}
	jobs, err := p.verificationCommands(ctx, items)
	if err != nil {
		return planset.MemberPlan{Problem: rollout.Problemf(reasoncode.SubstitutionFailed, "%s", err)}, nil
	}
	steps, err := plan.New(append(commands, jobs...), id, member.CallerOf(ctx))
	return planset.MemberPlan{Plan: steps}, err
}

// commands returns the operations that deploy the object, with the Spinnaker strategy of its original deploy.
func (p *planner) commands(ctx context.Context, it *item) (commands []*linkv1.Operation, err error) {
	op, ref := it.Step.Op, it.Step.Ref
	if it.Manifest != nil {
		if op, err = plan.WithManifest(op, it.Manifest); err != nil {
			return nil, err
		}
	}
	// The fields of an edit or a scale belong to another manager.
	if op.GetApply().GetServerSide() && it.Action == diff.Updated &&
		(p.overwrite || slices.ContainsFunc(it.Writes, func(w diff.Write) bool { return w.IsEdit })) {
		op = proto.CloneOf(op)
		op.GetApply().ForceConflicts = true
	}
	if diff.HasStrategy(it.Step.Manifest, "recreate") && it.Action == diff.Updated {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, IgnoreNotFound: true, Wait: true,
			GracePeriodSeconds: -1,
		}}})
	}
	patch, err := p.Comparer.DesiredState.LastAppliedPatch(ctx, p.spec, it.Object.Object, it.account)
	if commands = append(commands, op); patch != nil {
		commands = append(commands, patch)
	}
	if it.Replicas != nil {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Replicas: *it.Replicas,
		}}})
	}
	return commands, err
}
