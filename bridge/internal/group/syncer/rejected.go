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
// rejected, because one rejection fails the preflight of the whole rollout.
func (p *planner) planMembers(ctx context.Context, req deploy.SyncRequest, items [][]*item) (err error) {
	req.DryRun = true
	for hasSkipped := true; hasSkipped; {
		if p.claim == nil && !p.overwrite { // A recipient whose repair was just skipped no longer confirms a release.
			if err := p.skipWithdrawn(ctx, items); err != nil {
				return err
			}
		}
		for i, account := range req.Members {
			if req.Plans[account], err = p.planMember(ctx, items[i], req.ID); err != nil {
				return err
			}
		}
		pending := slices.DeleteFunc(slices.Concat(items...), func(it *item) bool {
			return it.problem.ReasonCode != "" && !it.isUnreadable()
		})
		if !slices.ContainsFunc(pending, func(it *item) bool { return !it.isRelatedTo(pending[0]) }) {
			return nil
		}
		outcome, err := p.Deployer.RunSync(ctx, req)
		if err != nil {
			return err
		}
		hasSkipped = false
		for i, account := range req.Members {
			m, key := findMember(outcome, account), outcome.FailedObjectByMember[account]
			for _, it := range items[i] {
				isFailed := it.problem.ReasonCode == "" && (it.Object.Key == key ||
					slices.ContainsFunc(it.jobKeys, func(job string) bool { return strings.HasPrefix(key, job) }))
				if m.Phase == rollout.Failed && !m.IsTransient() && (isFailed || it.isUnreadable()) {
					problem := rollout.Problemf(cmp.Or(m.ReasonCode, reasoncode.Failed), "%s", m.Reason)
					it.isRejected, it.problem, hasSkipped = true, cmp.Or(it.problem, problem), true
					p.skipDependents(items[i], it)
				}
			}
		}
	}
	return nil
}

// skipDependents skips the items of one member that may need a skipped item. An automatic sync copies only whole
// applications.
func (p *planner) skipDependents(items []*item, skipped *item) {
	for _, it := range items {
		if it.problem.ReasonCode == "" && (it.isRelatedTo(skipped) || it.uses(skipped) ||
			p.claim != nil && applicationOf(it.Object) == applicationOf(skipped.Object)) {
			if it.problem = skipped.problem; skipped.isRejected {
				it.problem = blockedBy(skipped.Object.Key)
			}
			p.skipDependents(items, it)
		}
	}
}

func blockedBy(key string) rollout.Problem {
	return rollout.Problemf(reasoncode.Blocked, "blocked by %s", formatKey(key))
}

// isUnreadable reports whether the item has yet to be skipped because only its own comparison has failed.
func (it *item) isUnreadable() bool {
	return it.Action == diff.Unknown && !it.isRejected &&
		(it.ReasonCode == reasoncode.Forbidden || it.ReasonCode == reasoncode.SubstitutionFailed)
}

// isRelatedTo reports whether two objects are from one deploy, or from one application and namespace.
func (it *item) isRelatedTo(other *item) bool {
	a, b := it.Object, other.Object
	return a.RolloutID() != "" && a.RolloutID() == b.RolloutID() ||
		applicationOf(a) == applicationOf(b) && a.Step.Ref.Namespace == b.Step.Ref.Namespace
}

// uses reports whether the item's manifest names another object of its namespace.
func (it *item) uses(other *item) bool {
	ref := other.Object.Step.Ref
	return it.Object.Step.Ref.Namespace == ref.Namespace && it.Object.Mentions(ref.Name)
}
