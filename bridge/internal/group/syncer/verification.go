package syncer

import (
	"context"
	"maps"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/delivery"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
	"github.com/fairlead/fairlead/internal/reasoncode"
	linkv1 "github.com/fairlead/fairlead/proto/gen/fairlead/link/v1"
)

// This file decides which checks a member must pass before it counts as current.

// needsChecks reports whether a member that has an object's manifest is still behind until the object has passed its
// checks. The sync applies such a manifest again, which changes nothing, so that its rollout runs those checks.
func (p *planner) needsChecks(account string, o *compare.DeployedObject) bool {
	gap, hasGap := p.gaps[account][o.Key]
	if !hasGap || gap.Kind != delivery.Missed {
		return false
	}
	if p.interrupted[account].Keys[o.Key] {
		return true // A retry includes every object of the interrupted attempt, so that a rollback reverts them all.
	}
	return o.Step.Ref.IsWorkload() || o.HasJobs() || lacksFailedJobs(o, gap.Blocker)
}

// lacksFailedJobs reports whether a member has failed verification Jobs that an older bridge did not store.
func lacksFailedJobs(o *compare.DeployedObject, b delivery.Blocker) bool {
	return o.RolloutID() == "" && b.Jobs == "" && delivery.IsFailedVerification(b.Code)
}

// findUnknownJobs returns a problem if an item needs the verification Jobs of a deploy that did not store them. A user
// can still sync a member in which those Jobs never ran, as in the release that stored the object.
func (p *planner) findUnknownJobs(it *item) rollout.Problem {
	const reason = "an older bridge ran the deploy and did not store its verification Jobs; deploy again"
	blocker := p.gaps[it.account][it.Object.Key].Blocker
	if lacksFailedJobs(it.Object, blocker) {
		return rollout.Problemf(blocker.Code, "its verification failed, and "+reason)
	}
	lacksJobs := it.stored.HadJobs && it.Object.RolloutID() == ""
	if lacksJobs && p.isAutomatic() {
		return rollout.Problemf(reasoncode.NotVerified, reason)
	}
	return rollout.Problem{}
}

// verificationCommands returns the distinct Jobs of the items that the sync applies, starting with the oldest deploy.
func (p *planner) verificationCommands(ctx context.Context, items []*item) (commands []*linkv1.Operation, err error) {
	items = slices.DeleteFunc(slices.Clone(items), func(it *item) bool {
		return it.hasProblem() || !it.Object.HasJobs()
	})
	slices.SortStableFunc(items, func(a, b *item) int { return b.Object.DeployedAt.Compare(a.Object.DeployedAt) })

	hasName := map[string]bool{}
	hasManifest := map[string]bool{}
	for _, it := range items {
		jobs, err := p.Comparer.DesiredState.JobsFor(ctx, p.spec, it.Object.Object, it.account)
		if err != nil {
			return nil, err
		}

		var own []*linkv1.Operation
		hasLaterJob := maps.Clone(hasName)
		for _, job := range jobs {
			op, err := job.VerificationCommand()
			if err != nil {
				return nil, err
			}
			name := job.VerificationRef().Key()
			manifest := string(kube.Manifests(op))
			it.jobKeys = append(it.jobKeys, name)

			// The Job of an object other than a workload may have tested a workload that the member does not get.
			isReplaced := hasLaterJob[name] && !it.Step.Ref.IsController()
			if hasManifest[manifest] || isReplaced {
				continue
			}
			own = append(own, op)
			hasName[name] = true
			hasManifest[manifest] = true
		}
		commands = append(own, commands...)
	}
	return commands, nil
}
