package syncer

import (
	"cmp"
	"context"
	"slices"

	"github.com/fairlead/fairlead/bridge/internal/group/compare"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/diff"
	"github.com/fairlead/fairlead/bridge/internal/group/pure/rollout"
)

// This file keeps a sync that a user has started from making a member the only one that runs a release. Unlike an
// automatic sync, it proceeds if the peers disagree with each other or cannot be read.

// skipWithdrawn skips what a member has missed of each application with an object that no peer would run after the
// sync.
func (p *planner) skipWithdrawn(ctx context.Context, items [][]*item) error {
	type memberObject struct{ account, key string }
	var missed []*item
	isMissed, isRepaired := map[*compare.DeployedObject]bool{}, map[memberObject]bool{}
	for _, it := range slices.Concat(items...) {
		isRepaired[memberObject{it.account, it.Object.Key}] = it.problem.ReasonCode == ""
		if _, hasGap := p.gaps[it.account][it.Object.Key]; hasGap && it.Action != diff.Unchanged {
			missed, isMissed[it.Object] = append(missed, it), true
		}
	}
	if len(missed) == 0 {
		return nil
	}
	survey := peerSurvey{planner: p, needsOnePeer: true, runs: func(peer string, d compare.Difference) bool {
		return isRepaired[memberObject{peer, d.Object.Key}] || hasOnlyWrites(d, func(w diff.Write) bool {
			return w.IsRestart || w.IsReplicas && d.Fingerprint.Replicas > 0 || d.MayHaveDeployedValues && !w.IsEdit
		})
	}}
	if err := survey.read(ctx, slices.DeleteFunc(slices.Clone(p.objects), func(o *compare.DeployedObject) bool {
		return !isMissed[o]
	})); err != nil {
		return err
	}
	problems := map[memberObject]rollout.Problem{}
	for _, it := range missed {
		if name := (memberObject{it.account, applicationOf(it.Object)}); !survey.isConfirmed[it.Object] {
			problems[name] = cmp.Or(problems[name], survey.findDisagreement(it.Object))
		}
	}
	for _, it := range missed {
		if found := problems[memberObject{it.account, applicationOf(it.Object)}]; found.ReasonCode != "" {
			it.problem = cmp.Or(it.problem, rollout.Problemf(found.ReasonCode,
				"skipped: %s, and no other member runs it; %s", found.Reason, overwriteAdvice))
		}
	}
	return nil
}
