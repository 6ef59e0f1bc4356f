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

// This file keeps a manual sync from spreading a release that its recipients no longer run.

// skipWithdrawn skips what a member has missed of each application with an object that no recipient would run
// after the sync. Unlike an automatic sync, a manual one proceeds if those members disagree or cannot be read.
func (p *planner) skipWithdrawn(ctx context.Context, items [][]*item) error {
	var missed []*item
	for _, it := range slices.Concat(items...) {
		if p.hasMissed(it.account, it.Object) && it.Action != diff.Unchanged {
			missed = append(missed, it)
		}
	}
	if len(missed) == 0 {
		return nil
	}
	survey, err := p.surveyMissed(ctx, missed, items)
	if err != nil {
		return err
	}

	type memberApplication struct{ account, application string }
	problems := map[memberApplication]rollout.Problem{}
	for _, it := range missed {
		if !survey.isConfirmed[it.Object] {
			id := memberApplication{it.account, applicationOf(it.Object)}
			problems[id] = cmp.Or(problems[id], survey.findDisagreement(it.Object))
		}
	}

	for _, it := range missed {
		found := problems[memberApplication{it.account, applicationOf(it.Object)}]
		if found.ReasonCode != "" {
			it.problem = cmp.Or(it.problem, rollout.Problemf(found.ReasonCode,
				"skipped: %s, and no other member runs it; %s", found.Reason, overwriteAdvice))
		}
	}
	return nil
}

// surveyMissed looks for one recipient that would run each missed object after the sync has applied its items.
func (p *planner) surveyMissed(ctx context.Context, missed []*item, items [][]*item) (*recipientSurvey, error) {
	isRepaired := map[history.MemberObject]bool{}
	for _, it := range slices.Concat(items...) {
		isRepaired[history.MemberObject{Member: it.account, Key: it.Object.Key}] = !it.hasProblem()
	}
	survey := &recipientSurvey{planner: p, needsOneRecipient: true, runs: func(name string, d compare.Difference) bool {
		return isRepaired[history.MemberObject{Member: name, Key: d.Object.Key}] ||
			hasOnlyWrites(d, func(w diff.Write) bool { return keepsRelease(d, w) })
	}}

	isMissed := map[*compare.DeployedObject]bool{}
	for _, it := range missed {
		isMissed[it.Object] = true
	}
	objects := slices.DeleteFunc(slices.Clone(p.objects), func(o *compare.DeployedObject) bool { return !isMissed[o] })
	return survey, survey.read(ctx, objects)
}

// keepsRelease reports whether a member still runs the release of an object in spite of a write.
func keepsRelease(d compare.Difference, w diff.Write) bool {
	isScaleAboveZero := w.IsReplicas && d.Fingerprint.Replicas > 0
	isEarlierValue := d.MayHaveDeployedValues && !w.IsEdit // The group's values have changed since the deploy.
	return isScaleAboveZero || isEarlierValue
}
