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

func (p *planner) isAutomatic() bool { return p.claim != nil }

// load reads the desired state, and what the given members have missed of it.
func (p *planner) load(ctx context.Context, accounts []string) error {
	state := p.Comparer.DesiredState
	all, err := p.Comparer.LoadDeployedObjects(ctx, p.visible, p.spec)
	if err != nil {
		return err
	}
	p.record, err = state.LoadDeliveries(ctx, p.spec.Name)
	if err != nil {
		return err
	}

	for _, o := range all {
		if p.isAutomatic() {
			o.UseDeployedValues()
		}
		if o.Problem == "" {
			p.objects = append(p.objects, o)
		} else {
			p.outdated = append(p.outdated, o)
		}
	}
	p.clusters = state.ClustersOf(p.spec)
	p.gaps = p.findGaps(accounts, keysOf(all))

	p.interrupted, err = p.findInterrupted(ctx)
	if err != nil {
		return err
	}
	p.restoredAt, err = state.RestoredAt(ctx)
	return err
}

// findGaps returns the gaps of the given members, by member and key.
func (p *planner) findGaps(accounts []string, inUse map[string]bool) map[string]map[string]delivery.Gap {
	gaps := map[string]map[string]delivery.Gap{}
	for _, cluster := range p.clusters {
		if !slices.Contains(accounts, cluster.Name) {
			continue
		}
		gaps[cluster.Name] = map[string]delivery.Gap{}
		for _, gap := range p.record.Gaps(cluster, inUse) {
			gaps[cluster.Name][gap.Key] = gap
		}
	}
	return gaps
}

// hasMissed reports whether a synced member has a gap of any kind for an object.
func (p *planner) hasMissed(account string, o *compare.DeployedObject) bool {
	_, hasGap := p.gaps[account][o.Key]
	return hasGap
}

func keysOf(objects []*compare.DeployedObject) map[string]bool {
	keys := map[string]bool{}
	for _, o := range objects {
		keys[o.Key] = true
	}
	return keys
}

// objectsOf returns the objects that the sync covers in a member. An automatic sync covers only the versions that it
// has claimed.
func (p *planner) objectsOf(account string) []*compare.DeployedObject {
	if !p.isAutomatic() {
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

// hasProblem reports whether the item stays out of sync. The sync applies all other items.
func (it *item) hasProblem() bool { return it.problem.ReasonCode != "" }

// findItems returns the items of each account, in the order in which they can be applied.
func (p *planner) findItems(ctx context.Context, accounts []string) ([][]*item, error) {
	items, err := p.compareMembers(ctx, accounts)
	if err != nil {
		return nil, err
	}

	var toOrder []*item // A sync that overwrites does not care which change is newer.
	if !p.overwrite {
		toOrder = slices.DeleteFunc(slices.Concat(items...), (*item).hasProblem)
	}
	if err := p.loadHistory(ctx, toOrder); err != nil {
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

// compareMembers returns an item for each object that differs in a member, or has yet to pass its checks there.
func (p *planner) compareMembers(ctx context.Context, accounts []string) ([][]*item, error) {
	items := make([][]*item, len(accounts))
	objectsOf := func(i int) []*compare.DeployedObject { return p.objectsOf(accounts[i]) }
	err := p.Comparer.CheckEach(ctx, p.spec, accounts, objectsOf, func(i int, d compare.Difference) {
		if d.Action == diff.Unchanged && !p.needsChecks(accounts[i], d.Object) {
			return
		}
		lacksOnlyPatch := d.Object.HasPatched(d.Changes)
		d.Changes = nil
		items[i] = append(items[i], &item{Difference: d, account: accounts[i], problem: findObstacle(d),
			stored: &history.Release{}, lacksOnlyPatch: lacksOnlyPatch})
	})
	return items, err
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
		if !version.IsOtherVersion {
			continue
		}
		for _, it := range items {
			if it.uses(version) {
				it.problem = cmp.Or(it.problem, rollout.Problemf(reasoncode.Blocked,
					"skipped: it uses %s; deploy again", formatKey(version.Object.Key)))
			}
		}
	}
}

// skipNewer skips the items of one member that may be newer than the desired state. It also skips the updates of the
// same release, because the newer object may depend on their current versions.
func (p *planner) skipNewer(items []*item, gaps map[string]delivery.Gap) {
	skippedKeys := map[string]string{} // By release.
	for _, it := range items {
		if it.hasProblem() || it.Action == diff.Unchanged {
			continue
		}
		if code, reason := p.findReasonToKeep(it, gaps); code != "" {
			it.problem = rollout.Problemf(code, "skipped: %s; %s", reason, overwriteAdvice)
			skippedKeys[it.release()] = it.Object.Key
		}
	}

	for _, it := range items {
		if it.hasProblem() || it.Action != diff.Updated {
			continue
		}
		if key := skippedKeys[it.release()]; key != "" {
			it.problem = rollout.Problemf(reasoncode.Blocked, "skipped with %s of the same release; %s", formatKey(key),
				overwriteAdvice)
		}
	}
}

// findReasonToKeep returns why only a sync that overwrites may update or create the object of an item, or "".
func (p *planner) findReasonToKeep(it *item, gaps map[string]delivery.Gap) (_ reasoncode.Code, reason string) {
	if code, reason := it.findNewerChange(); code != "" {
		return code, reason
	}

	gap, hasGap := gaps[it.Object.Key]
	if it.Action == diff.Missing {
		// The member had the object at the time of the backup.
		if !hasGap && p.record.PredatesRestore(it.Object.Version(), p.restoredAt) {
			return reasoncode.DatabaseRestored, "the restored database may lack its deletion or rollback " +
				"(if so, delete it through the group)"
		}
		if gap.HasOtherVersion && gap.Kind == delivery.Missed {
			return reasoncode.VersionConflict, "it would run next to an earlier version, which no sync disables"
		}
	}

	// After an edit has stopped an automatic sync, the status says that only --overwrite discards that edit.
	hasReportedEdit := gap.Blocker.Code == reasoncode.ConcurrentChange && it.Action == diff.Updated
	if p.isAutomatic() || hasReportedEdit {
		return it.findManualChange(gap)
	}
	return "", ""
}

// release identifies the objects that were deployed together. Without the journal, only their application is known.
func (it *item) release() string {
	return it.stored.RolloutID + "/" + it.Object.Application()
}

// planMember returns the plan for the items of one member. A member that was not checked completely is not changed.
func (p *planner) planMember(ctx context.Context, items []*item, id string) (planset.MemberPlan, error) {
	var commands []*linkv1.Operation
	for _, it := range items {
		if it.failsMember() {
			problem := rollout.Problemf(it.problem.ReasonCode, "%s: %s", formatKey(it.Object.Key), it.problem.Reason)
			return planset.MemberPlan{Problem: problem}, nil
		}
		if it.hasProblem() {
			continue
		}
		more, err := p.commands(ctx, it)
		if err != nil {
			return planset.MemberPlan{}, err
		}
		commands = append(commands, more...)
	}

	jobs, err := p.verificationCommands(ctx, items)
	if err != nil {
		return planset.MemberPlan{Problem: rollout.Problemf(reasoncode.SubstitutionFailed, "%s", err)}, nil
	}
	steps, err := plan.New(append(commands, jobs...), id, member.CallerOf(ctx))
	return planset.MemberPlan{Plan: steps}, err
}

// failsMember reports whether the item keeps the sync out of its whole member, because it could not be compared.
func (it *item) failsMember() bool {
	if !it.hasProblem() || it.Action != diff.Unknown {
		return false
	}
	return it.problem.ReasonCode != reasoncode.OutOfScope && !it.isRejected
}

// commands returns the operations that deploy the object, with the Spinnaker strategy of its original deploy.
func (p *planner) commands(ctx context.Context, it *item) (commands []*linkv1.Operation, err error) {
	op := it.Step.Op
	if it.Manifest != nil {
		op, err = plan.WithManifest(op, it.Manifest)
		if err != nil {
			return nil, err
		}
	}
	if op.GetApply().GetServerSide() && p.replacesOtherManager(it) {
		op = proto.CloneOf(op)
		op.GetApply().ForceConflicts = true
	}

	ref := it.Step.Ref
	if diff.HasStrategy(it.Step.Manifest, "recreate") && it.Action == diff.Updated {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Delete{Delete: &linkv1.Delete{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, IgnoreNotFound: true, Wait: true,
			GracePeriodSeconds: -1,
		}}})
	}
	commands = append(commands, op)

	patch, err := p.Comparer.DesiredState.LastAppliedPatch(ctx, p.spec, it.Object.Object, it.account)
	if patch != nil {
		commands = append(commands, patch)
	}
	if it.Replicas != nil {
		commands = append(commands, &linkv1.Operation{Operation: &linkv1.Operation_Scale{Scale: &linkv1.Scale{
			Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Replicas: *it.Replicas,
		}}})
	}
	return commands, err
}

// replacesOtherManager reports whether the sync may write fields that belong to the manager of an edit or a scale.
func (p *planner) replacesOtherManager(it *item) bool {
	if it.Action != diff.Updated {
		return false
	}
	return p.overwrite || slices.ContainsFunc(it.Writes, func(w diff.Write) bool { return w.IsEdit })
}
