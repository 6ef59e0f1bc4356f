package deploy

import (
	"context"
	"maps"

	"github.com/fairlead/fairlead/bridge/internal/base/kube"
	"github.com/fairlead/fairlead/bridge/internal/group/journal"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/history"
)

// This file finds the earlier attempts of a change that must not be applied twice.

// nonIdempotentTargets returns the objects of the plans that consist of a single JSON patch or restart, each with the
// plan digests of its members. A dynamic target can be another object in each member.
func (r *rolloutRequest) nonIdempotentTargets() map[kube.Ref]map[string]string {
	targets := map[kube.Ref]map[string]string{}
	if r.isSync || r.undo != nil {
		return targets
	}
	for name, p := range r.Plans {
		if p.PlanningFailed() || len(p.Steps) != 1 {
			continue
		}
		if step := p.Steps[0]; step.Manifest == nil && step.Op.GetDelete() == nil && !step.IsIdempotent() {
			if targets[step.Ref] == nil {
				targets[step.Ref] = map[string]string{}
			}
			targets[step.Ref][name] = p.Digest
		}
	}
	return targets
}

// findEarlierAttempts returns the attempts that this rollout retries, by member.
func (r *rolloutRequest) findEarlierAttempts(ctx context.Context, j *journal.Journal) (map[string]history.Attempt,
	error) {
	attempts := map[string]history.Attempt{}
	for ref, digests := range r.nonIdempotentTargets() {
		timeline, err := j.LoadTimeline(ctx, r.Spec.Name, r.Members, ref)
		if err != nil {
			return nil, err
		}
		maps.Copy(attempts, timeline.FindAttempts(r.action(), digests))
	}
	return attempts, nil
}
