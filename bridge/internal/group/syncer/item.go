package syncer

import (
	"cmp"
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file finds the objects that are out of sync.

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

// release identifies the objects that were deployed together. Without the journal, only their application is known.
func (it *item) release() string {
	return it.stored.RolloutID + "/" + it.Object.Application()
}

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
