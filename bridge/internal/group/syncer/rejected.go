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
			hasSkipped = m.Phase == rollout.Failed && !m.IsTransient() && skipRejected(items[i], key, m) || hasSkipped
		}
	}
	return nil
}

// skipRejected skips the item that has failed in a member, with its related items. It reports whether there is one.
func skipRejected(items []*item, key string, m rollout.Member) bool {
	i := slices.IndexFunc(items, func(it *item) bool {
		return it.isUnreadable() || it.problem.ReasonCode == "" && (it.Object.Key == key ||
			slices.ContainsFunc(it.jobKeys, func(job string) bool { return strings.HasPrefix(key, job) }))
	})
	if i < 0 {
		return false
	}
	rejected := items[i]
	problem := rollout.Problemf(cmp.Or(m.ReasonCode, reasoncode.Failed), "%s", m.Reason)
	rejected.isRejected, rejected.problem = true, cmp.Or(rejected.problem, problem)
	for _, it := range items {
		if it.isRelatedTo(rejected) || it.uses(rejected) {
			it.problem = cmp.Or(it.problem, blockedBy(rejected.Object.Key))
		}
	}
	return true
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
