package syncer

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/fairlead/fairlead/bridge/internal/group/deploy"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
)

// This file keeps an object that a member rejects from blocking unrelated applications.

// planMembers sets the plans of a request. While they cover several applications, it dry-runs them and skips what is
// rejected, because one rejection fails the preflight of the whole rollout. That preflight is strict, because a step
// that fails in a wave would block the other applications too. Once only one application is left, its canary decides.
func (p *planner) planMembers(ctx context.Context, req deploy.SyncRequest, items [][]*item) error {
	req.DryRun = true
	req.HasStrictPreflight = true
	for {
		// Repeat this check each time, because a member whose repair was just skipped no longer confirms a release.
		if !p.isAutomatic() && !p.overwrite {
			if err := p.skipWithdrawn(ctx, items); err != nil {
				return err
			}
		}
		for i, account := range req.Members {
			memberPlan, err := p.planMember(ctx, items[i], req.ID)
			if err != nil {
				return err
			}
			req.Plans[account] = memberPlan
		}
		if !hasUnrelatedItems(items) {
			return nil
		}

		outcome, err := p.Deployer.RunSync(ctx, req)
		if err != nil {
			return err
		}
		skipCount := 0
		for i, account := range req.Members {
			skipCount += p.skipRejected(items[i], findMember(outcome, account), outcome.FailedObjectByMember[account])
		}
		if skipCount == 0 {
			return nil
		}
	}
}

// hasUnrelatedItems reports whether the rejection of one item could keep the sync from applying an unrelated one.
func hasUnrelatedItems(items [][]*item) bool {
	pending := slices.DeleteFunc(slices.Concat(items...), func(it *item) bool {
		return it.hasProblem() && !it.isUnreadable()
	})
	return slices.ContainsFunc(pending, func(it *item) bool { return !it.isRelatedTo(pending[0]) })
}

// skipRejected skips the items that have failed the dry run of one member, and returns their number.
func (p *planner) skipRejected(items []*item, m rollout.Member, failedKey string) (count int) {
	if m.Phase != rollout.Failed || m.IsTransient() {
		return 0
	}
	for _, it := range items {
		hasFailed := !it.hasProblem() && it.matchesObjectOrJob(failedKey)
		if !hasFailed && !it.isUnreadable() {
			continue
		}
		it.isRejected = true
		it.problem = cmp.Or(it.problem, rollout.Problemf(cmp.Or(m.ReasonCode, reasoncode.Failed), "%s", m.Reason))
		p.skipDependents(items, it)
		count++
	}
	return count
}

// matchesObjectOrJob reports whether a key is that of the item's object or of one of its verification Jobs.
func (it *item) matchesObjectOrJob(key string) bool {
	return it.Object.Key == key ||
		slices.ContainsFunc(it.jobKeys, func(job string) bool { return strings.HasPrefix(key, job) })
}

// skipDependents skips the items of one member that may need a skipped item.
func (p *planner) skipDependents(items []*item, skipped *item) {
	for _, it := range items {
		if it.hasProblem() || !p.mayNeed(it, skipped) {
			continue
		}
		if skipped.isRejected {
			it.problem = blockedBy(skipped.Object.Key)
		} else {
			it.problem = skipped.problem // That problem names the rejected object.
		}
		p.skipDependents(items, it)
	}
}

// mayNeed reports whether the sync must not apply an item without another item.
func (p *planner) mayNeed(it, other *item) bool {
	if it.isRelatedTo(other) || it.uses(other) {
		return true
	}
	// An automatic sync copies only whole applications.
	return p.isAutomatic() && applicationOf(it.Object) == applicationOf(other.Object)
}

func blockedBy(key string) rollout.Problem {
	return rollout.Problemf(reasoncode.Blocked, "blocked by %s", formatKey(key))
}

// isUnreadable reports whether the item has yet to be skipped because only its own comparison has failed.
func (it *item) isUnreadable() bool {
	if it.Action != diff.Unknown || it.isRejected {
		return false
	}
	return it.ReasonCode == reasoncode.Forbidden || it.ReasonCode == reasoncode.SubstitutionFailed
}

// isRelatedTo reports whether two objects are from one deploy, or from one application and namespace.
func (it *item) isRelatedTo(other *item) bool {
	if it.Object.RolloutID() != "" && it.Object.RolloutID() == other.Object.RolloutID() {
		return true
	}
	return applicationOf(it.Object) == applicationOf(other.Object) &&
		it.Object.Step.Ref.Namespace == other.Object.Step.Ref.Namespace
}

// uses reports whether the item's manifest names another object of its namespace.
func (it *item) uses(other *item) bool {
	ref := other.Object.Step.Ref
	return it.Object.Step.Ref.Namespace == ref.Namespace && it.Object.Mentions(ref.Name)
}
