package syncer

import (
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/groupspec"
	"github.com/fairlead/fairlead/bridge/internal/core/operations/call"
	"github.com/fairlead/fairlead/bridge/internal/core/store"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/bridge/internal/group/registry"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file orders the deploys of groups that share a member. The later deploy wins, not the faster sync.

// withoutReplaced removes the gaps in a group's record for which the member has received a later deploy or delete of
// another group. The member is then no more behind than one that received both changes.
func withoutReplaced(gaps []delivery.Gap, c delivery.Cluster, own *cachedRecord,
	records map[string]*cachedRecord) []delivery.Gap {
	if len(gaps) == 0 {
		return nil
	}
	for _, other := range records {
		if other == own || !other.HasMember(c) {
			continue
		}
		gaps = slices.DeleteFunc(gaps, func(gap delivery.Gap) bool {
			return isReplaceable(gap) && hasReceivedLater(other.Record, c, gap)
		})
	}
	return gaps
}

// isReplaceable reports whether a later change of another group can close a gap.
func isReplaceable(gap delivery.Gap) bool {
	if gap.IsScaled || gap.IsOutdated {
		return false // The time of a scale or a patch is not recorded.
	}
	if delivery.IsFailedVerification(gap.Blocker.Code) {
		return false // The later deploy may have had the same manifest.
	}
	if gap.Kind == delivery.MissedDelete {
		return gap.DeployedAt > 0 // An older bridge did not record the time of a delete.
	}
	return gap.Kind == delivery.Missed
}

// hasReceivedLater reports whether another group has given a member a later deploy or delete of a gap's object.
func hasReceivedLater(other *delivery.Record, c delivery.Cluster, gap delivery.Gap) bool {
	return slices.ContainsFunc(history.EquivalentKeys(gap.Key), func(key string) bool {
		return other.ReceivedVersion(c, key).DeployedAt > gap.DeployedAt
	})
}

// findLaterDeploys returns the missed objects of which another group of the member has deployed another version since.
func (c *copyCheck) findLaterDeploys(ctx context.Context,
	name string) (map[*compare.DeployedObject]rollout.Problem, error) {
	var keys []string
	byKey := map[string]*compare.DeployedObject{}
	for _, o := range c.missed[name] {
		for _, key := range history.EquivalentKeys(o.Key) {
			keys = append(keys, key)
			byKey[key] = o
		}
	}

	problems := map[*compare.DeployedObject]rollout.Problem{}
	account, _ := c.Directory.Accounts.Find(ctx, name)
	for _, other := range c.Directory.Specs() {
		if other.Name == c.spec.Name || !registry.IsMember(&other, &account) {
			continue
		}
		queryCtx, cancel := context.WithTimeout(ctx, journal.QueryTimeout)
		rows, err := c.Comparer.DesiredState.FindGroupObjects(queryCtx, other.Name, keys)
		cancel()
		if err != nil {
			return nil, err
		}

		for _, row := range rows {
			o := byKey[row.Object]
			isLater := o != nil && row.AppliedAt > o.DeployedAt.UnixMilli()
			if isLater && !c.hasSameManifest(ctx, name, o, &other, row) {
				problems[o] = rollout.Problemf(reasoncode.Superseded, "another group of the account deployed %s later",
					formatKey(o.Key))
			}
		}
	}
	return problems, nil
}

// hasSameManifest reports whether another group's object is known to give a member the same manifest as o.
func (c *copyCheck) hasSameManifest(ctx context.Context, account string, o *compare.DeployedObject,
	group *groupspec.Spec, row store.GroupObject) bool {
	state := c.Comparer.DesiredState
	other, err := state.Decode(ctx, group, row)
	if err != nil || row.UntrackedChangeCount > 0 {
		return false
	}
	other.UseDeployedValues()
	own, ownErr := state.StepFor(ctx, c.spec, o.Object, account)
	theirs, err := state.StepFor(ctx, group, other, account)
	return ownErr == nil && err == nil && diff.Compare(own.Manifest, theirs.Manifest).IsEmpty()
}

// findFailuresOfOtherGroups returns the missed objects whose application has since failed a verification stage in a
// group with a common member.
func (c *copyCheck) findFailuresOfOtherGroups(ctx context.Context) (map[*compare.DeployedObject]bool, error) {
	members := c.Directory.Members(c.spec)
	hasFailed := map[*compare.DeployedObject]bool{}
	for _, other := range c.Directory.Specs() {
		isCommonMember := func(m call.Account) bool { return registry.IsMember(&other, &m) }
		if other.Name == c.spec.Name || !slices.ContainsFunc(members, isCommonMember) {
			continue
		}
		record, err := c.Comparer.DesiredState.LoadDeliveries(ctx, other.Name)
		if err != nil {
			return nil, err
		}
		for _, stage := range record.FailedStages {
			for _, o := range c.objectsFailedBy(stage) {
				hasFailed[o] = true
			}
		}
	}
	return hasFailed, nil
}

// objectsFailedBy returns the missed objects that a failed stage of another group may have tested.
func (c *copyCheck) objectsFailedBy(stage delivery.FailedStage) (failed []*compare.DeployedObject) {
	mayTest := func(o *compare.DeployedObject) bool { return stage.MayTest(o.Application(), o.Step.Ref.Namespace) }
	isNewer := func(o *compare.DeployedObject) bool { return o.Version().DeployedAt >= stage.FailedAt }
	hasNewRelease := slices.ContainsFunc(c.objects, func(o *compare.DeployedObject) bool {
		return isNewer(o) && mayTest(o) && o.Step.Ref.IsController()
	})

	for _, o := range c.missedAnywhere {
		if isNewer(o) || !mayTest(o) {
			continue
		}
		// A new release replaces the workloads, but can keep other objects.
		if o.Step.Ref.IsController() || !hasNewRelease {
			failed = append(failed, o)
		}
	}
	return failed
}
